package fsm

import (
	"iter"
	"slices"
	"strings"
)

// position is the object's place in the order of creation, within its group.
func (o *KMIPObject) position() string { return indexKey(uint64(o.Created)) + indexKey(o.Seq) + o.ID }

// A KMIPSelection narrows a list of an account's objects. Region and Name require Group.
type KMIPSelection struct{ Group, Region, Name string }

// index returns the index to scan, and the prefix of the selected keys. A name has its length in
// front, because it can contain any character.
func (s KMIPSelection) index() (index uint8, prefix string) {
	index = kmipObjectsInOrder
	if s.Group == "" {
		return index, ""
	}
	prefix = s.Group + "\x00"
	if s.Name != "" {
		index, prefix = kmipObjectsByName, prefix+indexKey(uint64(len(s.Name)))+s.Name
	}
	if s.Region != "" {
		prefix += s.Region + "\x00"
	}
	return index, prefix
}

func kmipObjectIndexEntries(rec record) []indexEntry {
	o := rec.(*KMIPObject)
	entry := func(name string) indexEntry {
		index, prefix := KMIPSelection{Group: o.Group.Name, Region: o.Group.Region, Name: name}.index()
		return indexEntry{index: index, owner: o.Group.Account, key: prefix + o.position()}
	}
	out := []indexEntry{entry("")}
	for _, a := range o.Metadata.Attributes {
		if a.Lookup == "" {
			continue
		}
		if e := entry(a.Lookup); !slices.ContainsFunc(out, e.same) {
			out = append(out, e)
		}
	}
	return out
}

// kmipObjects is View.KMIPObjects without the read barrier.
func (r *root) kmipObjects(account string, s KMIPSelection, after string) iter.Seq2[string, *KMIPObject] {
	index, prefix := s.index()
	o, _ := r.owned(index, account)
	return func(yield func(string, *KMIPObject) bool) {
		if o == nil {
			return
		}
		o.tree.Ascend(prefix+after, func(key string, rec record) bool {
			position, selected := strings.CutPrefix(key, prefix)
			return selected && (position == after || yield(position, rec.(*KMIPObject)))
		})
	}
}

// KMIPObjects yields the selected objects that are not destroyed, ordered by group, Region and
// creation, with their positions. It starts after a position, or at the first object if that is empty.
// Starting takes logarithmic time. It raises MaxIndex to the last change of any of the account's
// objects, and adds nothing to the read set.
func (v *View) KMIPObjects(account string, s KMIPSelection, after string) iter.Seq2[string, *KMIPObject] {
	_, mod := v.root.owned(kmipObjectsInOrder, account)
	v.raiseMaxIndex(max(mod, v.root.restored))
	return v.root.kmipObjects(account, s, after)
}

// KMIPObjectsBackward is like KMIPObjects, but starts at the last object.
func (v *View) KMIPObjectsBackward(account string, s KMIPSelection) iter.Seq2[string, *KMIPObject] {
	_, mod := v.root.owned(kmipObjectsInOrder, account)
	v.raiseMaxIndex(max(mod, v.root.restored))
	index, prefix := s.index()
	o, _ := v.root.owned(index, account)
	return func(yield func(string, *KMIPObject) bool) {
		if o == nil {
			return
		}
		o.tree.Descend(prefix+"\xff", func(key string, rec record) bool { // no group, Region or time starts with that byte
			position, selected := strings.CutPrefix(key, prefix)
			return selected && yield(position, rec.(*KMIPObject))
		})
	}
}

// HasKMIPObjects reports whether a group has objects that are not destroyed.
func (v *View) HasKMIPObjects(account, region, group string) bool {
	for range v.KMIPObjects(account, KMIPSelection{Group: group, Region: region}, "") {
		return true
	}
	return false
}

// kmipObjectsNamed yields the objects of a group that have a name.
func (r *root) kmipObjectsNamed(g KMIPGroup, name string) iter.Seq2[string, *KMIPObject] {
	return r.kmipObjects(g.Account, KMIPSelection{Group: g.Name, Region: g.Region, Name: name}, "")
}

// excludedRegionWithKMIPObjects returns a Region that has objects but is not in regions, or "" for none.
func (t *txn) excludedRegionWithKMIPObjects(regions Regions) (out string) {
	for rec := range t.state.tables[tableKMIPObjects].eachStored {
		if region := rec.(*KMIPObject).Group.Region; (out == "" || region < out) && !regions.Has(region) {
			out = region
		}
	}
	return out
}

// KMIPObjects returns the number of KMIP objects that are not destroyed.
func (s *Snapshot) KMIPObjects() int { return s.root.tables[tableKMIPObjects].size() }

// EachKMIPObject yields those objects, in no particular order.
func (s *Snapshot) EachKMIPObject() iter.Seq[*KMIPObject] {
	return each[*KMIPObject](s, tableKMIPObjects)
}
