package fsm

import (
	"errors"
	"slices"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// A RestoreNotice informs one account of a restore. It stays in the state until a leader has
// written it to the audit log, so that a crash after the restore cannot lose it.
type RestoreNotice struct {
	Versioned
	// Index is the log index of the restore, and Seq numbers its notices from 0.
	Index   uint64 `cbor:"1,keyasint"`
	Seq     uint32 `cbor:"2,keyasint"`
	Account string `cbor:"3,keyasint"`
	// Region is the Region of all its changes; empty for resources without a Region.
	Region string `cbor:"4,keyasint,omitempty"`
	// Time is that of the restore, and BackupTime when the backup was made (0 if unknown), in
	// milliseconds since 1970.
	Time       int64 `cbor:"5,keyasint"`
	BackupTime int64 `cbor:"6,keyasint,omitempty"`
	// RequestID identifies the operator's call.
	RequestID string `cbor:"7,keyasint,omitempty"`
	// Changes is empty if the whole cluster was made from the backup, or if Unchanged is set.
	Changes []Change `cbor:"8,keyasint,omitempty"`
	// Unchanged is set if a restore into the running cluster lists no change for the account.
	Unchanged bool `cbor:"9,keyasint,omitempty"`
	// Operator is the caller. It is zero if the whole cluster was created from the backup.
	Operator Operator `cbor:"10,keyasint,omitzero"`
}

// Operator identifies the caller of an operator action, with only the details that other accounts
// may see.
type Operator struct {
	Type     awstypes.PrincipalType `cbor:"1,keyasint"`
	UniqueID string                 `cbor:"2,keyasint"`
	Account  string                 `cbor:"3,keyasint,omitempty"`
}

func (n *RestoreNotice) key() string { return indexKey(n.Index) + indexKey(uint64(n.Seq)) }

func (n *RestoreNotice) appendID(dst []byte) []byte { return append(dst, n.key()...) }

func noticeIndexEntries(rec record) []indexEntry {
	return []indexEntry{{index: noticesInOrder, key: rec.(*RestoreNotice).key()}}
}

// The limits of one notice: the number of its changes, and the total bytes of their names. They
// keep its audit record below CloudTrail's 100 KB even if every byte must be escaped.
const (
	maxNoticeChanges = 100
	maxNoticeBytes   = 12 << 10
)

// notify adds the notices of a restore's changes, by account and Region. Every account that exists
// before or after the restore gets at least one, because its sessions become invalid.
func (t *txn) notify(changes []Change, staged *root, o *RestoreOptions) {
	seq := uint32(0)
	notified := map[string]bool{}
	add := func(account, region string) *RestoreNotice {
		n := &RestoreNotice{
			Index: t.index, Seq: seq, Account: account, Region: region,
			Time: t.meta.Time, BackupTime: o.BackupTime, RequestID: t.meta.RequestID, Operator: o.Operator,
		}
		seq++
		notified[account] = true
		t.put(tableNotices, n)
		return n
	}
	type owner struct{ account, region string }
	type batch struct {
		*RestoreNotice
		size int
	}
	batches := map[owner]*batch{}
	accounts := accountsOfBoth(&t.state.root, staged)
	for _, c := range slices.Concat(changes, sharedSettings(changes, accounts)) {
		to, size := owner{c.Account, c.Region}, len(c.Name)+len(c.Of)
		b := batches[to]
		if b == nil || len(b.Changes) == maxNoticeChanges || b.size+size > maxNoticeBytes {
			b = &batch{RestoreNotice: add(c.Account, c.Region)}
			batches[to] = b
		}
		b.Changes = append(b.Changes, c)
		b.size += size
	}
	for _, account := range accounts {
		if !notified[account] {
			add(account, "").Unchanged = true
		}
	}
}

// accountsOfBoth returns the IDs of the accounts that are in either state, sorted.
func accountsOfBoth(a, b *root) (ids []string) {
	for _, r := range []*root{a, b} {
		for _, account := range indexed[*Account](r, accountsByID, "") {
			ids = append(ids, account.ID)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// sharedSettings repeats a change of the cluster's settings, which is listed for the operator account,
// for all other accounts: the settings include their quotas and routes.
func sharedSettings(changes []Change, accounts []string) (shared []Change) {
	i := slices.IndexFunc(changes, func(c Change) bool { return c.Kind == "settings" })
	if i < 0 {
		return nil
	}
	for _, account := range accounts {
		if c := changes[i]; c.Account != account {
			c.Account = account
			shared = append(shared, c)
		}
	}
	return shared
}

// NoteOrigin records that the state comes from a backup and is about to become a new cluster. Every
// account gets a notice, and the backup recipients are marked as unconfirmed.
type NoteOrigin struct {
	BackupTime int64 `cbor:"1,keyasint"` // milliseconds since 1970
}

func (NoteOrigin) command() (Type, uint8) { return TypeNoteOrigin, 1 }

func (NoteOrigin) check() error { return nil }

func noteOrigin(t *txn, c *NoteOrigin) (*awstypes.Error, error) {
	existing, ok := t.state.get(tableMeta, "cluster").(*Cluster)
	if !ok {
		return notFound("There is no cluster yet."), nil
	}
	next := *existing
	next.RecipientsFrom = max(1, c.BackupTime)
	t.put(tableMeta, &next)
	t.noticeNewCluster(c.BackupTime)
	return nil, nil
}

// noticeNewCluster gives every account a notice. backupTime is 0 if the state is not from a backup.
func (t *txn) noticeNewCluster(backupTime int64) {
	for i, a := range indexed[*Account](&t.state.root, accountsByID, "") {
		t.put(tableNotices, &RestoreNotice{Index: t.index, Seq: uint32(i), Account: a.ID, Time: t.meta.Time, BackupTime: backupTime})
	}
}

// RestoreNotices returns the first notices that are not known to be in the audit log.
func (v *View) RestoreNotices(limit int) []*RestoreNotice {
	found, _ := v.page(noticesInOrder, "", limit, "")
	return cast[*RestoreNotice](found)
}

// PruneNotices removes the notices up to and including the given one, after their audit records
// have been written.
type PruneNotices struct {
	Index uint64 `cbor:"1,keyasint"`
	Seq   uint32 `cbor:"2,keyasint"`
}

func (PruneNotices) command() (Type, uint8) { return TypePruneNotices, 1 }

func (c PruneNotices) check() error {
	if c.Index == 0 {
		return errors.New("notices of no restore")
	}
	return nil
}

func pruneNotices(t *txn, c *PruneNotices) (*awstypes.Error, error) {
	last := (&RestoreNotice{Index: c.Index, Seq: c.Seq}).key()
	if o, _ := t.state.owned(noticesInOrder, ""); o != nil {
		o.tree.Scan(func(key string, rec record) bool {
			if key <= last {
				t.drop(tableNotices, rec)
			}
			return key < last
		})
	}
	return nil, nil
}
