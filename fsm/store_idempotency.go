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
}

func (o *IdempotencyRecord) appendID(dst []byte) []byte { return append(dst, o.Key[:]...) }

func onceIndexEntries(rec record) []indexEntry {
	return []indexEntry{{index: onceByIndex, key: indexKey(rec.(*IdempotencyRecord).Index)}}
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
	if !ok || now-o.Time > onceRetention {
		return nil, false
	}
	return o, true
}

// recordOnce adds the idempotency record of an applied command. It replaces an expired record of
// the same request.
func (s *state) recordOnce(key ReqKey, t *txn) {
	s.put(tableOnce, t.index, &IdempotencyRecord{Key: key, Index: t.index, Time: t.time, RequestID: t.meta.RequestID, IDs: t.createdIDs})
}

// expireOnce removes the oldest idempotency records: those in excess of onceMax, and expired ones.
func (s *state) expireOnce(index uint64) {
	for swept := 0; swept < onceSweep; swept++ {
		o := s.oldestIdempotencyRecord()
		if o == nil || s.tables[tableOnce].size() <= onceMax && s.time-o.Time <= onceRetention {
			return
		}
		s.drop(tableOnce, index, o)
	}
}

func (s *state) oldestIdempotencyRecord() *IdempotencyRecord {
	o, _ := s.owned(onceByIndex, "")
	if o == nil {
		return nil
	}
	_, rec, _ := o.tree.Min()
	once, _ := rec.(*IdempotencyRecord)
	return once
}
