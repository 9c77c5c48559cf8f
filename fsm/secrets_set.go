package fsm

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// ErrSecretNotFound is the refusal for a secret that does not exist.
var ErrSecretNotFound = &awstypes.Error{
	Code: "ResourceNotFoundException", Message: "Secrets Manager can't find the specified secret.",
}

// SetSecret creates or changes a primary secret, and brings its replicas up to date. The command
// conflicts if it does not fit the state, so that the leader decides the call again. Its idempotency
// record has the secret's suffix and VersionID.
type SetSecret struct {
	// Secret is the new record. Its ModIndex is that of the record that it replaces, or 0 if the
	// name must be free.
	Secret Secret `cbor:"1,keyasint"`
	// Policy is the text for Secret.PolicyHash, if that changes.
	Policy string `cbor:"2,keyasint,omitempty"`
	// Version is a version to add, or nil.
	Version *SecretVersion `cbor:"3,keyasint,omitempty"`
	// Keys replace the data keys of the primary's versions, and copy versions to replicas.
	Keys []VersionKeys `cbor:"4,keyasint,omitempty"`
	// VersionID is the version that the call's response names, if any.
	VersionID string `cbor:"5,keyasint,omitempty"`
}

// VersionKeys are the data keys of a version in one Region.
type VersionKeys struct {
	Region    string       `cbor:"1,keyasint"`
	VersionID string       `cbor:"2,keyasint"`
	Keys      []WrappedKey `cbor:"3,keyasint"`
}

func (c SetSecret) command() (Type, uint8) {
	if c.Version.hasAuthor() {
		return TypeSetSecret, 2
	}
	return TypeSetSecret, 1
}

func (c SetSecret) check() error {
	s := &c.Secret
	switch {
	case s.Primary != "":
		return errors.New("a change to a replica")
	case s.Created < 0 || s.Changed < 0 || s.Deleted < 0 || (s.Deleted == 0) != (s.DeletionDate == 0):
		return errors.New("a secret with invalid dates")
	case s.Deleted != 0 && (s.DeletionDate < s.Deleted+minPendingWindow*day || len(s.Replicas) > 0):
		return errors.New("a deletion without a recovery window, or of a secret with replicas")
	case s.PolicySize < 0, c.Policy != "" && (sha256.Sum256([]byte(c.Policy)) != s.PolicyHash || len(c.Policy) != s.PolicySize):
		return errors.New("a policy that does not have its hash")
	}
	errs := []error{s.Ref().check(), s.checkReplicas()}
	if c.Version != nil {
		errs = append(errs, c.Version.check())
	}
	for _, k := range c.Keys {
		errs = append(errs, checkWrappedKeys(k.Keys))
	}
	return errors.Join(errs...)
}

// A secretTxn is a command that changes secrets. It collects the changes to policies' reference
// counts, which can be updated only once in a command.
type secretTxn struct {
	*txn
	removed, added [][32]byte
}

func setSecret(t *txn, c *SetSecret) (*awstypes.Error, error) {
	next := c.Secret
	old := t.state.secretNamed(next.Account, next.Region, next.Name)
	if !replaces(&next, old) {
		t.conflict = true
		return nil, nil
	}
	st := &secretTxn{txn: t}
	versions := t.state.secretVersions(&next)
	if c.Version != nil {
		versions = st.addVersion(&next, versions, *c.Version)
	}
	if refusal := t.checkSecretLimits(&next, old, writtenVersions(versions)); refusal != nil {
		return refusal, nil
	}
	versions = st.applyKeys(&next, versions, versions, c.Keys)
	if !hasStagedVersions(&next, versions) {
		t.conflict = true
	}
	st.putSecret(&next, old, versions)
	if refusal := st.updateReplicas(&next, old, versions, c.Keys); refusal != nil {
		return refusal, nil
	}
	t.updatePolicyRefs(st.removed, st.added, []string{c.Policy})
	t.createdIDs = []string{next.Suffix, c.VersionID}
	if t.conflict {
		return nil, nil
	}
	return t.checkStoredBytes(), nil
}

// replaces reports whether next was derived from old, which is nil if the name is free.
func replaces(next, old *Secret) bool {
	if old == nil {
		return next.ModIndex == 0
	}
	return next.ModIndex == old.ModIndex && next.Suffix == old.Suffix && old.Primary == ""
}

// checkSecretLimits checks a secret that will have the given number of versions. old is nil for a
// new secret.
func (t *txn) checkSecretLimits(next, old *Secret, versions int) *awstypes.Error {
	exceeded := func(what string, limit int) *awstypes.Error {
		return limitExceeded(fmt.Sprintf("You exceeded the maximum number of %s: %d.", what, limit))
	}
	switch {
	case versions > MaxSecretVersions:
		return exceeded("versions of a secret", MaxSecretVersions)
	case len(next.Stages) > MaxSecretStages:
		return exceeded("staging labels of a secret", MaxSecretStages)
	case len(next.Tags) > MaxSecretTags:
		return exceeded("tags of a secret", MaxSecretTags)
	case old == nil && t.state.secretCount(next.Account, next.Region) >= maxSecrets:
		return exceeded("secrets in "+next.Region, maxSecrets)
	}
	return nil
}

// addVersion stores a new version, and returns the secret's versions with it.
func (t *secretTxn) addVersion(s *Secret, versions []*SecretVersion, v SecretVersion) []*SecretVersion {
	if versionIndex(versions, v.ID) >= 0 {
		t.conflict = true
	}
	v.Account, v.Region, v.Name, v.Seq = s.Account, s.Region, s.Name, 1
	if len(versions) > 0 {
		v.Seq = versions[len(versions)-1].Seq + 1
	}
	t.put(tableSecretVersions, &v)
	return append(versions, &v)
}

// applyKeys stores the primary's versions that have keys for the Region of s, with those keys. own
// are the versions of s, and the result replaces them.
func (t *secretTxn) applyKeys(s *Secret, own, primary []*SecretVersion, keys []VersionKeys) []*SecretVersion {
	own = slices.Clone(own)
	for _, k := range keys {
		if k.Region != s.Region {
			continue
		}
		source := versionIndex(primary, k.VersionID)
		if source < 0 {
			t.conflict = true
			continue
		}
		v := *primary[source]
		v.Region, v.Keys = s.Region, k.Keys
		if i := versionIndex(own, v.ID); i >= 0 {
			own = slices.Delete(own, i, i+1)
		}
		t.put(tableSecretVersions, &v)
		after := slices.IndexFunc(own, func(has *SecretVersion) bool { return has.Seq > v.Seq })
		if after < 0 {
			after = len(own)
		}
		own = slices.Insert(own, after, &v)
	}
	return own
}

// hasStagedVersions reports whether every staging label that needs a version has one.
func hasStagedVersions(s *Secret, versions []*SecretVersion) bool {
	return !slices.ContainsFunc(s.Stages, func(stage SecretStage) bool {
		return stage.Name != StagePending && versionIndex(versions, stage.VersionID) < 0
	})
}

// putSecret stores a secret that has the given versions. old is nil for a new secret.
func (t *secretTxn) putSecret(next, old *Secret, versions []*SecretVersion) {
	next.Collect = nextCollection(next, versions)
	t.put(tableSecrets, next)
	if next.PolicyHash != [32]byte{} {
		t.added = append(t.added, next.PolicyHash)
	}
	if old == nil {
		t.put(tableSecretAccess, &SecretAccess{Account: next.Account, Region: next.Region, Name: next.Name})
	} else {
		t.releasePolicy(old)
	}
}

func (t *secretTxn) releasePolicy(s *Secret) {
	if s.PolicyHash != [32]byte{} {
		t.removed = append(t.removed, s.PolicyHash)
	}
}
