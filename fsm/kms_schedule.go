package fsm

import (
	"encoding/binary"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// dueIndexEntries returns the key's entries in the indexes of the leader's scheduled tasks. They
// depend on the key's dates and state.
func (k *Key) dueIndexEntries() []indexEntry {
	var out []indexEntry
	if k.State == awstypes.PendingDeletion {
		out = append(out, indexEntry{index: deletionsByDate, key: k.dueKey(k.DeletionDate)})
	}
	if at, kind, ok := k.DueRotation(); ok {
		if kind == awstypes.RotationOnDemand {
			at = 0 // due immediately
		}
		out = append(out, indexEntry{index: rotationsByDate, key: k.dueKey(at)})
	}
	if at, ok := k.DueExpiry(); ok {
		out = append(out, indexEntry{index: expiriesByDate, key: k.dueKey(at)})
	}
	return out
}

// DueRotation returns when the key's next rotation is due, in milliseconds since 1970, and its
// type. An on-demand rotation takes precedence: its date is that of the request, and it is due
// immediately. ok is false if no rotation is scheduled or the key is not enabled.
func (k *Key) DueRotation() (at int64, kind awstypes.RotationType, ok bool) {
	switch {
	case k.State != awstypes.Enabled:
		return 0, "", false
	case k.OnDemandStart != 0:
		return k.OnDemandStart, awstypes.RotationOnDemand, true
	case k.RotationPeriod != 0:
		return k.NextRotation, awstypes.RotationAutomatic, true
	}
	return 0, "", false
}

// dueKey returns an index key that sorts by date. Dates are never negative.
func (k *Key) dueKey(date int64) string {
	return indexKey(uint64(date)) + k.Region + "/" + k.ID
}

// dueDate is the date in a dueKey.
func dueDate(key string) int64 {
	return int64(binary.BigEndian.Uint64([]byte(key[:8])))
}
