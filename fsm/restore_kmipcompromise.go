package fsm

import (
	"cmp"
	"slices"
)

// changeOfCompromise names a KMIP object that stays compromised, although it is not in the backup.
const changeOfCompromise = "compromise of KMIP object"

// The values of KMIP's enumeration State that a rollback must know.
const (
	kmipDeactivated          = 3
	kmipCompromised          = 4
	kmipDestroyedCompromised = 6
)

// compromised reports whether the object, which may be nil, was revoked as compromised.
func (o *KMIPObject) compromised() bool {
	return o != nil && (o.Metadata.State == kmipCompromised || o.Metadata.State == kmipDestroyedCompromised)
}

func (a KMIPAttribute) describesCompromise() bool {
	return a.Name == "Compromise Date" || a.Name == "Compromise Occurrence Date" || a.Name == "Revocation Reason"
}

// keepCompromises carries the compromises of KMIP objects over to the backup's records, because a
// rollback does not make a leaked key secret again. It amends the records that the rest of the plan leaves.
func (p *restorePlan) keepCompromises() {
	unchanged := map[string]bool{} // the ARNs of the objects that differ only by their compromise
	for _, d := range p.kmipObjects {
		planned, stays := p.outcome(tableKMIPObjects, d).(*KMIPObject)
		if d.backup == nil || !stays {
			continue
		}
		if next := p.withCompromise(planned, kmipCompromised); next != nil {
			p.write(tableKMIPObjects, next)
			unchanged[next.ARN()] = sameKMIPObject(d.live, next)
		}
	}
	p.backup.tables[tableKMIPDestroyed].each(func(rec record) bool {
		if next := p.withCompromise((*KMIPObject)(rec.(*destroyedKMIPObject)), kmipDestroyedCompromised); next != nil {
			p.write(tableKMIPDestroyed, (*destroyedKMIPObject)(next))
		}
		return true
	})
	p.changes = slices.DeleteFunc(p.changes, func(c Change) bool { return c.Kind == changeOfKMIPObject && unchanged[c.Name] })
}

// withCompromise returns a copy of an object of the backup with the compromise that the live state has
// recorded since, and lists that. It returns nil if there is none.
func (p *restorePlan) withCompromise(old *KMIPObject, state uint32) *KMIPObject {
	g := old.Group
	destroyed, _ := p.live.get(tableKMIPDestroyed, g.Account, g.Region, g.Name, old.ID).(*destroyedKMIPObject)
	live := cmp.Or(p.live.kmipObject(g, old.ID), (*KMIPObject)(destroyed))
	if old.compromised() || !live.compromised() {
		return nil
	}
	p.changes = append(p.changes, Change{Fate: FateKept, Kind: changeOfCompromise, Name: old.ARN(), Account: g.Account, Region: g.Region})
	return old.withStateOf(live, state, KMIPAttribute.describesCompromise)
}

// withStateOf returns a copy of an object in another state, with the live object's attributes that describe it.
func (o *KMIPObject) withStateOf(live *KMIPObject, state uint32, describes func(KMIPAttribute) bool) *KMIPObject {
	attributes := slices.DeleteFunc(slices.Clone(o.Metadata.Attributes), describes)
	for _, a := range live.Metadata.Attributes {
		if describes(a) {
			attributes = append(attributes, a)
		}
	}
	next := *o
	next.Metadata.State = state
	next.Metadata.Changed = live.Metadata.Changed
	next.Metadata.Attributes = attributes
	return &next
}
