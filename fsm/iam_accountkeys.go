package fsm

import (
	"cmp"
	"errors"
	"iter"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// VersionAccountKeyDeletion is the first cluster version that can delete a closed account's keys.
const VersionAccountKeyDeletion uint32 = 15

// AccountKeysWindow is the waiting period of DeleteAccountKeys, in milliseconds.
const AccountKeysWindow = maxPendingWindow * day

const (
	// MaxAccountKeys limits the keys of one DeleteAccountKeys, so that the account's notice can name them all.
	MaxAccountKeys = 50
	// maxExaminedKeys limits the search for them, among keys that are pending deletion already.
	maxExaminedKeys = 2000
)

// DeleteAccountKeys schedules the deletion of some of a closed account's keys, AWS managed ones too. It
// postpones no deletion. DeleteKey destroys each key later, like any other.
type DeleteAccountKeys struct {
	Account      string       `cbor:"1,keyasint"`
	Keys         []RegionalID `cbor:"2,keyasint,omitempty"`
	DeletionDate int64        `cbor:"3,keyasint"` // milliseconds since 1970
}

// A RegionalID names a key of a known account.
type RegionalID struct {
	Region string `cbor:"1,keyasint"`
	KeyID  string `cbor:"2,keyasint"`
}

func (DeleteAccountKeys) command() (Type, uint8) { return TypeDeleteAccountKeys, 1 }

func (c DeleteAccountKeys) check() error {
	if len(c.Keys) > MaxAccountKeys || c.DeletionDate <= 0 {
		return errors.New("too many deletions, or no date")
	}
	for i, k := range c.Keys {
		if slices.Contains(c.Keys[:i], k) {
			return errors.New("two deletions of one key")
		}
		if err := checkKeyRef(c.Account, k.Region, k.KeyID); err != nil {
			return err
		}
	}
	return CloseAccount{ID: c.Account}.check()
}

func deleteAccountKeys(t *txn, c *DeleteAccountKeys) (*awstypes.Error, error) {
	if refusal := t.checkClosed(c.Account); refusal != nil {
		return refusal, nil
	}
	if c.DeletionDate < t.meta.Time+AccountKeysWindow {
		return errWithinWindow(), nil
	}
	for _, named := range c.Keys {
		k, missing := t.key(c.Account, named.Region, named.KeyID)
		if missing != nil {
			continue
		}
		if next := t.state.deletedBy(k, c.DeletionDate); next != *k {
			t.put(tableKeys, &next)
		}
	}
	return nil, nil
}

// deletedBy returns a key as it is once its deletion is scheduled for a date at the latest.
//
// A primary key must outlast its replicas, and its own waiting period begins only after them. It gets only
// the days that are then left until the date, because the set's material exists as long as the primary does.
func (r *root) deletedBy(k *Key, date int64) Key {
	next := *k
	if k.State == awstypes.PendingDeletion {
		return next
	}
	lastReplica, hasReplicas := r.lastReplicaDeletion(k, date)
	if !hasReplicas {
		next.State, next.DeletionDate, next.PendingWindow = awstypes.PendingDeletion, date, maxPendingWindow
		return next
	}
	left := max(date-lastReplica-deletionGrace, 0)
	days := uint16(min((left+day-1)/day, maxPendingWindow))
	if k.State == awstypes.PendingReplicaDeletion {
		days = min(days, k.PendingWindow)
	}
	next.State, next.PendingWindow = awstypes.PendingReplicaDeletion, days
	return next
}

// lastReplicaDeletion returns the latest deletion date of a primary key's replicas. Those that have none will get date.
func (r *root) lastReplicaDeletion(k *Key, date int64) (last int64, hasReplicas bool) {
	if k.Replica {
		return 0, false
	}
	for _, other := range r.keySet(k) {
		if other.Replica {
			hasReplicas = true
			last = max(last, cmp.Or(other.DeletionDate, date))
		}
	}
	return last, hasReplicas
}

// NextKeysToDelete returns the keys for one DeleteAccountKeys with a date, and the position from which to continue,
// which is empty after the last key. It adds nothing to the read set.
func (v *View) NextKeysToDelete(account, after string, date int64) (keys []RegionalID, next string) {
	examined := 0
	for k := range v.accountKeys(account, after) {
		if len(keys) == MaxAccountKeys || examined == maxExaminedKeys {
			return keys, after
		}
		if v.root.deletedBy(k, date) != *k {
			keys = append(keys, RegionalID{k.Region, k.ID})
		}
		examined++
		after = k.Region + "/" + k.ID
	}
	return keys, ""
}

// CountAccountKeys counts the keys of an account in all Regions, by whether they are pending deletion.
func (v *View) CountAccountKeys(account string) (staying, pending int) {
	for k := range v.accountKeys(account, "") {
		if k.State == awstypes.PendingDeletion || k.State == awstypes.PendingReplicaDeletion {
			pending++
		} else {
			staying++
		}
	}
	return staying, pending
}

// accountKeys yields the keys of an account that follow the position REGION/ID, in that order.
func (v *View) accountKeys(account, after string) iter.Seq[*Key] {
	firstRegion, afterID, _ := strings.Cut(after, "/")
	return func(yield func(*Key) bool) {
		v.dependOnAll()
		more := true
		for _, region := range v.KeyRegions() {
			ids, _ := v.root.owned(keysByOwner, account, region)
			if ids == nil || region < firstRegion || !more {
				continue
			}
			if region > firstRegion {
				afterID = ""
			}
			ids.tree.Ascend(afterID, func(id string, _ record) bool {
				more = id == afterID || yield(v.root.get(tableKeys, region, id).(*Key))
				return more
			})
		}
	}
}

// isDeletedManagedKey recognizes what only DeleteAccountKeys can have written.
func isDeletedManagedKey(rec record) bool {
	k, ok := rec.(*Key)
	return ok && k.Manager == awstypes.ManagerAWS && k.State == awstypes.PendingDeletion
}
