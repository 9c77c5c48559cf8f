package fsm

import (
	"errors"
	"slices"
	"strconv"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// maxParameterBatch limits the parameters that one call names (AWS SSM: ParameterNameList).
const maxParameterBatch = 10

// DeleteParameters deletes parameters with all their versions, and ignores missing ones. The
// idempotency record has the positions of those that existed.
type DeleteParameters struct {
	IDs []ParameterID `cbor:"1,keyasint,omitempty"`
}

func (DeleteParameters) command() (Type, uint8) { return TypeDeleteParameters, 1 }

func (c DeleteParameters) check() error {
	if len(c.IDs) > maxParameterBatch {
		return errors.New("too many parameters")
	}
	for i, id := range c.IDs {
		if id.check() != nil || slices.Contains(c.IDs[:i], id) {
			return errors.New("a malformed or repeated ID of a parameter")
		}
	}
	return nil
}

func deleteParameters(t *txn, c *DeleteParameters) (*awstypes.Error, error) {
	var found []*Parameter
	for i, id := range c.IDs {
		if p := t.parameter(id); p != nil {
			found = append(found, p)
			t.createdIDs = append(t.createdIDs, strconv.Itoa(i))
		}
	}
	if len(found) > 0 {
		t.dropParameters(found...)
	}
	return nil, nil
}

// dropParameters must be called only once in a command, because the parameters may share the text of
// a resource policy.
func (t *txn) dropParameters(parameters ...*Parameter) {
	var policies [][32]byte
	for _, p := range parameters {
		for _, number := range p.Versions() {
			t.dropParameterVersion(p, number)
		}
		t.drop(tableParameters, p)
		policies = append(policies, p.Share.hashes()...)
	}
	t.updatePolicyRefs(policies, nil, nil)
	t.eraseValues()
}
