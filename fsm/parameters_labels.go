package fsm

import (
	"errors"
	"slices"
	"strconv"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// maxVersionLabels limits the labels of one version (AWS SSM: LabelParameterVersion).
const maxVersionLabels = 10

// LabelParameter attaches labels to a version, and takes them from any other version. It conflicts
// if the version does not exist. The idempotency record has the version's number.
type LabelParameter struct {
	ParameterID
	Version int64    `cbor:"4,keyasint"`
	Labels  []string `cbor:"5,keyasint,omitempty"`
}

func (LabelParameter) command() (Type, uint8) { return TypeLabelParameter, 1 }

func (c LabelParameter) check() error {
	if len(c.Labels) > maxVersionLabels {
		return errors.New("too many labels")
	}
	return c.ParameterID.check()
}

func labelParameter(t *txn, c *LabelParameter) (*awstypes.Error, error) {
	p, ok := t.editParameter(c.ParameterID)
	if !ok || !p.HasVersion(c.Version) {
		t.conflict = true
		return nil, nil
	}
	p.Labels = slices.Clone(p.Labels)
	for _, name := range c.Labels {
		if label := (ParameterLabel{Name: name, Version: c.Version}); !slices.Contains(p.Labels, label) {
			p.Labels = append(slices.DeleteFunc(p.Labels, func(l ParameterLabel) bool { return l.Name == name }), label)
		}
	}
	if len(p.LabelsOf(c.Version)) > maxVersionLabels {
		return &awstypes.Error{Code: "ParameterVersionLabelLimitExceeded",
			Message: "A parameter version can have maximum 10 labels.Move one or more labels to another version and try again."}, nil
	}
	t.put(tableParameters, p)
	t.createdIDs = []string{strconv.FormatInt(c.Version, 10)}
	return t.checkStoredBytes(), nil
}

// UnlabelParameter removes labels from a version, and ignores those that it does not have. The
// idempotency record has the positions of the removed ones.
type UnlabelParameter LabelParameter

func (UnlabelParameter) command() (Type, uint8) { return TypeUnlabelParameter, 1 }

func (c UnlabelParameter) check() error { return LabelParameter(c).check() }

func unlabelParameter(t *txn, c *UnlabelParameter) (*awstypes.Error, error) {
	p, ok := t.editParameter(c.ParameterID)
	if !ok {
		return nil, nil
	}
	p.Labels = slices.Clone(p.Labels)
	for i, name := range c.Labels {
		if at := slices.Index(p.Labels, ParameterLabel{Name: name, Version: c.Version}); at >= 0 {
			p.Labels = slices.Delete(p.Labels, at, at+1)
			t.createdIDs = append(t.createdIDs, strconv.Itoa(i))
		}
	}
	t.put(tableParameters, p)
	return nil, nil
}

// editParameter returns a shallow copy of a parameter. If there is none, the command conflicts, and
// the leader reports that when it decides the call again.
func (t *txn) editParameter(id ParameterID) (*Parameter, bool) {
	existing := t.parameter(id)
	if existing == nil {
		t.conflict = true
		return nil, false
	}
	p := *existing
	return &p, true
}
