package fsm

import "github.com/kmsd/kmsd/internal/awstypes"

// Multi-Region keys of origin EXTERNAL share no material: each of them has its own records of the
// set's materials, and imports the same bytes (AWS: "Importing key material", multi-Region keys).
// All keys of a set have records of the same materials, with the same IDs, numbers and
// descriptions. Whether a material is present, and when it expires, may differ. New materials are
// first imported into the primary.

// relatedOrSelf returns the related keys of a multi-Region key, including k. For a single-Region
// key it returns only k.
func (t *txn) relatedOrSelf(k *Key) []*Key {
	if related := t.related(k); len(related) > 0 {
		return related
	}
	return []*Key{k}
}

// placeholder returns the material's record without its secret, for a related key that has not
// imported it yet.
func (m *Material) placeholder(region string) *Material {
	out := *m
	out.Region, out.Sealed, out.ValidTo = region, nil, 0
	return &out
}

// propagateMaterial gives the related keys a placeholder for a material that k imports, or updates
// the description of the record that they already have.
func (t *txn) propagateMaterial(k *Key, m *Material) {
	for _, other := range t.related(k) {
		if other.Region == k.Region {
			continue
		}
		known, changed := m.placeholder(other.Region), *other
		if have, ok := t.state.get(tableMaterials, other.MaterialOwner(), m.ID[:materialPrefix]).(*Material); ok {
			if have.Description == m.Description {
				continue
			}
			described := *have
			described.Description = m.Description
			known = &described
		}
		t.putMaterial(&changed, known)
	}
}

// addMaterialPlaceholders gives a new replica a placeholder for each of its primary's materials,
// which the replica has to import.
func (t *txn) addMaterialPlaceholders(replica, primary *Key) {
	if primary.Origin != awstypes.OriginExternal {
		return
	}
	materials := t.materials(primary)
	for i, m := range materials {
		materials[i] = m.placeholder(replica.Region)
		t.put(tableMaterials, materials[i])
	}
	replica.State = awstypes.PendingImport
	replica.deriveFromMaterials(materials)
	t.cancelOnDemandRotation(primary)
}

// pendingEverywhere reports whether a key has a pending material which all keys of its set
// have imported.
func (t *txn) pendingEverywhere(k *Key) bool {
	for _, each := range t.relatedOrSelf(k) {
		materials := t.materials(each)
		if i := indexOf(materials, k.PendingMaterial); i < 0 || !materials[i].Present() {
			return false
		}
	}
	return true
}

// cancelOnDemandRotation cancels the requested on-demand rotation of k's set. It is called when a
// Region lacks the material for that rotation.
func (t *txn) cancelOnDemandRotation(k *Key) {
	for _, other := range t.related(k) {
		if other.OnDemandStart != 0 {
			held := *other
			held.OnDemandStart = 0
			t.put(tableKeys, &held)
		}
	}
}

// PendingEverywhere reports whether a key has a pending imported material which all keys of
// its set have imported.
func (v *View) PendingEverywhere(k *Key) bool {
	set := v.Related(k)
	if len(set) == 0 {
		set = []*Key{k}
	}
	for _, each := range set {
		if m, ok := v.Material(each.MaterialOwner(), k.PendingMaterial); !ok || !m.Present() {
			return false
		}
	}
	return true
}
