package fsm

import (
	"errors"
	"slices"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// SecretReplica is a Region to which a primary secret is replicated.
type SecretReplica struct {
	Region string `cbor:"1,keyasint"`
	// KeyID names the replica's KMS key as the caller did. It is empty for the default key.
	KeyID string `cbor:"2,keyasint,omitempty"`
	// Linked is set if the replica exists. Setting it overwrites a secret with the same name.
	Linked bool `cbor:"3,keyasint,omitempty"`
	// Failure says why the replica is missing or lacks a version. It is empty if the replica is in
	// sync. The policy, tags and description of a linked replica are always up to date.
	Failure string `cbor:"4,keyasint,omitempty"`
}

// Replica returns the entry of Replicas for a Region, or nil.
func (s *Secret) Replica(region string) *SecretReplica {
	if i := slices.IndexFunc(s.Replicas, func(r SecretReplica) bool { return r.Region == region }); i >= 0 {
		return &s.Replicas[i]
	}
	return nil
}

// linkedTo reports whether the secret, which may be nil, has a replica in a Region.
func (s *Secret) linkedTo(region string) bool {
	return s != nil && s.Replica(region) != nil && s.Replica(region).Linked
}

func (s *Secret) checkReplicas() error {
	if len(s.Replicas) > MaxRegions {
		return errors.New("too many replicas")
	}
	for i, r := range s.Replicas {
		if !awstypes.ValidRegion(r.Region) || r.Region == s.Region || s.Replica(r.Region) != &s.Replicas[i] {
			return errors.New("a replica in no Region, or in one that has the secret")
		}
	}
	return nil
}

// updateReplicas creates, updates and deletes replicas to match the primary, whose previous record
// is old.
func (t *secretTxn) updateReplicas(primary, old *Secret, versions []*SecretVersion, keys []VersionKeys) *awstypes.Error {
	for _, r := range primary.Replicas {
		if !r.Linked {
			continue
		}
		existing := t.state.secretNamed(primary.Account, r.Region, primary.Name)
		next := replicaOf(primary, r)
		if refusal := t.checkSecretLimits(next, existing, 0); refusal != nil {
			return refusal
		}
		if existing != nil && !old.linkedTo(r.Region) {
			t.conflict = t.conflict || existing.Primary != "" || len(existing.Replicas) > 0
			t.destroySecret(existing)
			existing = nil
		}
		var own []*SecretVersion
		if existing != nil {
			next.Created, own = existing.Created, t.dropOrphans(existing, versions)
		}
		own = t.applyKeys(next, own, versions, keys)
		if existing != nil && r.Failure != "" {
			next.Stages = existing.Stages
		}
		t.conflict = t.conflict || !hasStagedVersions(next, own)
		t.putSecret(next, existing, own)
	}
	t.dropUnlinked(primary, old)
	return nil
}

// replicaOf returns the record of a new replica.
func replicaOf(primary *Secret, r SecretReplica) *Secret {
	next := *primary
	next.Region, next.KeyID, next.Primary, next.Replicas = r.Region, r.KeyID, primary.Region, nil
	next.Created, next.Token = primary.Changed, ""
	return &next
}

// dropOrphans deletes a replica's versions that the primary no longer has, unless the replica still
// serves them under a staging label. It returns the others.
func (t *txn) dropOrphans(replica *Secret, primary []*SecretVersion) (kept []*SecretVersion) {
	for _, v := range t.state.secretVersions(replica) {
		if versionIndex(primary, v.ID) >= 0 || replica.StagesOf(v.ID) != nil {
			kept = append(kept, v)
			continue
		}
		t.dropSecretVersion(v)
	}
	return kept
}

// dropUnlinked deletes the replicas that old has and next does not.
func (t *secretTxn) dropUnlinked(next, old *Secret) {
	if old == nil {
		return
	}
	for _, r := range old.Replicas {
		replica := t.state.secretNamed(old.Account, r.Region, old.Name)
		if r.Linked && replica != nil && !next.linkedTo(r.Region) {
			t.destroySecret(replica)
		}
	}
}

// PromoteSecret makes a replica an independent secret. Its idempotency record has the suffix.
type PromoteSecret struct {
	Secret SecretRef `cbor:"1,keyasint"`
}

func (PromoteSecret) command() (Type, uint8) { return TypePromoteSecret, 1 }

func (c PromoteSecret) check() error { return c.Secret.check() }

func promoteSecret(t *txn, c *PromoteSecret) (*awstypes.Error, error) {
	return t.promoteReplica(t.state.secret(c.Secret))
}

// PromoteSecretWithOrigin is like PromoteSecret, and adds the primary's Region to FormerPrimaries.
type PromoteSecretWithOrigin PromoteSecret

func (PromoteSecretWithOrigin) command() (Type, uint8) { return TypePromoteSecret, 2 }

func (c PromoteSecretWithOrigin) check() error { return c.Secret.check() }

func promoteSecretWithOrigin(t *txn, c *PromoteSecretWithOrigin) (*awstypes.Error, error) {
	replica := t.state.secret(c.Secret)
	if replica != nil {
		replica = new(*replica)
		replica.FormerPrimaries = NewRegions(append(replica.FormerPrimaries.Names(), replica.Primary))
	}
	return t.promoteReplica(replica)
}

func (t *txn) promoteReplica(replica *Secret) (*awstypes.Error, error) {
	if replica == nil || replica.Primary == "" {
		t.conflict = true
		return nil, nil
	}
	if primary := t.state.secretNamed(replica.Account, replica.Primary, replica.Name); primary != nil {
		next := *primary
		promoted := func(r SecretReplica) bool { return r.Region == replica.Region }
		next.Replicas = slices.DeleteFunc(slices.Clone(next.Replicas), promoted)
		t.put(tableSecrets, &next)
	}
	next := *replica
	next.Primary, next.Changed = "", t.meta.Time
	if next.Rotation != nil { // otherwise two secrets would rotate one credential
		next.Rotation = next.Rotation.Stopped()
	}
	next.Collect = nextCollection(&next, t.state.secretVersions(replica))
	t.put(tableSecrets, &next)
	t.createdIDs = []string{next.Suffix, ""}
	return nil, nil
}
