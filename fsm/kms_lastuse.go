package fsm

import (
	"errors"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// Usage is the last known successful cryptographic use of a key (AWS: GetKeyLastUsage). A
// key that was never used has none.
type Usage struct {
	Versioned
	Region    string `cbor:"1,keyasint"`
	KeyID     string `cbor:"2,keyasint"`
	Operation string `cbor:"3,keyasint"` // the API's name
	// Time is when the use was decided, in milliseconds since 1970, by the clock of
	// the node that served it.
	Time int64 `cbor:"4,keyasint"`
	// EventID names the audit record of the use, RequestID the client's request.
	EventID   string `cbor:"5,keyasint"`
	RequestID string `cbor:"6,keyasint"`
}

func (u *Usage) appendID(dst []byte) []byte { return appendJoined(dst, u.Region, u.KeyID) }

// After reports whether the use is later than another one of the same key. The event ID decides
// between uses in the same millisecond, so that all nodes keep the same use, whatever the order in
// which they get them.
func (u *Usage) After(other *Usage) bool {
	return u.Time > other.Time || u.Time == other.Time && u.EventID > other.EventID
}

const (
	// MaxUsages limits the entries of one RecordUsage or RecordCredentials, so that they fit into a
	// command even at their maximum length.
	MaxUsages = 512

	maxOperation = 64 // bytes
	maxEventID   = 64 // bytes
)

// Check refuses an invalid use.
func (u *Usage) Check() error {
	switch {
	case !awstypes.ValidRegion(u.Region) || !awstypes.ValidKeyID(u.KeyID):
		return errors.New("a use of no key")
	case u.Operation == "" || len(u.Operation) > maxOperation:
		return errors.New("a use by no operation")
	case len(u.EventID) > maxEventID || len(u.RequestID) > maxRequestID:
		return errors.New("a use whose event or request has too long a name")
	case u.Time < 0 || u.ModIndex != 0:
		return errors.New("a use that has a negative time or an index")
	}
	return nil
}

// Compare orders uses by their keys.
func (u *Usage) Compare(other *Usage) int {
	if c := strings.Compare(u.Region, other.Region); c != 0 {
		return c
	}
	return strings.Compare(u.KeyID, other.KeyID)
}

// RecordUsage has the last uses of some keys, which the nodes have gathered. There are at
// most MaxUsages, in the order of Usage.Compare, and one for each key. Apply keeps the
// later use of each key. It ignores keys that do not exist, because they were deleted
// meanwhile.
type RecordUsage struct {
	Entries []Usage `cbor:"1,keyasint"`
}

func (RecordUsage) command() (Type, uint8) { return TypeRecordUsage, 1 }

func (c RecordUsage) check() error { return checkUses(c.Entries, (*Usage).Compare) }

// checkUses refuses a list that is empty, too long or unsorted, or that has a malformed use.
func checkUses[U any, P interface {
	*U
	Check() error
}](uses []U, compare func(P, P) int) error {
	if len(uses) == 0 || len(uses) > MaxUsages {
		return errors.New("no uses, or too many of them")
	}
	for i := range uses {
		if err := P(&uses[i]).Check(); err != nil {
			return err
		}
		if i > 0 && compare(&uses[i-1], &uses[i]) >= 0 {
			return errors.New("uses out of order")
		}
	}
	return nil
}

func recordUsage(t *txn, c *RecordUsage) (*awstypes.Error, error) {
	for i := range c.Entries {
		u := c.Entries[i] // a copy: the state must not keep the whole command alive
		if known, exists := t.state.usage(u.Region, u.KeyID); exists && (known == nil || u.After(known)) {
			t.put(tableUsage, &u)
		}
	}
	return nil, nil
}

// dropUsage removes the last use of a deleted key.
func (t *txn) dropUsage(region, keyID string) {
	if u := t.state.get(tableUsage, region, keyID); u != nil {
		t.drop(tableUsage, u)
	}
}

// usage returns a key's last use, nil for none, and whether there is such a key.
func (r *root) usage(region, keyID string) (u *Usage, exists bool) {
	if r.getStored(tableKeys, region, keyID) == nil {
		return nil, false
	}
	u, _ = r.get(tableUsage, region, keyID).(*Usage)
	return u, true
}

// Usage returns a key's last use in the replicated state, nil for none, and whether the key
// exists. Read set and MaxIndex do not change: the use is replicated some time after the
// call, so that no decision may depend on it.
func (v *View) Usage(region, keyID string) (u *Usage, exists bool) {
	return v.root.usage(region, keyID)
}

// UsedAfter reports whether the state has a use of a key after a time. Like Usage, it changes neither
// the read set nor MaxIndex. It does not allocate.
func (v *View) UsedAfter(region, keyID string, time int64) bool {
	switch u := v.root.getStored(tableUsage, region, keyID).(type) {
	case *packedUsage:
		return u.time > time
	case *Usage:
		return u.Time > time
	}
	return false
}
