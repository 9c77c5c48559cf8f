package fsm

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// The quotas of Parameter Store, which AWS does not let anyone adjust (AWS: "Systems Manager service
// quotas"). The numbers of parameters are per account and Region.
const (
	maxStandardParameters = 10_000
	maxAdvancedParameters = 100_000
	maxParameterVersions  = 100
)

// PutParameter creates a parameter, or adds a version to it. It conflicts unless the version's
// number is the next one. The idempotency record has that number and, as "true" or "false", whether
// the version is advanced.
type PutParameter struct {
	Version ParameterVersion `cbor:"1,keyasint"`
	// Name and Tags are used only for a new parameter.
	Name string `cbor:"2,keyasint"`
	Tags []Tag  `cbor:"3,keyasint,omitempty"`
	// AnyTier is set if the leader chose the tier. The command then conflicts if the standard tier
	// is full, and the leader chooses again.
	AnyTier bool `cbor:"4,keyasint,omitempty"`
}

func (PutParameter) command() (Type, uint8) { return TypePutParameter, 1 }

func (c PutParameter) check() error {
	v := &c.Version
	if v.Number < 1 || v.ModIndex != 0 || strings.TrimPrefix(c.Name, "/") != v.Path || len(c.Tags) > maxTags {
		return errors.New("a parameter version without its number or name, with an index, or with too many tags")
	}
	return errors.Join(v.ParameterID.check(), checkParameterPolicies(v.Policies))
}

func putParameter(t *txn, c *PutParameter) (*awstypes.Error, error) {
	v := &c.Version
	if refusal := t.checkAccount(v.Account); refusal != nil {
		return refusal, nil
	}
	p := Parameter{ParameterID: v.ParameterID, Name: c.Name, Tags: c.Tags, Oldest: 1}
	if existing := t.parameter(v.ParameterID); existing != nil {
		p = *existing
	}
	if v.Number != p.Latest+1 || p.Advanced && !v.Advanced {
		t.conflict = true
		return nil, nil
	}
	if refusal := t.checkParameterQuota(&p, c); refusal != nil || t.conflict {
		return refusal, nil
	}
	if refusal := t.evictParameterVersion(&p); refusal != nil {
		return refusal, nil
	}
	p.Latest, p.Advanced, p.Policies = v.Number, v.Advanced, v.Policies
	t.evictEarlierVersions(&p)
	t.put(tableParameters, &p)
	t.put(tableParameterVersions, v)
	t.createdIDs = []string{strconv.FormatInt(v.Number, 10), strconv.FormatBool(v.Advanced)}
	return t.checkStoredBytes(), nil
}

func (t *txn) parameter(id ParameterID) *Parameter {
	p, _ := t.state.get(tableParameters, id.Account, id.Region, id.Path).(*Parameter)
	return p
}

// checkParameterQuota refuses a command that would add a parameter to a tier that is full.
func (t *txn) checkParameterQuota(p *Parameter, c *PutParameter) *awstypes.Error {
	standard, advanced := t.state.countParameters(p.Account, p.Region)
	switch {
	case p.Latest > 0 && p.Advanced == c.Version.Advanced:
	case c.Version.Advanced && advanced >= maxAdvancedParameters:
		return tooManyParameters("advanced", maxAdvancedParameters)
	case c.Version.Advanced || standard < maxStandardParameters:
	case c.AnyTier:
		t.conflict = true
	default:
		return tooManyParameters("standard", maxStandardParameters)
	}
	return nil
}

func tooManyParameters(tier string, limit int) *awstypes.Error {
	return &awstypes.Error{Code: "ParameterLimitExceeded", Message: fmt.Sprintf(
		"You have reached the maximum number of %s parameters for this AWS account and Region (%d). "+
			"Delete one or more parameters and try again.", tier, limit)}
}

// evictParameterVersion makes room for another version. A version with a label is never evicted.
func (t *txn) evictParameterVersion(p *Parameter) *awstypes.Error {
	if p.Latest-p.Oldest+1 < maxParameterVersions {
		return nil
	}
	if len(p.LabelsOf(p.Oldest)) > 0 {
		return &awstypes.Error{Code: "ParameterMaxVersionLimitExceeded", Message: fmt.Sprintf(
			"You attempted to create a new version of %s by calling the PutParameter API with the overwrite flag. "+
				"Version %d, the oldest version, can't be deleted because it has a label associated with it. "+
				"Move the label to another version of the parameter, and try again.", p.Name, p.Oldest)}
	}
	t.dropParameterVersion(p, p.Oldest)
	t.eraseValues()
	p.Oldest++
	return nil
}

func (t *txn) dropParameterVersion(p *Parameter, number int64) {
	if v, ok := t.state.parameterVersion(p.ParameterID, number); ok {
		t.drop(tableParameterVersions, v)
	}
}
