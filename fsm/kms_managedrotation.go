package fsm

import (
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// ListManagedKeys returns up to limit AWS managed keys of an account that follow a position, and the
// position from which to continue, which is empty after the last key.
func (v *View) ListManagedKeys(account, after string, limit int) (keys []*Key, next string) {
	found, more := v.page(managedKeys, after, limit, account)
	for _, e := range found {
		region, id, _ := strings.Cut(e.id, "/")
		if k, ok := v.Key(region, id); ok {
			keys = append(keys, k)
		}
		if more {
			next = e.id
		}
	}
	return keys, next
}

// RotateManagedKeys gives AWS managed keys new material at once. Their schedules do not change. Its
// idempotency record has the number of keys and Next.
type RotateManagedKeys struct {
	Account string       `cbor:"1,keyasint"`
	Keys    []RotatedKey `cbor:"2,keyasint,omitempty"`
	// Next is the position of ListManagedKeys from which the caller continues.
	Next string `cbor:"3,keyasint,omitempty"`
}

// A RotatedKey is the new material of the key in a Region.
type RotatedKey struct {
	Region   string   `cbor:"1,keyasint"`
	Material Material `cbor:"2,keyasint"`
}

func (RotateManagedKeys) command() (Type, uint8) { return TypeRotateManagedKeys, 1 }

func (c RotateManagedKeys) check() error {
	for i, k := range c.Keys {
		id := k.Material.KeyID
		if slices.ContainsFunc(c.Keys[:i], func(other RotatedKey) bool { return other.Material.KeyID == id }) {
			return errors.New("two rotations of one key")
		}
		one := RotateKey{Account: c.Account, Region: k.Region, KeyID: id, Type: awstypes.RotationOnDemand, Material: k.Material}
		if err := one.check(); err != nil {
			return err
		}
	}
	return nil
}

func rotateManagedKeys(t *txn, c *RotateManagedKeys) (*awstypes.Error, error) {
	for _, rotated := range c.Keys {
		m := rotated.Material
		k, ok := t.state.get(tableKeys, rotated.Region, m.KeyID).(*Key)
		if !ok || k.Account != c.Account || k.Manager != awstypes.ManagerAWS || t.state.material(k, m.ID) != nil {
			t.conflict = true
			return nil, nil
		}
		m.Seq, m.Rotated, m.RotationType = t.nextSeq(k.ID), t.meta.Time, awstypes.RotationOnDemand
		next := *k
		next.CurrentMaterial = m.ID
		t.put(tableMaterials, &m)
		t.put(tableKeys, &next)
	}
	t.createdIDs = []string{strconv.Itoa(len(c.Keys)), c.Next}
	return nil, nil
}
