package fsm

import (
	"errors"
	"slices"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// VersionRetirements is the first cluster version in which a key's earlier material can be retired.
const VersionRetirements uint32 = 14

// maxRetirements limits the retirements of an account. No other quota does, because they outlive their keys.
const maxRetirements = 500_000

// A Retirement says that a material no longer decrypts the ciphertexts that callers send. Its ID has no Region,
// so it covers all related keys. It outlives its key, so that a restored key does not accept the material again.
type Retirement struct {
	Versioned
	Account string `cbor:"1,keyasint"`
	// Region was the primary key's at the time. It only serves to name the key.
	Region     string `cbor:"2,keyasint"`
	KeyID      string `cbor:"3,keyasint"`
	MaterialID string `cbor:"4,keyasint"` // 64 hexadecimal digits
	Created    int64  `cbor:"5,keyasint"` // milliseconds since 1970
}

// KeyARN returns the ARN of the key for which the material was retired.
func (r *Retirement) KeyARN() string { return awstypes.KeyARN(r.Region, r.Account, r.KeyID) }

func (r *Retirement) appendID(dst []byte) []byte { return appendJoined(dst, r.KeyID, r.MaterialID) }

func retirementIndexEntries(rec record) []indexEntry {
	r := rec.(*Retirement)
	return []indexEntry{{index: retirementsByOwner, owner: r.Account, key: r.KeyID + r.MaterialID}}
}

func isRetirement(rec record) bool {
	_, ok := rec.(*Retirement)
	return ok
}

// Retirement returns the retirement of a key's material.
func (v *View) Retirement(keyID, materialID string) (*Retirement, bool) {
	if v.ClusterVersion() < VersionRetirements { // older members could not check a precondition on this table
		return nil, false
	}
	r, ok := v.get(tableRetirements, keyID, materialID).(*Retirement)
	return r, ok
}

// SetRetirement retires earlier materials of a key, or undoes that. It changes all of them or none, and
// skips those that are already in that state.
type SetRetirement struct {
	Account     string   `cbor:"1,keyasint"`
	Region      string   `cbor:"2,keyasint"`
	KeyID       string   `cbor:"3,keyasint"`
	MaterialIDs []string `cbor:"4,keyasint"` // sorted, without duplicates
	Retired     bool     `cbor:"5,keyasint"`
}

func (SetRetirement) command() (Type, uint8) { return TypeSetRetirement, 1 }

func (c SetRetirement) check() error {
	for i, id := range c.MaterialIDs {
		if len(id) != 64 || (i > 0 && id <= c.MaterialIDs[i-1]) {
			return errors.New("not a sorted set of materials")
		}
	}
	return checkKeyRef(c.Account, c.Region, c.KeyID)
}

func setRetirement(t *txn, c *SetRetirement) (*awstypes.Error, error) {
	k, refusal := t.keyNotPendingDeletion(c.Account, c.Region, c.KeyID)
	if refusal != nil {
		return refusal, nil
	}
	for _, id := range c.MaterialIDs {
		m, found := t.state.material(k, id).(*Material)
		existing := t.state.get(tableRetirements, k.ID, id)
		switch {
		case !found || m.ID != id:
			return &awstypes.Error{Code: awstypes.CodeNotFound, Message: k.ARN() + " has no key material " + id + "."}, nil
		case c.Retired && (id == k.CurrentMaterial || m.Pending):
			return conflictError("The key material " + id + " of " + k.ARN() + " is current or pending. Only earlier material can be retired."), nil
		case c.Retired && existing == nil:
			t.put(tableRetirements, &Retirement{Account: k.Account, Region: k.Region, KeyID: k.ID, MaterialID: id, Created: t.now})
		case !c.Retired && existing != nil:
			t.drop(tableRetirements, existing)
		}
	}
	all, _ := t.state.owned(retirementsByOwner, k.Account)
	if c.Retired && all != nil && all.tree.Len()+len(t.changes) > maxRetirements {
		return limitExceeded("The account has too many retired key materials, including those of deleted keys. Replace the key instead."), nil
	}
	return nil, nil
}

// A KeptRetirement is a Retirement in a BackupKey.
type KeptRetirement struct {
	MaterialID string `cbor:"1,keyasint"`
	Created    int64  `cbor:"2,keyasint"`
}

// restoreRetirements retires the restored materials that their backup has retired.
func (t *txn) restoreRetirements(k *Key, materials []Material, kept []KeptRetirement) {
	for _, m := range materials {
		i := slices.IndexFunc(kept, func(r KeptRetirement) bool { return r.MaterialID == m.ID })
		if i >= 0 && t.state.get(tableRetirements, k.ID, m.ID) == nil {
			t.put(tableRetirements, &Retirement{Account: k.Account, Region: k.Region, KeyID: k.ID, MaterialID: m.ID, Created: kept[i].Created})
		}
	}
}

// keepRetirements keeps the retirements of a key that the backup lacks in every Region.
func (p *restorePlan) keepRetirements(k *Key, materials []*Material) {
	for _, m := range materials {
		if r := p.liveOnly(tableRetirements, k.ID, m.ID); r != nil {
			p.write(tableRetirements, r)
		}
	}
}
