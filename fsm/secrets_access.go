package fsm

import (
	"errors"
	"slices"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// SecretAccess holds the days on which a secret's values were last read. Every secret has one. A
// day is its midnight UTC in milliseconds since 1970, or 0 for never.
type SecretAccess struct {
	Versioned
	Account  string          `cbor:"1,keyasint"`
	Region   string          `cbor:"2,keyasint"`
	Name     string          `cbor:"3,keyasint"`
	Day      int64           `cbor:"4,keyasint,omitempty"`
	Versions []VersionAccess `cbor:"5,keyasint,omitempty"`
}

// VersionAccess is the day on which a version was last read.
type VersionAccess struct {
	VersionID string `cbor:"1,keyasint"`
	Day       int64  `cbor:"2,keyasint"`
}

func (a *SecretAccess) appendID(dst []byte) []byte {
	return appendJoined(dst, a.Account, a.Region, a.Name)
}

func secretAccessIndexEntries(rec record) []indexEntry {
	a := rec.(*SecretAccess)
	return []indexEntry{{index: secretsByAccessed, owner: a.Account + "/" + a.Region, key: datedName(a.Day, a.Name)}}
}

// DayOf returns the day on which a version was last read.
func (a *SecretAccess) DayOf(versionID string) int64 {
	for _, v := range slices.Backward(a.Versions) {
		if v.VersionID == versionID {
			return v.Day
		}
	}
	return 0
}

// SecretAccess returns the access dates of a secret of this View. The read set and MaxIndex do not
// change: the dates are replicated some time after the calls, so no decision may depend on them.
func (v *View) SecretAccess(s *Secret) *SecretAccess {
	if a := v.root.secretAccess(s); a != nil {
		return a
	}
	return &SecretAccess{}
}

func (r *root) secretAccess(s *Secret) *SecretAccess {
	a, _ := r.get(tableSecretAccess, s.Account, s.Region, s.Name).(*SecretAccess)
	return a
}

// SecretRead says that a version of a secret was read on a day.
type SecretRead struct {
	Secret    SecretRef `cbor:"1,keyasint"`
	VersionID string    `cbor:"2,keyasint"`
	Day       int64     `cbor:"3,keyasint"`
}

// MaxSecretReads limits the entries of one RecordSecretReads, so that they fit into a command even
// at their maximum length.
const MaxSecretReads = 256

// RecordSecretReads advances access dates. It ignores secrets and versions that no longer exist.
type RecordSecretReads struct {
	Entries []SecretRead `cbor:"1,keyasint"`
}

func (RecordSecretReads) command() (Type, uint8) { return TypeRecordSecretReads, 1 }

func (c RecordSecretReads) check() error {
	invalid := func(r SecretRead) bool { return r.Secret.check() != nil || r.Day < 0 || r.Day%day != 0 }
	if len(c.Entries) == 0 || len(c.Entries) > MaxSecretReads || slices.ContainsFunc(c.Entries, invalid) {
		return errors.New("no reads, too many, or an invalid one")
	}
	return nil
}

// ChangesState reports whether recording the read would change the state.
func (r *SecretRead) ChangesState(v *View) bool { return v.root.isNews(r) }

func (r *root) isNews(read *SecretRead) bool {
	s := r.secret(read.Secret)
	if s == nil || !r.hasVersion(s, read.VersionID) {
		return false
	}
	a := r.secretAccess(s)
	return a != nil && a.DayOf(read.VersionID) < read.Day
}

func (r *root) hasVersion(s *Secret, id string) bool {
	return r.get(tableSecretVersions, s.Account, s.Region, s.Name, versionSeparator, id) != nil
}

func recordSecretReads(t *txn, c *RecordSecretReads) (*awstypes.Error, error) {
	var changed []*SecretAccess
	for _, read := range c.Entries {
		if !t.state.isNews(&read) {
			continue
		}
		s := t.state.secret(read.Secret)
		i := slices.IndexFunc(changed, func(a *SecretAccess) bool {
			return a.Name == s.Name && a.Region == s.Region && a.Account == s.Account
		})
		if i < 0 {
			i, changed = len(changed), append(changed, t.mutableAccess(s))
		}
		a := changed[i]
		last := VersionAccess{VersionID: read.VersionID, Day: max(read.Day, a.DayOf(read.VersionID))}
		a.Versions = slices.DeleteFunc(a.Versions, func(v VersionAccess) bool { return v.VersionID == last.VersionID })
		a.Day, a.Versions = max(a.Day, last.Day), append(a.Versions, last)
	}
	for _, a := range changed {
		t.put(tableSecretAccess, a)
	}
	return nil, nil
}

// mutableAccess returns a copy of a secret's access dates, without those of deleted versions.
func (t *txn) mutableAccess(s *Secret) *SecretAccess {
	a := *t.state.secretAccess(s)
	deleted := func(v VersionAccess) bool { return !t.state.hasVersion(s, v.VersionID) }
	a.Versions = slices.DeleteFunc(slices.Clone(a.Versions), deleted)
	return &a
}
