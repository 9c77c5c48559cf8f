package fsm

import "github.com/kmsd/kmsd/internal/awstypes"

// DestroySecret permanently deletes a secret with all its versions. It conflicts if the secret is
// a replica or has replicas. Its idempotency record has the suffix.
type DestroySecret struct {
	Secret SecretRef `cbor:"1,keyasint"`
	// DeletionDate is set if the recovery window has ended. The command then conflicts unless the
	// secret has this date and it has passed.
	DeletionDate int64 `cbor:"2,keyasint,omitempty"`
}

func (DestroySecret) command() (Type, uint8) { return TypeDestroySecret, 1 }

func (c DestroySecret) check() error { return c.Secret.check() }

func destroySecret(t *txn, c *DestroySecret) (*awstypes.Error, error) {
	t.createdIDs = []string{c.Secret.Suffix, ""}
	s := t.state.secret(c.Secret)
	if s == nil {
		return nil, nil
	}
	early := c.DeletionDate != 0 && (c.DeletionDate != s.DeletionDate || t.meta.Time < s.DeletionDate+deletionGrace)
	if early || s.Primary != "" || len(s.Replicas) > 0 {
		t.conflict = true
		return nil, nil
	}
	st := &secretTxn{txn: t}
	st.destroySecret(s)
	t.updatePolicyRefs(st.removed, nil, nil)
	return nil, nil
}

// destroySecret removes a secret, its versions, its access dates and its use of a policy.
func (t *secretTxn) destroySecret(s *Secret) {
	t.drop(tableSecrets, s)
	if access := t.state.secretAccess(s); access != nil {
		t.drop(tableSecretAccess, access)
	}
	for _, v := range t.state.secretVersions(s) {
		t.dropSecretVersion(v)
	}
	t.releasePolicy(s)
}

// Due names a resource, other than a key, that has a scheduled task.
type Due struct {
	// At is when the task is due, in milliseconds since 1970.
	At                    int64
	Account, Region, Name string
}

// DueSecretDeletions returns up to limit secrets that can be destroyed at the given time, in the
// order of their dates. As with keys, that is an hour after the end of the recovery window.
func (v *View) DueSecretDeletions(at int64, limit int) []Due {
	return v.dueSecrets(secretsByDeletion, at, limit)
}

// DueSecretCollections is like DueSecretDeletions, for secrets with surplus versions.
func (v *View) DueSecretCollections(at int64, limit int) []Due {
	return v.dueSecrets(secretsByCollection, at, limit)
}

func (v *View) dueSecrets(index uint8, at int64, limit int) (due []Due) {
	found, _ := v.page(index, "", limit, "")
	for _, e := range found {
		if s := e.rec.(*Secret); dueDate(e.id) <= at {
			due = append(due, Due{At: dueDate(e.id), Account: s.Account, Region: s.Region, Name: s.Name})
		}
	}
	return due
}

// dueKey returns an index key that sorts by date.
func (s *Secret) dueKey(date int64) string { return string(s.appendID([]byte(indexKey(uint64(date))))) }
