package fsm

import (
	"errors"
	"slices"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// The material of a key with origin EXTERNAL can be deleted, expire and be reimported (AWS:
// "Importing key material"). Its record then remains without the secret, so that its ID can
// identify the same bytes on reimport. A material that is pending rotation is not yet associated
// with the key, so deleting it also deletes its record.

// Present reports whether the state has the material's secret.
func (m *Material) Present() bool { return len(m.Sealed) != 0 }

// ImportExpired reports whether a key of origin EXTERNAL lacks a material at a time, in
// milliseconds since 1970, because it was deleted or has expired. The key's state may not
// show that yet, because the leader deletes expired material a little later.
func (k *Key) ImportExpired(now int64) bool {
	return k.Incomplete || k.ValidTo != 0 && k.ValidTo <= now
}

// DueExpiry returns the earliest expiration time of the key's materials, in milliseconds since
// 1970. ok is false if none expires.
func (k *Key) DueExpiry() (at int64, ok bool) { return k.NextExpiry, k.NextExpiry != 0 }

// ImportKeyMaterial imports material into a key with origin EXTERNAL: its first material, a new one
// that is then pending rotation (New), or one that it had before. The leader has compared the
// material's ID with the key's, and Apply does so again.
type ImportKeyMaterial struct {
	Account string `cbor:"1,keyasint"`
	Region  string `cbor:"2,keyasint"`
	KeyID   string `cbor:"3,keyasint"`
	// Material has ValidTo, but no Description. If Description is nil, the old one is kept.
	Material    Material `cbor:"4,keyasint"`
	Description *string  `cbor:"5,keyasint,omitempty"`
	New         bool     `cbor:"6,keyasint,omitempty"`
	// Enable also enables the key if it is disabled. It needs the cluster version VersionEnablingImports.
	Enable bool `cbor:"7,keyasint,omitempty"`
}

func (c ImportKeyMaterial) command() (Type, uint8) {
	if c.Enable {
		return TypeImportKeyMaterial, 2
	}
	return TypeImportKeyMaterial, 1
}

func (c ImportKeyMaterial) check() error {
	m := &c.Material
	switch {
	case m.KeyID != c.KeyID || len(m.ID) != 64 || len(m.Sealed) == 0 || m.ModIndex != 0:
		return errors.New("an import without a material of the key")
	case m.Seq != 0 || m.Rotated != 0 || m.RotationType != "" || m.Pending || m.Description != "" || m.Region != "" || m.ValidTo < 0:
		return errors.New("an import that says what apply decides")
	}
	return checkKeyRef(c.Account, c.Region, c.KeyID)
}

func importKeyMaterial(t *txn, c *ImportKeyMaterial) (*awstypes.Error, error) {
	k, refusal := t.importingKey(c.Account, c.Region, c.KeyID)
	if refusal == nil {
		refusal = refuseState(k, awstypes.PendingDeletion, awstypes.PendingReplicaDeletion, awstypes.Creating)
	}
	if refusal != nil {
		return refusal, nil
	}
	if (len(c.Material.Public) != 0) != k.Spec.Asymmetric() {
		return &awstypes.Error{Code: awstypes.CodeIncorrectKeyMaterial}, nil
	}
	changed := *k
	if c.Enable && k.State == awstypes.Disabled {
		changed.State = awstypes.Enabled
	}
	m, refusal := c.resolveMaterial(t, &changed)
	if refusal != nil {
		return refusal, nil
	}
	t.putMaterial(&changed, m)
	t.propagateMaterial(&changed, m)
	t.createdIDs = []string{k.ID, m.ID}
	return nil, nil
}

// putMaterial adds a material to a key, or replaces the one with its ID.
func (t *txn) putMaterial(k *Key, m *Material) {
	materials := t.materials(k)
	if i := indexOf(materials, m.ID); i >= 0 {
		materials[i] = m
	} else {
		materials = append(materials, m)
	}
	k.deriveFromMaterials(materials)
	t.put(tableMaterials, m)
	t.put(tableKeys, k)
}

func indexOf(materials []*Material, id string) int {
	return slices.IndexFunc(materials, func(m *Material) bool { return m.ID == id })
}

// resolveMaterial returns the material record to store for the key, or the refusal. For a first
// import it also sets k.CurrentMaterial.
func (c *ImportKeyMaterial) resolveMaterial(t *txn, k *Key) (*Material, *awstypes.Error) {
	m := c.Material
	m.Region = k.materialRegion()
	if c.Description != nil {
		m.Description = *c.Description
	}
	have := t.state.get(tableMaterials, k.MaterialOwner(), m.ID[:materialPrefix])
	switch {
	case c.New && k.Replica:
		return nil, &awstypes.Error{Code: awstypes.CodeUnsupportedOperation, Message: k.ARN() + " is a multi-region replica key."}
	case have != nil && (c.New || have.(*Material).ID != m.ID):
		return nil, &awstypes.Error{Code: awstypes.CodeIncorrectKeyMaterial}
	case have != nil:
		old := have.(*Material)
		m.Seq, m.Rotated, m.RotationType, m.Pending, m.Created = old.Seq, old.Rotated, old.RotationType, old.Pending, old.Created
		if c.Description == nil {
			m.Description = old.Description
		}
		return &m, nil
	case k.Replica:
		return nil, &awstypes.Error{Code: awstypes.CodeIncorrectKeyMaterial}
	case k.CurrentMaterial == "":
		k.CurrentMaterial = m.ID
		return &m, nil
	case !c.New || k.Spec != awstypes.SymmetricDefault:
		return nil, &awstypes.Error{Code: awstypes.CodeIncorrectKeyMaterial}
	case k.PendingMaterial != "":
		return nil, &awstypes.Error{Code: awstypes.CodeInvalidState, Message: k.ARN() + " already has key material pending rotation."}
	}
	m.Seq, m.Pending = t.nextSeq(k.MaterialOwner()), true
	return &m, nil
}

// importingKey returns the account's key if its material is imported.
func (t *txn) importingKey(account, region, id string) (*Key, *awstypes.Error) {
	k, refusal := t.key(account, region, id)
	if refusal == nil && k.Origin != awstypes.OriginExternal {
		refusal = &awstypes.Error{Code: awstypes.CodeUnsupportedOperation,
			Message: k.ARN() + " origin is " + string(k.Origin) + " which is not valid for this operation."}
	}
	return k, refusal
}

func (t *txn) materials(k *Key) (out []*Material) {
	for _, rec := range t.owned(materialsByKey, k.MaterialOwner()) {
		out = append(out, rec.(*Material))
	}
	return out
}

// deriveFromMaterials updates the key's state and the fields that depend on its materials. The key
// is usable only while all its materials, except a pending one, are present. A key that is pending
// deletion keeps that state.
func (k *Key) deriveFromMaterials(materials []*Material) {
	k.ValidTo, k.NextExpiry, k.PendingMaterial, k.Incomplete = 0, 0, "", false
	for _, m := range materials {
		if m.ValidTo != 0 {
			k.NextExpiry = earliest(k.NextExpiry, m.ValidTo)
		}
		switch {
		case m.Pending:
			k.PendingMaterial = m.ID
		case !m.Present():
			k.Incomplete = true
		case m.ValidTo != 0:
			k.ValidTo = earliest(k.ValidTo, m.ValidTo)
		}
	}
	if k.PendingMaterial == "" {
		k.OnDemandStart = 0
	}
	switch {
	case k.State == awstypes.PendingImport && !k.Incomplete && k.CurrentMaterial != "":
		k.State = awstypes.Enabled
	case k.Incomplete && (k.State == awstypes.Enabled || k.State == awstypes.Disabled):
		k.State = awstypes.PendingImport
	}
}

// earliest is the earlier of two dates, of which the first may be 0 for none.
func earliest(a, b int64) int64 {
	if a == 0 {
		return b
	}
	return min(a, b)
}

// DeleteImportedKeyMaterial destroys an imported material. If it is not present, that is no
// error. MaterialID is empty for a key that never had any.
type DeleteImportedKeyMaterial struct {
	Account    string `cbor:"1,keyasint"`
	Region     string `cbor:"2,keyasint"`
	KeyID      string `cbor:"3,keyasint"`
	MaterialID string `cbor:"4,keyasint,omitempty"`
}

func (DeleteImportedKeyMaterial) command() (Type, uint8) { return TypeDeleteImportedKeyMaterial, 1 }

func (c DeleteImportedKeyMaterial) check() error {
	if len(c.MaterialID) != 0 && len(c.MaterialID) != 64 {
		return errors.New("not a material's id")
	}
	return checkKeyRef(c.Account, c.Region, c.KeyID)
}

func deleteImportedKeyMaterial(t *txn, c *DeleteImportedKeyMaterial) (*awstypes.Error, error) {
	k, refusal := t.importingKey(c.Account, c.Region, c.KeyID)
	if refusal == nil {
		refusal = refuseState(k, awstypes.Creating, awstypes.Updating)
	}
	if refusal != nil {
		return refusal, nil
	}
	t.createdIDs = []string{k.ID, c.MaterialID}
	t.deleteMaterial(k, c.MaterialID)
	return nil, nil
}

// deleteMaterial destroys the secret of a key's material, if it is present. A pending one
// is also deleted from the related keys, unless the key is a replica.
func (t *txn) deleteMaterial(k *Key, id string) {
	materials := t.materials(k)
	i := indexOf(materials, id)
	switch {
	case i < 0:
	case materials[i].Pending && !k.Replica:
		t.dropPending(k, id)
	case materials[i].Present():
		gone, changed := *materials[i], *k
		gone.Sealed, gone.ValidTo = nil, 0
		t.putMaterial(&changed, &gone)
		t.erase(k.ID)
		if gone.Pending {
			t.cancelOnDemandRotation(k)
		}
	}
}

// dropPending destroys the pending material of a key and of its related keys.
func (t *txn) dropPending(k *Key, id string) {
	for _, each := range t.relatedOrSelf(k) {
		materials, changed := t.materials(each), *each
		if i := indexOf(materials, id); i >= 0 {
			t.drop(tableMaterials, materials[i])
			materials = slices.Delete(materials, i, i+1)
		}
		changed.deriveFromMaterials(materials)
		t.put(tableKeys, &changed)
	}
	t.erase(k.ID)
}

// DeleteExpiredKeyMaterial destroys an expired material. The leader proposes it once the
// clocks of a majority have passed the date. It is refused unless the material still has
// this date, and the command's time has reached it.
type DeleteExpiredKeyMaterial struct {
	Account    string `cbor:"1,keyasint"`
	Region     string `cbor:"2,keyasint"`
	KeyID      string `cbor:"3,keyasint"`
	MaterialID string `cbor:"4,keyasint"`
	ValidTo    int64  `cbor:"5,keyasint"` // milliseconds since 1970
}

func (DeleteExpiredKeyMaterial) command() (Type, uint8) { return TypeDeleteExpiredKeyMaterial, 1 }

func (c DeleteExpiredKeyMaterial) check() error {
	if len(c.MaterialID) != 64 || c.ValidTo <= 0 {
		return errors.New("not a material that expires")
	}
	return checkKeyRef(c.Account, c.Region, c.KeyID)
}

func deleteExpiredKeyMaterial(t *txn, c *DeleteExpiredKeyMaterial) (*awstypes.Error, error) {
	k, refusal := t.importingKey(c.Account, c.Region, c.KeyID)
	if refusal != nil {
		return refusal, nil
	}
	m, ok := t.state.get(tableMaterials, k.MaterialOwner(), c.MaterialID[:materialPrefix]).(*Material)
	if !ok || m.ID != c.MaterialID || m.ValidTo != c.ValidTo || t.meta.Time < c.ValidTo {
		return &awstypes.Error{Code: awstypes.CodeConflict, Message: "No such key material of " + k.ARN() + " has expired."}, nil
	}
	t.deleteMaterial(k, m.ID)
	return nil, nil
}

// RotateImportedKey performs a rotation that RotateKeyOnDemand requested. The pending material
// becomes the current material of the key and of all related keys. Due is as in RotateKey.
type RotateImportedKey struct {
	Account    string `cbor:"1,keyasint"`
	Region     string `cbor:"2,keyasint"`
	KeyID      string `cbor:"3,keyasint"`
	MaterialID string `cbor:"4,keyasint"`
	Due        int64  `cbor:"5,keyasint"` // milliseconds since 1970
}

func (RotateImportedKey) command() (Type, uint8) { return TypeRotateImportedKey, 1 }

func (c RotateImportedKey) check() error {
	if len(c.MaterialID) != 64 {
		return errors.New("not a material's id")
	}
	return checkKeyRef(c.Account, c.Region, c.KeyID)
}

func rotateImportedKey(t *txn, c *RotateImportedKey) (*awstypes.Error, error) {
	k, refusal := t.importingKey(c.Account, c.Region, c.KeyID)
	if refusal != nil {
		return refusal, nil
	}
	at, kind, ok := k.DueRotation()
	if !ok || at != c.Due || kind != awstypes.RotationOnDemand || k.PendingMaterial != c.MaterialID || !t.pendingEverywhere(k) {
		return &awstypes.Error{Code: awstypes.CodeConflict, Message: "No such rotation of " + k.ARN() + " is due."}, nil
	}
	for _, each := range t.relatedOrSelf(k) {
		materials, rotated := t.materials(each), *each
		m := *materials[indexOf(materials, c.MaterialID)]
		m.Pending, m.Rotated, m.RotationType = false, t.meta.Time, kind
		rotated.CurrentMaterial = m.ID
		rotated.OnDemandStart = 0
		t.putMaterial(&rotated, &m)
	}
	return nil, nil
}
