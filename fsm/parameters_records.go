package fsm

import (
	"errors"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// ParameterID identifies a parameter of Parameter Store.
type ParameterID struct {
	Account string `cbor:"1,keyasint"`
	Region  string `cbor:"2,keyasint"`
	// Path is the name without its leading slash, because "x" and "/x" name the same parameter.
	Path string `cbor:"3,keyasint"`
}

// ARN returns the parameter's ARN.
func (id ParameterID) ARN() string {
	return "arn:" + awstypes.Partition + ":ssm:" + id.Region + ":" + id.Account + ":parameter/" + id.Path
}

func (id ParameterID) check() error {
	if !awstypes.ValidAccount(id.Account) || !awstypes.ValidRegion(id.Region) || id.Path == "" || strings.ContainsAny(id.Path, " :") {
		return errors.New("not the ID of a parameter")
	}
	return nil
}

// Parameter holds what the versions of a parameter have in common. Every command that adds or
// removes a version rewrites it, so a decision that read it also depends on the versions.
type Parameter struct {
	Versioned
	ParameterID
	// Name is the name as it was created, with or without a leading slash.
	Name     string `cbor:"4,keyasint"`
	Advanced bool   `cbor:"5,keyasint,omitempty"`
	// Oldest and Latest are version numbers. All versions between them exist.
	Oldest int64 `cbor:"6,keyasint"`
	Latest int64 `cbor:"7,keyasint"`
	// Labels are in the order in which they were attached.
	Labels []ParameterLabel `cbor:"8,keyasint,omitempty"`
	Tags   []Tag            `cbor:"9,keyasint,omitempty"`
	// Policies are the latest version's policies, with their current status.
	Policies []ParameterPolicy `cbor:"10,keyasint,omitempty"`
	Share    ParameterShare    `cbor:"11,keyasint,omitzero"`
	// Earlier are the versions below Oldest, in ascending order, which only a restore leaves. They stay
	// until Latest reaches EarlierUntil.
	Earlier      []int64 `cbor:"12,keyasint,omitempty"`
	EarlierUntil int64   `cbor:"13,keyasint,omitempty"`
	// Restoring is as in Secret.
	Restoring []byte `cbor:"14,keyasint,omitempty"`
}

// ParameterLabel attaches a label to a version.
type ParameterLabel struct {
	_       struct{} `cbor:",toarray"`
	Name    string
	Version int64
}

// ParameterShare is a parameter's resource policy. The zero value means that it has none.
type ParameterShare struct {
	ID string `cbor:"1,keyasint"`
	// Hash is the SHA-256 hash of the policy's text.
	Hash [32]byte `cbor:"2,keyasint"`
}

func (p *Parameter) appendID(dst []byte) []byte {
	return appendJoined(dst, p.Account, p.Region, p.Path)
}

// Versions returns the numbers of all versions in ascending order.
func (p *Parameter) Versions() []int64 {
	numbers := slices.Clone(p.Earlier)
	for number := p.Oldest; number <= p.Latest; number++ {
		numbers = append(numbers, number)
	}
	return numbers
}

// HasVersion reports whether a version exists.
func (p *Parameter) HasVersion(number int64) bool {
	return p.Oldest <= number && number <= p.Latest || slices.Contains(p.Earlier, number)
}

// Labeled returns the number of the version that has a label.
func (p *Parameter) Labeled(label string) (version int64, ok bool) {
	if i := slices.IndexFunc(p.Labels, func(l ParameterLabel) bool { return l.Name == label }); i >= 0 {
		return p.Labels[i].Version, true
	}
	return 0, false
}

// LabelsOf returns the labels of a version. The result is never nil.
func (p *Parameter) LabelsOf(version int64) []string {
	names := []string{}
	for _, l := range p.Labels {
		if l.Version == version {
			names = append(names, l.Name)
		}
	}
	return names
}

// ParameterVersion is one version of a parameter. Only its encryption can change.
type ParameterVersion struct {
	Versioned
	ParameterID
	Number int64  `cbor:"4,keyasint"`
	Type   string `cbor:"5,keyasint"` // String, StringList or SecureString
	// Value is the text, or the ciphertext of a SecureString: a KMS ciphertext in the standard tier,
	// and an Encryption SDK message in the advanced tier.
	Value    []byte `cbor:"6,keyasint"`
	Advanced bool   `cbor:"7,keyasint,omitempty"`
	// KeyID is the key of a SecureString as the caller named it, and KeyARN the key that it named.
	KeyID          string `cbor:"8,keyasint,omitempty"`
	KeyARN         string `cbor:"9,keyasint,omitempty"`
	Description    string `cbor:"10,keyasint,omitempty"`
	AllowedPattern string `cbor:"11,keyasint,omitempty"`
	DataType       string `cbor:"12,keyasint"`
	// Policies have the status that they had when the version was created.
	Policies []ParameterPolicy `cbor:"13,keyasint,omitempty"`
	// Created is in milliseconds since 1970, and CreatedBy is the caller's ARN.
	Created   int64  `cbor:"14,keyasint"`
	CreatedBy string `cbor:"15,keyasint"`
	// FirstHash is the SHA-256 hash of the first ciphertext, if MoveValues has replaced it. A restore
	// recognizes the version by it.
	FirstHash [32]byte `cbor:"16,keyasint,omitzero"`
}

func (v *ParameterVersion) appendID(dst []byte) []byte {
	return appendVersionNumber(appendJoined(dst, v.Account, v.Region, v.Path), v.Number)
}

// String keeps the value out of logs and errors.
func (v ParameterVersion) String() string {
	return string(appendVersionNumber([]byte(v.ARN()), v.Number))
}

// GoString is like String.
func (v ParameterVersion) GoString() string { return v.String() }

func parameterIndexEntries(rec record) []indexEntry {
	p := rec.(*Parameter)
	owner := p.Account + "/" + p.Region
	entries := []indexEntry{
		{index: parametersByPath, owner: owner, key: p.Path},
		{index: parametersByParent, owner: owner, key: parentKey(p.Path)},
	}
	if p.Advanced {
		entries[0].weight = 1
	}
	if policy, ok := p.NextPolicy(); ok {
		entries = append(entries, indexEntry{index: parametersByDue, key: indexKey(uint64(policy.Due)) + owner + "/" + p.Path})
	}
	return entries
}

// parentKey returns a path's key in the index parametersByParent. It separates the last segment by a
// space, which no path contains, so the parameters directly below a parent are adjacent.
func parentKey(path string) string {
	leaf := strings.LastIndexByte(path, '/') + 1
	return path[:leaf] + " " + path[leaf:]
}
