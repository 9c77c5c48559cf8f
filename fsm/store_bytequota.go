package fsm

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// Every node keeps the whole state in memory, and writes it to every snapshot and backup. The byte
// quotas therefore bound what accounts can store as values: secrets, parameters and KMIP objects, and keys'
// long descriptions and many aliases.
const (
	DefaultBytesPerAccount = 128 << 20
	DefaultBytesPerCluster = 512 << 20
	// MaxStoredBytes is the highest value of both settings.
	MaxStoredBytes = 1 << 40
)

// recordOverhead is added to each record's own bytes, for its fixed fields and its entries in the
// table and the indexes. Changing it would make nodes of different releases decide differently.
const recordOverhead = 384

// A meteredRecord counts toward the byte quotas.
type meteredRecord interface {
	// storedBytes returns the owner, and the total length of the record's variable fields. It must
	// depend only on the record.
	storedBytes() (account string, n int)
}

// meteredBytes returns what a record adds to its owner's usage, which is 0 for nil and for most types.
func meteredBytes(rec record) (account string, n int64) {
	metered, ok := rec.(meteredRecord)
	if !ok {
		return descriptionBytes(rec)
	}
	account, size := metered.storedBytes()
	return account, int64(size) + recordOverhead
}

// byteUsage is the sum over the metered records. Like the ordered indexes, it is derived from the
// tables and not written to snapshots.
type byteUsage struct {
	total    byteSum
	accounts *table // of accountBytes; accounts that store nothing have no entry
}

// A byteSum keeps the bytes of keys apart, because they count only from VersionMeteredKeys on.
type byteSum struct{ values, keys int64 }

func (s byteSum) plus(t byteSum) byteSum { return byteSum{s.values + t.values, s.keys + t.keys} }

// counted returns the part of a sum that counts toward the quotas.
func (r *root) counted(sum byteSum) int64 {
	if sum.keys > 0 && r.metersKeys() {
		return sum.values + sum.keys
	}
	return sum.values
}

type accountBytes struct {
	Versioned
	account string
	sum     byteSum
}

func (a *accountBytes) appendID(dst []byte) []byte { return append(dst, a.account...) }

// bytesOf returns an account's usage.
func (r *root) bytesOf(account string) byteSum {
	var buf idBuffer
	if rec, _, ok := r.find(r.stored.accounts, r.seeded(buf[:0], account)); ok {
		return rec.(*accountBytes).sum
	}
	return byteSum{}
}

// meter adds a record to the usage if sign is 1, and subtracts it if sign is -1.
func (s *state) meter(rec record, sign int64, index uint64) {
	account, n := meteredBytes(rec)
	if _, isValue := rec.(meteredRecord); isValue {
		s.addUsage(account, byteSum{values: sign * n}, index)
	} else {
		s.addUsage(account, byteSum{keys: sign * n}, index)
	}
}

func (s *state) addUsage(account string, growth byteSum, index uint64) {
	if growth == (byteSum{}) {
		return
	}
	s.stored.total = s.stored.total.plus(growth)
	sum := s.bytesOf(account).plus(growth)
	var buf idBuffer
	at := slotOf(s.seeded(buf[:0], account))
	if sum == (byteSum{}) {
		s.stored.accounts, _ = s.stored.accounts.drop(s.epoch, index, at, []byte(account))
		return
	}
	s.stored.accounts, _ = s.stored.accounts.put(s.epoch, index, at, []byte(account), &accountBytes{account: account, sum: sum})
}

// checkStoredBytes refuses a command whose changes so far would raise the usage of an account or of
// the cluster above its quota. A command that does not raise the usage always passes.
func (t *txn) checkStoredBytes() *awstypes.Error { return t.checkGrowth(t.byteGrowth()) }

func (t *txn) checkGrowth(accounts []accountGrowth) *awstypes.Error {
	config := t.state.config()
	var total int64
	for _, growth := range accounts {
		if growth.n > 0 && t.state.counted(t.state.bytesOf(growth.account))+growth.n > t.byteLimit(config.BytesPerAccount) {
			return &awstypes.Error{Code: awstypes.CodeLimitExceeded, Message: "The account's secrets and parameters would exceed its quota of " +
				strconv.FormatUint(config.BytesPerAccount, 10) + " bytes."}
		}
		total += growth.n
	}
	if total > 0 && !t.ignoresClusterQuota && t.state.counted(t.state.stored.total)+total > t.byteLimit(config.BytesPerCluster) {
		return &awstypes.Error{Code: awstypes.CodeLimitExceeded, Message: "The cluster has no room for more secrets and parameters."}
	}
	return nil
}

type accountGrowth struct {
	account string
	n       int64
}

// byteGrowth returns how the changes so far affect the usage of each account that they concern.
func (t *txn) byteGrowth() (growth []accountGrowth) {
	for _, c := range t.lastChanges() {
		account, n := meteredBytes(c.rec)
		if n == 0 {
			continue
		}
		if c.drop {
			n = 0
		}
		_, before := meteredBytes(t.state.get(c.table, c.id)) // a record never changes its owner
		i := slices.IndexFunc(growth, func(g accountGrowth) bool { return g.account == account })
		if i < 0 {
			i, growth = len(growth), append(growth, accountGrowth{account: account})
		}
		growth[i].n += n - before
	}
	return growth
}

// An identifiedChange is a change with the ID of its record.
type identifiedChange struct {
	change
	id string
}

// lastChanges returns the last change so far to each record.
func (t *txn) lastChanges() (changes []identifiedChange) {
	for _, c := range slices.Backward(t.changes) {
		changes = append(changes, identifiedChange{c, string(c.rec.appendID(nil))})
	}
	byRecord := func(a, b identifiedChange) int { return cmp.Or(cmp.Compare(a.table, b.table), cmp.Compare(a.id, b.id)) }
	slices.SortStableFunc(changes, byRecord)
	return slices.CompactFunc(changes, func(a, b identifiedChange) bool { return byRecord(a, b) == 0 })
}

// StoredBytes returns what counts toward the cluster's byte quota. Neither it nor LargestAccount changes
// the read set or MaxIndex, so no decision may depend on them.
func (v *View) StoredBytes() int64 { return v.root.counted(v.root.stored.total) }

// LargestAccount returns the account with the most that counts toward its byte quota, and that amount.
// It returns "" if no account stores anything.
func (v *View) LargestAccount() (account string, bytes int64) {
	v.root.stored.accounts.each(func(rec record) bool {
		usage := rec.(*accountBytes)
		if n := v.root.counted(usage.sum); n > bytes {
			account, bytes = usage.account, n
		}
		return true
	})
	return account, bytes
}
