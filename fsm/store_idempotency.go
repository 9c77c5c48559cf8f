package fsm

import "encoding/binary"

const (
	// onceRetention is how long an idempotency record is kept, in milliseconds of the machine's
	// time. No client retries for that long.
	onceRetention = 15 * 60 * 1000
	// onceMax limits the number of idempotency records.
	onceMax = 200_000
	// onceSweep limits how many expired entries one command removes, so that the first command
	// after a quiet time is not slow. Expired entries that still exist are ignored.
	onceSweep = 64
)

// IdempotencyRecord is the idempotency record of an applied command. It prevents a retried request from being
// applied twice. It takes at most 256 bytes and holds neither a response nor a secret.
type IdempotencyRecord struct {
	Versioned
	Key ReqKey `cbor:"1,keyasint"`
	// Index is the log index of the application.
	Index uint64 `cbor:"2,keyasint"`
	// Time is the machine's time of the application, in milliseconds since 1970.
	Time int64 `cbor:"3,keyasint"`
	// RequestID is the request that was applied.
	RequestID string `cbor:"4,keyasint,omitempty"`
	// IDs are the identifiers that the command created, such as the new key's.
	IDs []string `cbor:"5,keyasint,omitempty"`
	// Attempt is set for a setter whose key begins with the call's hash. Attempts with a lower number are late.
	Attempt uint32 `cbor:"6,keyasint,omitempty"`
	// Answered is set if the request has changed nothing, and got the response of an earlier attempt.
	Answered bool `cbor:"7,keyasint,omitempty"`
}

func (o *IdempotencyRecord) hasExpired(now int64) bool { return now-o.Time > onceRetention }

func (o *IdempotencyRecord) appendID(dst []byte) []byte { return append(dst, o.Key[:]...) }

func onceIndexEntries(rec record) []indexEntry {
	o := rec.(*IdempotencyRecord)
	key := indexKey(o.Index)
	if o.Attempt == 0 {
		return []indexEntry{{index: onceByIndex, key: key}}
	}
	return []indexEntry{{index: onceByIndex, key: key}, {index: onceByCall, owner: string(o.Key[:CallHashSize]), key: key}}
}

// indexKey encodes a number so that keys sort by number.
func indexKey(n uint64) string {
	return string(binary.BigEndian.AppendUint64(nil, n))
}

// idempotencyRecord returns the idempotency record of a request that was applied at most onceRetention ago.
func (r *root) idempotencyRecord(key ReqKey, now int64) (*IdempotencyRecord, bool) {
	if key == (ReqKey{}) {
		return nil, false
	}
	o, ok := r.get(tableOnce, string(key[:])).(*IdempotencyRecord)
	if !ok || o.hasExpired(now) {
		return nil, false
	}
	return o, true
}

// recordOnce adds the idempotency record of an applied command. It replaces an expired record of
// the same request.
func (s *state) recordOnce(key ReqKey, t *txn) {
	s.put(tableOnce, t.index, &IdempotencyRecord{
		Key: key, Index: t.index, Time: t.time, RequestID: t.meta.RequestID, IDs: t.createdIDs,
		Attempt: t.attemptNumber(key), Answered: t.meta.Attempt != nil && t.meta.Attempt.Answered,
	})
}

// expireOnce removes the oldest idempotency records: those in excess of onceMax, and expired ones.
func (s *state) expireOnce(index uint64) {
	for range onceSweep {
		oldest := s.idempotencyRecordAfter(0)
		if oldest == nil || (s.tables[tableOnce].size() <= onceMax && !s.isNeedless(oldest)) {
			return
		}
		s.drop(tableOnce, index, oldest)
	}
}

// isNeedless reports whether the oldest record has expired. From VersionAttempts on, the newest expired record
// stays, because it shows hasForgottenSince up to where records have been removed.
func (s *state) isNeedless(oldest *IdempotencyRecord) bool {
	if !oldest.hasExpired(s.time) {
		return false
	}
	if c, ok := s.get(tableMeta, "cluster").(*Cluster); !ok || c.ClusterVersion < VersionAttempts {
		return true
	}
	next := s.idempotencyRecordAfter(oldest.Index)
	return next != nil && next.hasExpired(s.time)
}

// idempotencyRecordAfter returns the first record after a log index, even if it has expired, or nil.
func (r *root) idempotencyRecordAfter(index uint64) (first *IdempotencyRecord) {
	if all, _ := r.owned(onceByIndex, ""); all != nil {
		all.tree.Ascend(indexKey(index+1), func(_ string, rec record) bool {
			first = rec.(*IdempotencyRecord)
			return false
		})
	}
	return first
}

// HasExpiredIdempotencyRecords reports whether at least n records have expired by the machine's time. Every
// command removes some of them. The read set and MaxIndex do not change.
func (v *View) HasExpiredIdempotencyRecords(n int) bool {
	if all, _ := v.root.owned(onceByIndex, ""); all != nil {
		all.tree.Scan(func(_ string, rec record) bool {
			if !rec.(*IdempotencyRecord).hasExpired(v.root.time) {
				return false
			}
			n--
			return n > 0
		})
	}
	return n <= 0
}
