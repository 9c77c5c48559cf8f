package fsm

import (
	"errors"
	"strconv"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// CreateKMIPObjects creates one object, or both halves of a key pair, which may share their names. Its
// idempotency record has their IDs.
type CreateKMIPObjects struct {
	Objects []KMIPObject `cbor:"1,keyasint"`
}

func (CreateKMIPObjects) command() (Type, uint8) { return TypeCreateKMIPObjects, 1 }

func (c CreateKMIPObjects) check() error {
	n := len(c.Objects)
	if n != 1 && (n != 2 || c.Objects[0].ID == c.Objects[1].ID || c.Objects[0].Group != c.Objects[1].Group) {
		return errors.New("neither a KMIP object nor a pair")
	}
	for i := range c.Objects {
		o := &c.Objects[i]
		if o.Destroyed() || o.Key.KeyARN == "" || len(o.Key.Blob) == 0 || o.ModIndex != 0 {
			return errors.New("a KMIP object without a value")
		}
		if err := checkKMIPObjectID(o.Group, o.ID); err != nil {
			return err
		}
	}
	return nil
}

func createKMIPObjects(t *txn, c *CreateKMIPObjects) (*awstypes.Error, error) {
	g := c.Objects[0].Group
	if refusal := t.checkAccount(g.Account); refusal != nil {
		return refusal, nil
	}
	if regions := t.state.config().Regions; !regions.Has(g.Region) {
		return conflictError("The Region " + g.Region + " is not served."), nil
	}
	if refusal := t.checkKMIPCount(g.Account, len(c.Objects)); refusal != nil {
		return refusal, nil
	}
	for _, o := range c.Objects {
		if t.state.kmipObject(g, o.ID) != nil {
			t.conflict = true
			return nil, nil
		}
		if refusal := t.checkKMIPNames(nil, &o); refusal != nil {
			return refusal, nil
		}
		o.Created, o.Seq = t.now, t.index
		t.put(tableKMIPObjects, &o)
		t.createdIDs = append(t.createdIDs, o.ID)
	}
	return t.checkStoredBytes(), nil
}

func (t *txn) checkKMIPCount(account string, added int) *awstypes.Error {
	if o, _ := t.state.owned(kmipObjectsInOrder, account); o != nil && o.tree.Len()+added > maxKMIPObjects {
		return limitExceeded("An account can have at most " + strconv.Itoa(maxKMIPObjects) + " KMIP objects.")
	}
	return nil
}

// checkKMIPNames refuses new names that other objects have. old is nil for a new object.
func (t *txn) checkKMIPNames(old, next *KMIPObject) *awstypes.Error {
	for _, a := range next.Metadata.Attributes {
		if a.Lookup == "" || a.Shared || old.hasName(a.Lookup) {
			continue
		}
		for range t.state.kmipObjectsNamed(next.Group, a.Lookup) {
			return &awstypes.Error{Code: awstypes.CodeAlreadyExists, Message: "Another object of the group has the name " + a.Lookup + "."}
		}
	}
	return nil
}

// SetKMIPMetadata replaces an object's metadata. The object as the leader read it is among the
// command's preconditions. Its idempotency record has the ID.
type SetKMIPMetadata struct {
	Group    KMIPGroup    `cbor:"1,keyasint"`
	ID       string       `cbor:"2,keyasint"`
	Metadata KMIPMetadata `cbor:"3,keyasint"`
	// Unmetered exempts a change of state from the byte quotas, so that a full quota never prevents a
	// revocation.
	Unmetered bool `cbor:"4,keyasint,omitempty"`
}

func (SetKMIPMetadata) command() (Type, uint8) { return TypeSetKMIPMetadata, 1 }

func (c SetKMIPMetadata) check() error { return checkKMIPObjectID(c.Group, c.ID) }

func setKMIPMetadata(t *txn, c *SetKMIPMetadata) (*awstypes.Error, error) {
	t.createdIDs = []string{c.ID}
	old := t.state.kmipObject(c.Group, c.ID)
	if old == nil {
		t.setDestroyedMetadata(c)
		return nil, nil
	}
	next := *old
	next.Metadata = c.Metadata
	if refusal := t.checkKMIPNames(old, &next); refusal != nil {
		return refusal, nil
	}
	t.put(tableKMIPObjects, &next)
	if c.Unmetered {
		return nil, nil
	}
	return t.checkStoredBytes(), nil
}

// keptDestroyedKMIPObjects is the number of destroyed objects whose attributes an account keeps.
const keptDestroyedKMIPObjects = 256

// A destroyedKMIPObject has no value and no names, and counts toward no quota.
type destroyedKMIPObject KMIPObject

func (d *destroyedKMIPObject) appendID(dst []byte) []byte { return (*KMIPObject)(d).appendID(dst) }

func destroyedKMIPIndexEntries(rec record) []indexEntry {
	d := rec.(*destroyedKMIPObject)
	key := d.appendID([]byte(indexKey(uint64(d.Metadata.Changed))))
	return []indexEntry{{index: kmipDestroyedByDate, owner: d.Group.Account, key: string(key)}}
}

func (t *txn) setDestroyedMetadata(c *SetKMIPMetadata) {
	old, ok := t.state.get(tableKMIPDestroyed, c.Group.Account, c.Group.Region, c.Group.Name, c.ID).(*destroyedKMIPObject)
	if !ok {
		t.conflict = true
		return
	}
	next := *old
	next.Metadata = c.Metadata
	t.put(tableKMIPDestroyed, &next)
}

// DestroyKMIPObject erases an object's value, and sets its last metadata. It forgets the account's
// oldest destroyed object if there are too many. Its idempotency record has the ID.
type DestroyKMIPObject struct {
	Group    KMIPGroup    `cbor:"1,keyasint"`
	ID       string       `cbor:"2,keyasint"`
	Metadata KMIPMetadata `cbor:"3,keyasint"`
}

func (DestroyKMIPObject) command() (Type, uint8) { return TypeDestroyKMIPObject, 1 }

func (c DestroyKMIPObject) check() error { return checkKMIPObjectID(c.Group, c.ID) }

func destroyKMIPObject(t *txn, c *DestroyKMIPObject) (*awstypes.Error, error) {
	old := t.state.kmipObject(c.Group, c.ID)
	if old == nil {
		t.conflict = true
		return nil, nil
	}
	if o, _ := t.state.owned(kmipDestroyedByDate, c.Group.Account); o != nil && o.tree.Len() >= keptDestroyedKMIPObjects {
		_, oldest, _ := o.tree.Min()
		t.drop(tableKMIPDestroyed, oldest)
	}
	destroyed := destroyedKMIPObject(*old)
	destroyed.Key, destroyed.Ciphertext, destroyed.Metadata = WrappedKey{}, nil, c.Metadata
	t.drop(tableKMIPObjects, old)
	t.put(tableKMIPDestroyed, &destroyed)
	t.eraseValues()
	t.createdIDs = []string{c.ID}
	return nil, nil
}
