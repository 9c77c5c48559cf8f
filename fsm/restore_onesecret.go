package fsm

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"slices"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// withoutSettings returns what is restored of a secret: no policy, rotation, replication or deletion.
func (s *Secret) withoutSettings() *Secret {
	return &Secret{
		Account: s.Account, Region: s.Region, Name: s.Name, Suffix: s.Suffix, Created: s.Created,
		Description: s.Description, KeyID: s.KeyID, Tags: s.Tags, Tagged: s.Tagged, Stages: s.Stages,
	}
}

func (k *KeptValue) checkSecret() error {
	s, v := k.Secret, k.SecretVersion
	if v != nil && (v.Account != s.Account || v.Region != s.Region || v.Name != s.Name || v.Seq == 0 || v.Seq >= 1<<63) {
		return errors.New("not a version of the secret")
	}
	return SetSecret{Secret: *s, Version: v}.check()
}

func (v *View) fitsSecret(k *KeptValue, live *Secret) *awstypes.Error {
	switch {
	case live.Suffix != k.Secret.Suffix:
		return conflictError("Another secret has this name now. Its owner must delete it without a recovery window first, which destroys its values: save them.")
	case live.Deleted != 0:
		return conflictError("The secret is only scheduled for deletion: run kmsd secret undelete.")
	case k.SecretVersion == nil || versionIndex(v.SecretVersions(live), k.SecretVersion.ID) >= 0:
		return errNotLost
	case live.Primary != "":
		return conflictError("The secret is a replica. Restore the versions of its primary in " + live.Primary + ".")
	}
	return nil
}

func (t *txn) restoreSecret(k *KeptValue) *awstypes.Error {
	old, next := t.state.secret(k.Secret.Ref()), k.Secret.withoutSettings()
	next.Stages, next.Restoring = nil, k.fingerprint()
	if old != nil {
		*next = *old
	} else if k.Policy != "" {
		next.PolicyHash, next.PolicySize = sha256.Sum256([]byte(k.Policy)), len(k.Policy)
		t.updatePolicyRefs(nil, [][32]byte{next.PolicyHash}, []string{k.Policy})
	}
	next.Changed = t.meta.Time
	versions := t.state.secretVersions(next)
	if len(versions) >= maxRestoredVersions {
		return errRestoredMany
	}
	if k.SecretVersion != nil {
		v := *k.SecretVersion
		v.Seq, v.Restored = t.freeSeq(next, v.Seq), max(t.meta.Time, 1)
		t.put(tableSecretVersions, &v)
		versions = append(versions, &v)
		slices.SortFunc(versions, func(a, b *SecretVersion) int { return cmp.Compare(a.Seq, b.Seq) })
		next.restoreStages(k.Secret.StagesOf(v.ID), v.ID)
	}
	if len(versions)-writtenVersions(versions) >= len(k.History) {
		next.Restoring = nil
	}
	(&secretTxn{txn: t}).putSecret(next, old, versions) // this counts no reference to a policy
	return t.checkSecretLimits(next, old, 0)
}

// freeSeq returns the first number from seq on that no version of a secret or its replicas has. After a
// rollback, new versions reuse the numbers of lost ones.
func (t *txn) freeSeq(s *Secret, seq uint64) uint64 {
	versions := t.state.secretVersions(s)
	for _, r := range s.Replicas {
		if r.Linked {
			versions = append(versions, t.state.secretVersions(replicaOf(s, r))...)
		}
	}
	for slices.ContainsFunc(versions, func(v *SecretVersion) bool { return v.Seq == seq }) {
		seq++
	}
	return seq
}

// restoreStages attaches the labels that are not in use. StagePending would look like an unfinished
// rotation. A replicated secret gets none, because its replicas would need the version too.
func (s *Secret) restoreStages(stages []string, versionID string) {
	for _, stage := range stages {
		if s.Holder(stage) == "" && stage != StagePending && len(s.Replicas) == 0 && len(s.Stages) < MaxSecretStages {
			s.MoveStage(stage, versionID)
		}
	}
}
