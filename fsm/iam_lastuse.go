package fsm

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// CredentialUse is the last known request that was signed with an access key, or in any session of
// a role (AWS IAM: GetAccessKeyLastUsed, RoleLastUsed). It also holds the last request to each
// other service. A credential that was never used has no record.
type CredentialUse struct {
	Versioned
	ID      string `cbor:"1,keyasint"` // AKIA… of an access key, AROA… of a role
	Service string `cbor:"2,keyasint"` // the service's namespace: "kms"
	Region  string `cbor:"3,keyasint"`
	// Time is when the request came, in milliseconds since 1970, by the clock of the
	// node that served it.
	Time int64 `cbor:"4,keyasint"`
	// Others are the last requests to the other services, sorted by service name. They are recorded
	// from cluster version VersionServiceUses on.
	Others []ServiceUse `cbor:"5,keyasint,omitempty"`
}

// ServiceUse is a credential's last request to one service.
type ServiceUse struct {
	_               struct{} `cbor:",toarray"`
	Service, Region string
	Time            int64 // as in CredentialUse
}

// To returns the last known use of one service, or nil for none. u may be nil.
func (u *CredentialUse) To(service string) *CredentialUse {
	if u == nil || u.Service == service {
		return u
	}
	for _, o := range u.Others {
		if o.Service == service {
			return &CredentialUse{ID: u.ID, Service: o.Service, Region: o.Region, Time: o.Time}
		}
	}
	return nil
}

// with returns a record that also includes the given use. It returns u if u already has a later use
// of the same service. u may be nil.
func (u *CredentialUse) with(use *CredentialUse) *CredentialUse {
	if known := u.To(use.Service); known != nil && !use.After(known) {
		return u
	}
	next := &CredentialUse{ID: use.ID, Service: use.Service, Region: use.Region, Time: use.Time}
	if u == nil {
		return next
	}
	for _, o := range append([]ServiceUse{{Service: u.Service, Region: u.Region, Time: u.Time}}, u.Others...) {
		switch other := (&CredentialUse{Service: o.Service, Region: o.Region, Time: o.Time}); {
		case o.Service == use.Service:
		case other.After(next):
			next.Others = append(next.Others, ServiceUse{Service: next.Service, Region: next.Region, Time: next.Time})
			next.Service, next.Region, next.Time = o.Service, o.Region, o.Time
		default:
			next.Others = append(next.Others, o)
		}
	}
	slices.SortFunc(next.Others, func(a, b ServiceUse) int { return strings.Compare(a.Service, b.Service) })
	return next
}

func (u *CredentialUse) appendID(dst []byte) []byte { return append(dst, u.ID...) }

// After reports whether the use is later than another use of the same credential. Service and
// Region break ties within a millisecond, so that all nodes keep the same use.
func (u *CredentialUse) After(other *CredentialUse) bool {
	if u.Time != other.Time {
		return u.Time > other.Time
	}
	if u.Service != other.Service {
		return u.Service > other.Service
	}
	return u.Region > other.Region
}

const (
	maxCredentialID = 128 // bytes (AWS IAM: accessKeyIdType)
	maxServiceName  = 64  // bytes
)

// Check refuses an invalid use.
func (u *CredentialUse) Check() error {
	switch {
	case u.ID == "" || len(u.ID) > maxCredentialID:
		return errors.New("a use of no credential")
	case u.Service == "" || len(u.Service) > maxServiceName:
		return errors.New("a use with no service")
	case !awstypes.ValidRegion(u.Region):
		return errors.New("a use in no Region")
	case u.Time < 0 || u.ModIndex != 0 || len(u.Others) > 0:
		return errors.New("a use that has a negative time, an index or others beside it")
	}
	return nil
}

// Compare orders uses by their credentials.
func (u *CredentialUse) Compare(other *CredentialUse) int { return strings.Compare(u.ID, other.ID) }

// CompareByService orders uses by their credentials, and those of one credential by their services.
func (u *CredentialUse) CompareByService(other *CredentialUse) int {
	return cmp.Or(u.Compare(other), strings.Compare(u.Service, other.Service))
}

// RecordCredentials is like RecordUsage, but for access keys and roles. It has at most MaxUsages
// entries, one per credential, sorted by CredentialUse.Compare.
type RecordCredentials struct {
	Entries []CredentialUse `cbor:"1,keyasint"`
}

func (RecordCredentials) command() (Type, uint8) { return TypeRecordCredentials, 1 }

func (c RecordCredentials) check() error { return checkUses(c.Entries, (*CredentialUse).Compare) }

func recordCredentials(t *txn, c *RecordCredentials) (*awstypes.Error, error) {
	for i := range c.Entries {
		u := c.Entries[i] // a copy: the state must not keep the whole command alive
		if known, exists := t.state.credentialUse(u.ID); exists && (known == nil || u.After(known)) {
			t.put(tableCredentialUses, &u)
		}
	}
	return nil, nil
}

// RecordServiceUses is like RecordCredentials, but records the last use of each service. It has at
// most MaxUsages entries, one per credential and service, sorted by CredentialUse.CompareByService.
type RecordServiceUses struct {
	Entries []CredentialUse `cbor:"1,keyasint"`
}

func (RecordServiceUses) command() (Type, uint8) { return TypeRecordCredentials, 2 }

func (c RecordServiceUses) check() error {
	return checkUses(c.Entries, (*CredentialUse).CompareByService)
}

func recordServiceUses(t *txn, c *RecordServiceUses) (*awstypes.Error, error) {
	for rest := c.Entries; len(rest) > 0; {
		known, exists := t.state.credentialUse(rest[0].ID)
		next, id := known, rest[0].ID
		for len(rest) > 0 && rest[0].ID == id {
			next = next.with(&rest[0])
			rest = rest[1:]
		}
		if exists && next != known {
			t.put(tableCredentialUses, next)
		}
	}
	return nil, nil
}

// dropCredentialUse removes the last use of a deleted credential.
func (t *txn) dropCredentialUse(id string) {
	if u := t.state.get(tableCredentialUses, id); u != nil {
		t.drop(tableCredentialUses, u)
	}
}

// credentialUse returns a credential's last use, nil for none, and whether there is
// such an access key or role.
func (r *root) credentialUse(id string) (u *CredentialUse, exists bool) {
	if r.get(tableAccessKeys, id) == nil {
		if i, ok := r.get(tableIdentities, id).(*Identity); !ok || i.Kind != KindRole {
			return nil, false
		}
	}
	u, _ = r.get(tableCredentialUses, id).(*CredentialUse)
	return u, true
}

// CredentialUse is like Usage, but for an access key or a role.
func (v *View) CredentialUse(id string) (u *CredentialUse, exists bool) {
	return v.root.credentialUse(id)
}
