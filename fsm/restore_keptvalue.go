package fsm

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"slices"
)

// maxRestoredVersions limits the versions that a restore leaves a secret or parameter with.
const maxRestoredVersions = 2 * MaxSecretVersions

// A KeptValue is one step of restoring a resource from a backup: a secret with at most one version, a
// parameter with one version, or a KMIP object. All versions together would not fit into a command.
type KeptValue struct {
	Secret           *Secret           `cbor:"1,keyasint,omitempty"`
	SecretVersion    *SecretVersion    `cbor:"2,keyasint,omitempty"`
	Parameter        *Parameter        `cbor:"3,keyasint,omitempty"`
	ParameterVersion *ParameterVersion `cbor:"4,keyasint,omitempty"`
	KMIPObject       *KMIPObject       `cbor:"5,keyasint,omitempty"`
	// History lists the versions of all steps. The current one comes first.
	History []KeptVersion `cbor:"6,keyasint,omitempty"`
	// Policy becomes the resource policy of a secret or parameter that the step creates. A parameter's
	// also needs a PolicyID.
	Policy   string `cbor:"7,keyasint,omitempty"`
	PolicyID string `cbor:"8,keyasint,omitempty"`
	// Last is set in the step that finishes the restore. It removes the account's agreement.
	Last bool `cbor:"9,keyasint,omitempty"`
}

// A KeptVersion identifies a version in a backup.
type KeptVersion struct {
	// Hash is the SHA-256 hash of the version's record without its author, so that a restore can
	// continue across the upgrade to VersionSecretAuthors.
	Hash [32]byte `cbor:"1,keyasint"`
	// Number and Created are set for the version of a parameter.
	Number  int64 `cbor:"2,keyasint,omitempty"`
	Created int64 `cbor:"3,keyasint,omitempty"`
}

// KeptSecret returns the steps that restore a secret.
func (v *View) KeptSecret(s *Secret) (steps []KeptValue) {
	plain := s.withoutSettings()
	for _, stored := range slices.Backward(v.SecretVersions(s)) {
		version, at := *stored, len(steps)
		version.ModIndex = 0
		if version.ID == s.Holder(StageCurrent) {
			at = 0
		}
		steps = slices.Insert(steps, at, KeptValue{Secret: plain, SecretVersion: &version})
	}
	if steps == nil {
		return []KeptValue{{Secret: plain}}
	}
	return withHistory(steps)
}

// KeptParameter returns the steps that restore a parameter.
func (v *View) KeptParameter(p *Parameter) (steps []KeptValue) {
	for _, stored := range slices.Backward(v.root.allVersions(p)) {
		version := *stored
		version.ModIndex = 0
		plain := &Parameter{ParameterID: p.ParameterID, Name: p.Name, Tags: p.Tags, Labels: p.Labels}
		steps = append(steps, KeptValue{Parameter: plain, ParameterVersion: &version})
	}
	return withHistory(steps)
}

func withHistory(steps []KeptValue) []KeptValue {
	history := make([]KeptVersion, len(steps))
	for i := range steps {
		history[i], steps[i].History = steps[i].version(), history
	}
	return steps
}

// version returns the step's entry in History.
func (k *KeptValue) version() KeptVersion {
	only := KeptValue{SecretVersion: k.SecretVersion.withoutAuthor(), ParameterVersion: k.ParameterVersion}
	entry := KeptVersion{Hash: sha256.Sum256(only.Encode())}
	if v := k.ParameterVersion; v != nil {
		entry.Number, entry.Created = v.Number, v.Created
	}
	return entry
}

// fingerprint is the same for all steps of a restore, and depends on the content of each.
func (k *KeptValue) fingerprint() []byte {
	shared := KeptValue{Secret: k.Secret, Parameter: k.Parameter, History: k.History}
	sum := sha256.Sum256(shared.Encode())
	return sum[:]
}

// isCurrent reports whether this is the first step, which alone can create the resource. Clients
// therefore never get an older value as the current one.
func (k *KeptValue) isCurrent() bool { return len(k.History) == 0 || k.History[0] == k.version() }

// ARN returns the resource's ARN.
func (k *KeptValue) ARN() string {
	switch {
	case k.Secret != nil:
		return k.Secret.ARN()
	case k.Parameter != nil:
		return k.Parameter.ARN()
	}
	return k.KMIPObject.ARN()
}

// Encode returns the encoding that DecodeKeptValue reads. It can contain a parameter's plaintext.
func (k *KeptValue) Encode() []byte {
	var b bytes.Buffer
	encode(&b, k)
	return b.Bytes()
}

// DecodeKeptValue reverses Encode. Errors wrap ErrUndecodable or ErrInconsistent.
func DecodeKeptValue(text []byte) (*KeptValue, error) {
	k := new(KeptValue)
	if err := decode(text, k); err != nil {
		return nil, err
	}
	if err := k.check(); err != nil {
		return nil, errors.Join(ErrInconsistent, err)
	}
	return k, nil
}

func (k *KeptValue) check() error {
	secret, parameter := k.Secret != nil || k.SecretVersion != nil, k.Parameter != nil || k.ParameterVersion != nil
	switch versioned := k.SecretVersion != nil || k.ParameterVersion != nil; {
	case versioned && !slices.Contains(k.History, k.version()), !versioned && len(k.History) > 0:
		return errors.New("a version that is not in its history")
	case len(k.Policy) > maxPolicy, len(k.PolicyID) > maxRequestID, k.Policy != "" && k.KMIPObject != nil:
		return errors.New("a policy that the resource cannot have")
	case k.Secret != nil && !parameter && k.KMIPObject == nil:
		return k.checkSecret()
	case k.Parameter != nil && k.ParameterVersion != nil && !secret && k.KMIPObject == nil:
		return k.checkParameter()
	case k.KMIPObject != nil && !secret && !parameter:
		o := *k.KMIPObject
		o.ModIndex = 0
		return CreateKMIPObjects{Objects: []KMIPObject{o}}.check()
	}
	return errors.New("not one secret, parameter or KMIP object")
}
