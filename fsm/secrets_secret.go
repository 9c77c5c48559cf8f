package fsm

import (
	"errors"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// The staging labels that Secrets Manager gives a meaning.
const (
	StageCurrent  = "AWSCURRENT"
	StagePrevious = "AWSPREVIOUS"
	StagePending  = "AWSPENDING"
)

// Limits of Secrets Manager that no setting changes (AWS: "AWS Secrets Manager quotas").
const (
	// maxSecrets limits the secrets of an account in a Region.
	maxSecrets = 500_000
	// MaxSecretStages limits the staging labels of all versions of a secret together.
	MaxSecretStages = 20
	// MaxSecretTags limits the tags of a secret.
	MaxSecretTags = 50
	// SecretSuffixSize is the number of random characters at the end of a secret's ARN.
	SecretSuffixSize = 6

	maxSecretName = 512
)

// Secret is a secret of Secrets Manager, without its versions. Times are in milliseconds since 1970.
type Secret struct {
	Versioned
	Account string `cbor:"1,keyasint"`
	Region  string `cbor:"2,keyasint"`
	Name    string `cbor:"3,keyasint"`
	// Suffix ends the ARN. It distinguishes the secret from earlier ones with the same name.
	Suffix      string `cbor:"4,keyasint"`
	Created     int64  `cbor:"5,keyasint"`
	Changed     int64  `cbor:"6,keyasint"`
	Description string `cbor:"7,keyasint,omitempty"`
	// KeyID names the KMS key for new versions as the caller did. It is empty for the default key.
	KeyID string `cbor:"8,keyasint,omitempty"`
	// Token is the ClientRequestToken of the call that created the secret.
	Token string `cbor:"9,keyasint,omitempty"`
	Tags  []Tag  `cbor:"10,keyasint,omitempty"`
	// Tagged is set if the secret has ever had a tag.
	Tagged bool `cbor:"11,keyasint,omitempty"`
	// PolicyHash is the SHA-256 hash of the resource policy, or zero if there is none.
	PolicyHash [32]byte `cbor:"12,keyasint,omitzero"`
	// PolicySize is the length of the resource policy in bytes.
	PolicySize int `cbor:"20,keyasint,omitempty"`
	// Stages are the staging labels. Only StagePending can name a version that has no record yet.
	Stages []SecretStage `cbor:"13,keyasint,omitempty"`
	// Deleted is when deletion was requested, and DeletionDate is the end of the recovery window.
	// Both are 0 unless the secret is scheduled for deletion.
	Deleted      int64 `cbor:"14,keyasint,omitempty"`
	DeletionDate int64 `cbor:"15,keyasint,omitempty"`
	// Collect is when the next surplus version can be deleted, or 0 if there is none. Apply sets it.
	Collect int64 `cbor:"16,keyasint,omitempty"`
	// Primary is the Region of the primary secret. It is empty unless this secret is a replica.
	Primary  string          `cbor:"17,keyasint,omitempty"`
	Replicas []SecretReplica `cbor:"18,keyasint,omitempty"`
	// Rotation is nil until rotation is configured or canceled for the first time.
	Rotation *SecretRotation `cbor:"19,keyasint,omitempty"`
	// Restoring is the fingerprint of the restore that created the secret, until it has added all versions.
	Restoring []byte `cbor:"21,keyasint,omitempty"`
	// FormerPrimaries are the Regions that PromoteSecretWithOrigin has recorded. Empty means none.
	FormerPrimaries Regions `cbor:"22,keyasint,omitempty"`
}

// SecretStage is a staging label and the version that has it.
type SecretStage struct {
	Name      string `cbor:"1,keyasint"`
	VersionID string `cbor:"2,keyasint"`
}

func (s *Secret) appendID(dst []byte) []byte { return appendJoined(dst, s.Account, s.Region, s.Name) }

// ARN returns the secret's full ARN.
func (s *Secret) ARN() string {
	return "arn:aws:secretsmanager:" + s.Region + ":" + s.Account + ":secret:" + s.Name + "-" + s.Suffix
}

// Holder returns the ID of the version that has a staging label, or "" if none has it.
func (s *Secret) Holder(stage string) string {
	for i := range s.Stages {
		if s.Stages[i].Name == stage {
			return s.Stages[i].VersionID
		}
	}
	return ""
}

// StagesOf returns the staging labels of a version.
func (s *Secret) StagesOf(versionID string) (stages []string) {
	for i := range s.Stages {
		if s.Stages[i].VersionID == versionID {
			stages = append(stages, s.Stages[i].Name)
		}
	}
	return stages
}

// MoveStage attaches a staging label to a version, or removes it if versionID is empty. The version
// that loses StageCurrent gets StagePrevious. Call it on a copy of the record; the original's labels
// do not change.
func (s *Secret) MoveStage(stage, versionID string) {
	holder := s.Holder(stage)
	if holder == versionID {
		return
	}
	s.Stages = slices.DeleteFunc(slices.Clone(s.Stages), func(has SecretStage) bool { return has.Name == stage })
	if versionID != "" {
		s.Stages = append(s.Stages, SecretStage{Name: stage, VersionID: versionID})
	}
	slices.SortFunc(s.Stages, func(a, b SecretStage) int { return strings.Compare(a.Name, b.Name) })
	if stage == StageCurrent && holder != "" {
		s.MoveStage(StagePrevious, holder)
	}
}

// ValidSecretName reports whether a secret can have the name (AWS: CreateSecret).
func ValidSecretName(name string) bool {
	invalid := func(c rune) bool {
		letter := 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z'
		return !letter && (c < '0' || c > '9') && !strings.ContainsRune("/_+=.@-!", c)
	}
	return name != "" && len(name) <= maxSecretName && !strings.ContainsFunc(name, invalid)
}

// SecretRef names a secret in a command.
type SecretRef struct {
	Account string `cbor:"1,keyasint"`
	Region  string `cbor:"2,keyasint"`
	Name    string `cbor:"3,keyasint"`
	Suffix  string `cbor:"4,keyasint"`
}

// Ref returns the reference to the secret.
func (s *Secret) Ref() SecretRef {
	return SecretRef{Account: s.Account, Region: s.Region, Name: s.Name, Suffix: s.Suffix}
}

func (r SecretRef) check() error {
	if !awstypes.ValidAccount(r.Account) || !awstypes.ValidRegion(r.Region) || !ValidSecretName(r.Name) ||
		len(r.Suffix) != SecretSuffixSize {
		return errors.New("not a secret's account, Region, name and suffix")
	}
	return nil
}

// secretNamed returns the secret that has a name now, or nil.
func (r *root) secretNamed(account, region, name string) *Secret {
	s, _ := r.get(tableSecrets, account, region, name).(*Secret)
	return s
}

// secret returns the secret that ref names, or nil.
func (r *root) secret(ref SecretRef) *Secret {
	if s := r.secretNamed(ref.Account, ref.Region, ref.Name); s != nil && s.Suffix == ref.Suffix {
		return s
	}
	return nil
}

// Secret returns a secret by its name.
func (v *View) Secret(account, region, name string) (*Secret, bool) {
	s, ok := v.get(tableSecrets, account, region, name).(*Secret)
	if !ok || s.Name != name || s.Account != account { // a slash in an argument must not lead to another secret
		return nil, false
	}
	return s, true
}
