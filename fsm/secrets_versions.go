package fsm

import (
	"errors"
	"slices"

	"github.com/kmsd/kmsd/internal/awstypes"
)

const (
	// keptSecretVersions is how many versions a secret keeps. Older ones are deleted if they have no
	// staging label and are a day old (AWS: PutSecretValue).
	keptSecretVersions = 100
	// MaxSecretVersions limits the versions of a secret. It allows a new version every ten minutes.
	MaxSecretVersions = 150
	// restoredVersionGrace is how long a version from a backup is kept at least.
	restoredVersionGrace = 7 * day
	// MaxWrappedKeys limits the KMS keys under which one version can be read.
	MaxWrappedKeys = 4
)

// SecretVersion is one value of a secret. The value never changes.
type SecretVersion struct {
	Versioned
	// Account, Region and Name are the secret's. Seq orders its versions. Apply sets all four.
	Account string `cbor:"1,keyasint,omitempty"`
	Region  string `cbor:"2,keyasint,omitempty"`
	Name    string `cbor:"3,keyasint,omitempty"`
	Seq     uint64 `cbor:"4,keyasint,omitempty"`

	ID      string `cbor:"5,keyasint"`
	Created int64  `cbor:"6,keyasint"` // milliseconds since 1970
	// Binary is set if the value was given as SecretBinary.
	Binary bool `cbor:"7,keyasint,omitempty"`
	// Ciphertext is the value, encrypted under the version's data key.
	Ciphertext []byte `cbor:"8,keyasint"`
	// Keys hold the data key, encrypted under one or more KMS keys. The newest comes first.
	Keys []WrappedKey `cbor:"9,keyasint"`
	// Restored is when RestoreValue added the version, or 0.
	Restored int64 `cbor:"10,keyasint,omitempty"`
	// Author names who wrote the version, for display in the secret's account. It is empty if the version
	// was stored below cluster version VersionSecretAuthors.
	Author string `cbor:"11,keyasint,omitempty"`
}

// WrappedKey is a data key that is encrypted under a KMS key.
type WrappedKey struct {
	KeyARN string `cbor:"1,keyasint"`
	// Default is set if the KMS key is the service's AWS managed key.
	Default bool   `cbor:"2,keyasint,omitempty"`
	Blob    []byte `cbor:"3,keyasint"`
}

// versionSeparator comes between a secret's name and a version's ID, which can both contain slashes.
// No name contains it.
const versionSeparator = ":"

func (v *SecretVersion) appendID(dst []byte) []byte {
	return appendJoined(dst, v.Account, v.Region, v.Name, versionSeparator, v.ID)
}

func secretVersionIndexEntries(rec record) []indexEntry {
	v := rec.(*SecretVersion)
	owner := v.Account + "/" + v.Region + "/" + v.Name
	return []indexEntry{{index: versionsBySecret, owner: owner, key: indexKey(v.Seq)}}
}

func (v *SecretVersion) storedBytes() (account string, n int) {
	n = len(v.Name) + len(v.ID) + len(v.Ciphertext) + len(v.Author)
	for _, k := range v.Keys {
		n += len(k.KeyARN) + len(k.Blob)
	}
	return v.Account, n
}

func (v *SecretVersion) check() error {
	if v.ID == "" || v.Created < 0 || len(v.Ciphertext) == 0 || v.ModIndex != 0 {
		return errors.New("not a new version of a secret")
	}
	if len(v.Author) > MaxAuthor {
		return errors.New("a version whose author is too long")
	}
	return checkWrappedKeys(v.Keys)
}

func checkWrappedKeys(keys []WrappedKey) error {
	empty := func(k WrappedKey) bool { return k.KeyARN == "" || len(k.Blob) == 0 }
	if len(keys) == 0 || len(keys) > MaxWrappedKeys || slices.ContainsFunc(keys, empty) {
		return errors.New("a version without a data key, or with too many")
	}
	return nil
}

// SecretVersion returns a version of a secret.
func (v *View) SecretVersion(s *Secret, id string) (*SecretVersion, bool) {
	version, ok := v.get(tableSecretVersions, s.Account, s.Region, s.Name, versionSeparator, id).(*SecretVersion)
	return version, ok
}

// SecretVersions returns all versions of a secret, oldest first. Every change to them also changes
// the secret's record.
func (v *View) SecretVersions(s *Secret) []*SecretVersion { return v.root.secretVersions(s) }

func (r *root) secretVersions(s *Secret) []*SecretVersion {
	return indexed[*SecretVersion](r, versionsBySecret, s.Account, s.Region, s.Name)
}

func versionIndex(versions []*SecretVersion, id string) int {
	return slices.IndexFunc(versions, func(v *SecretVersion) bool { return v.ID == id })
}

// writtenVersions counts the versions that were not restored. Only they count toward MaxSecretVersions, so
// that a restore blocks no write.
func writtenVersions(all []*SecretVersion) (n int) {
	for _, v := range all {
		if v.Restored == 0 {
			n++
		}
	}
	return n
}

// collectableAt returns when the version is deleted if it is surplus.
func (v *SecretVersion) collectableAt() int64 {
	if v.Restored != 0 {
		return v.Restored + restoredVersionGrace
	}
	return v.Created + day
}

// surplusVersions returns the versions that the secret does not keep, oldest first. Restored versions
// displace no others.
func surplusVersions(s *Secret, all []*SecretVersion) (surplus []*SecretVersion) {
	if s.Primary != "" {
		return nil // a replica's versions are deleted with the primary's
	}
	written := writtenVersions(all)
	for _, v := range all {
		switch {
		case len(all)-len(surplus) <= keptSecretVersions || s.StagesOf(v.ID) != nil:
		case v.Restored != 0:
			surplus = append(surplus, v)
		case written > keptSecretVersions:
			surplus, written = append(surplus, v), written-1
		}
	}
	return surplus
}

// nextCollection returns the value of Secret.Collect.
func nextCollection(s *Secret, versions []*SecretVersion) (at int64) {
	for _, v := range surplusVersions(s, versions) {
		if at == 0 || v.collectableAt() < at {
			at = v.collectableAt()
		}
	}
	return at
}

// CollectSecretVersions deletes a secret's surplus versions that are a day old at the command's time.
type CollectSecretVersions struct {
	Secret SecretRef `cbor:"1,keyasint"`
}

func (CollectSecretVersions) command() (Type, uint8) { return TypeCollectSecretVersions, 1 }

func (c CollectSecretVersions) check() error { return c.Secret.check() }

func collectSecretVersions(t *txn, c *CollectSecretVersions) (*awstypes.Error, error) {
	s := t.state.secret(c.Secret)
	if s == nil {
		return ErrSecretNotFound, nil
	}
	kept := t.state.secretVersions(s)
	for _, v := range t.state.collectable(s, t.meta.Time) {
		t.dropSecretVersion(v)
		kept = slices.DeleteFunc(kept, func(has *SecretVersion) bool { return has.ID == v.ID })
	}
	next := *s
	next.Collect = nextCollection(s, kept)
	t.put(tableSecrets, &next)
	for _, r := range s.Replicas {
		if replica := t.state.secretNamed(s.Account, r.Region, s.Name); r.Linked && replica != nil {
			t.dropOrphans(replica, kept)
			t.put(tableSecrets, replica)
		}
	}
	return nil, nil
}

// CollectableVersions returns the versions that CollectSecretVersions deletes at the given time.
func (v *View) CollectableVersions(s *Secret, at int64) []*SecretVersion {
	return v.root.collectable(s, at)
}

func (r *root) collectable(s *Secret, at int64) []*SecretVersion {
	young := func(v *SecretVersion) bool { return v.collectableAt() > at }
	return slices.DeleteFunc(surplusVersions(s, r.secretVersions(s)), young)
}

// dropSecretVersion deletes a version, and has it erased from the nodes' disks.
func (t *txn) dropSecretVersion(v *SecretVersion) {
	t.drop(tableSecretVersions, v)
	t.eraseValues()
}
