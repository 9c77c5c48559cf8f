package fsm

import "slices"

const changeOfKMIPObject = "KMIP object"

// diffKMIPObjects returns the objects that differ. It encodes no record, because writes are blocked
// meanwhile.
func (p *restorePlan) diffKMIPObjects() (out []pair) {
	eachPair(p.live.tables[tableKMIPObjects], p.backup.tables[tableKMIPObjects], func(d pair) {
		if !sameKMIPObject(d.live, d.backup) {
			out = append(out, d)
		}
	})
	return out
}

// sameKMIPObject compares two records with one ID, which have the same value. Either may be nil.
func sameKMIPObject(a, b record) bool {
	if a == nil || b == nil {
		return a == b
	}
	m, n := &a.(*KMIPObject).Metadata, &b.(*KMIPObject).Metadata
	return m.State == n.State && slices.EqualFunc(m.Attributes, n.Attributes, KMIPAttribute.same)
}

// keepKMIPObjects carries over the objects that the backup lacks, with their names.
func (p *restorePlan) keepKMIPObjects() {
	for _, d := range p.kmipObjects {
		if d.backup != nil || p.isRevived(d.live) {
			continue
		}
		live := d.live.(*KMIPObject)
		p.write(tableKMIPObjects, live)
		p.keepAccount(live.Group.Account)
		for _, a := range live.Metadata.Attributes {
			if a.Lookup != "" && !a.Shared {
				p.releaseKMIPName(live.Group, a.Lookup)
			}
		}
	}
}

// releaseKMIPName takes a name from the objects of the backup that have lost it since. Clients such as
// Ceph fail if a name has two objects. The older one can still be read by its ID.
func (p *restorePlan) releaseKMIPName(g KMIPGroup, name string) {
	for _, old := range p.backup.kmipObjectsNamed(g, name) {
		if p.live.kmipObject(g, old.ID).hasName(name) {
			continue
		}
		next := *p.outcome(tableKMIPObjects, pair{backup: old}).(*KMIPObject)
		named := func(a KMIPAttribute) bool { return a.Lookup == name }
		next.Metadata.Attributes = slices.DeleteFunc(slices.Clone(next.Metadata.Attributes), named)
		p.write(tableKMIPObjects, &next)
	}
}

// listKMIPObjects adds the changes of objects.
func (p *restorePlan) listKMIPObjects() {
	for _, d := range p.kmipObjects {
		switch after := p.outcome(tableKMIPObjects, d); {
		case d.live == nil && after == nil:
		case d.live == nil:
			p.addKMIPObject(FateRevived, after)
		case after == nil:
			p.addKMIPObject(FateRemoved, d.live)
		case d.backup == nil:
			p.addKMIPObject(FateKept, after)
		case !sameKMIPObject(d.live, after):
			p.addKMIPObject(FateReverted, after)
		}
	}
}

func (p *restorePlan) addKMIPObject(fate Fate, rec record) {
	c := kmipObjectChange(rec.(*KMIPObject))
	c.Fate = fate
	p.changes = append(p.changes, c)
}

func kmipObjectChange(o *KMIPObject) Change {
	return Change{Kind: changeOfKMIPObject, Name: o.ARN(), Account: o.Group.Account, Region: o.Group.Region}
}

// hasKMIPObjectSince reports whether an object was created after a log index. Seq alone does not tell,
// because it can come from the log of another cluster.
func (r *root) hasKMIPObjectSince(index uint64) bool {
	for rec := range r.tables[tableKMIPObjects].eachStored {
		if rec.mod() > index && rec.(*KMIPObject).Seq > index {
			return true
		}
	}
	return false
}
