package fsm

import (
	"cmp"
	"strconv"
)

// A Difference is a record that two states of one cluster hold differently.
type Difference struct {
	// Change names the resource. Its Fate is empty.
	Change
	// Here and There are the record in each state, such as a *Key, or nil. A key's tags are a []Tag, and a
	// material without its secret is nil. A value that both states have under different keys or key
	// material is a []WrappedKey.
	Here, There any
	// HereIndex and ThereIndex are the log indexes at which they were written.
	HereIndex, ThereIndex uint64
}

// Differences returns the records that differ between this state and another one. Materials, tags and
// versions appear only if both states have their owner. Materials are compared by ID, because each
// keyring seals them differently.
//
// It also returns what the records prove about the common history of the states: it reaches at least to
// sharedIndex and sharedTime.
func (s *Snapshot) Differences(other *Snapshot) (all []Difference, sharedIndex uint64, sharedTime int64) {
	there := state{root: *other.root}
	if there.seed != s.root.seed {
		there.reseed(s.root.seed, there.index)
	}
	d := &differ{live: s.root, backup: &there.root}
	for _, table := range append([]uint8{tableKeys}, listedTables...) {
		for _, records := range differing(table, d.live, d.backup) {
			d.note(d.name(cmp.Or(records.backup, records.live)), records)
		}
	}
	d.noteTags()
	d.noteMaterials()
	d.noteValues(d.diffValues(tableSecrets, tableSecretVersions))
	d.noteValues(d.diffValues(tableParameters, tableParameterVersions))
	for _, records := range d.diffKMIPObjects() {
		d.note(kmipObjectChange(cmp.Or(records.backup, records.live).(*KMIPObject)), records)
	}
	d.noteMoves()
	d.noteMembership()
	sharedIndex, sharedTime = d.shared()
	return d.all, sharedIndex, sharedTime
}

// A differ collects the differences between the two states of a plan.
type differ struct {
	restorePlan
	all []Difference
}

// note adds a difference and returns it.
func (d *differ) note(name Change, records pair) *Difference {
	next := Difference{Change: name}
	if records.live != nil {
		next.Here, next.HereIndex = records.live, records.live.mod()
	}
	if records.backup != nil {
		next.There, next.ThereIndex = records.backup, records.backup.mod()
	}
	d.all = append(d.all, next)
	return &d.all[len(d.all)-1]
}

func (d *differ) noteTags() {
	for _, records := range differing(tableTags, d.live, d.backup) {
		set := cmp.Or(records.live, records.backup).(*tagSet)
		key, ok := d.live.get(tableKeys, set.Region, set.KeyID).(*Key)
		if !ok || d.backup.get(tableKeys, set.Region, set.KeyID) == nil {
			continue
		}
		noted := d.note(Change{Kind: "tags", Name: key.ARN(), Account: key.Account, Region: key.Region}, records)
		if here, ok := records.live.(*tagSet); ok {
			noted.Here = here.Tags
		}
		if there, ok := records.backup.(*tagSet); ok {
			noted.There = there.Tags
		}
	}
}

func (d *differ) noteMaterials() {
	d.materials = differing(tableMaterials, d.live, d.backup)
	d.findOwners()
	for _, records := range d.materials {
		m := cmp.Or(records.live, records.backup).(*Material)
		present := pair{ifPresent(records.live), ifPresent(records.backup)}
		key := d.owners[m.Owner()]
		if key != nil && (present.live == nil) != (present.backup == nil) {
			d.note(materialChange(key, m), present)
		}
	}
}

func (d *differ) noteValues(diff valueDiff) {
	for _, owners := range diff.resources {
		name := valueChange(cmp.Or(owners.backup, owners.live))
		switch {
		case owners.live == nil || owners.backup == nil:
			d.note(name, owners)
		case valueChange(owners.live) != name: // two secrets with one name
			d.note(name, pair{backup: owners.backup})
			d.note(valueChange(owners.live), pair{live: owners.live})
		default:
			if !sameSettings(owners.live, owners.backup) {
				d.note(name, owners)
			}
			for _, versions := range diff.versionsOf(owners.live) {
				d.note(versionChange(name, cmp.Or(versions.backup, versions.live)), versions)
			}
		}
	}
}

// noteMoves adds the values that one of the states has encrypted again.
func (d *differ) noteMoves() {
	for _, table := range [...]uint8{tableSecretVersions, tableParameterVersions, tableKMIPObjects} {
		eachPair(d.live.tables[table], d.backup.tables[table], func(values pair) {
			if !isMoved(values) {
				return
			}
			name := d.live.ownerChange(values.live)
			name.Kind = changeOfEncryption
			noted := d.note(name, values)
			noted.Here, noted.There = ciphertextsOf(values.live), ciphertextsOf(values.backup)
		})
	}
}

// versionChange names a version of the secret or parameter that of names.
func versionChange(of Change, version record) Change {
	c := Change{Of: of.Name, Account: of.Account, Region: of.Region}
	switch v := version.(type) {
	case *SecretVersion:
		c.Kind, c.Name = changeOfSecretVersion, v.ID
	case *ParameterVersion:
		c.Kind, c.Name = changeOfParameterVersion, strconv.FormatInt(v.Number, 10)
	}
	return c
}

// noteMembership adds the members that only the other state has removed, and the join tokens that it lacks.
func (d *differ) noteMembership() {
	for member := range d.live.tables[tableNodes].each {
		id := member.(*NodeRecord).ID
		if removed := d.backup.get(tableRemoved, id); removed != nil {
			d.note(Change{Kind: "member", Name: id}, pair{member, removed})
		}
	}
	for _, tokens := range differing(tableJoinTokens, d.live, d.backup) {
		if tokens.backup == nil {
			d.note(Change{Kind: "join token", Name: tokens.live.(*JoinToken).ID}, tokens)
		}
	}
}

// shared finds the newest records that both states wrote alike and at the same index. These tables have
// random content, so separate histories cannot agree on it by chance.
func (d *differ) shared() (index uint64, time int64) {
	for _, table := range []uint8{tableMaterials, tableAccessKeys, tableSecretVersions, tableParameterVersions, tableKMIPObjects, tableOnce} {
		var newest record
		eachPair(d.live.tables[table], d.backup.tables[table], func(p pair) {
			if p.live == nil || p.backup == nil || p.live.mod() != p.backup.mod() {
				return
			}
			if (newest == nil || p.live.mod() > newest.mod()) && sameContent(table, p.live, p.backup) {
				newest = p.live
			}
		})
		if newest != nil {
			index = max(index, newest.mod())
			time = max(time, createdAt(unpacked(newest)))
		}
	}
	return index, time
}

func createdAt(rec record) int64 {
	switch r := rec.(type) {
	case *Key:
		return r.Created
	case *Secret:
		return r.Created
	case *Material:
		return r.Created
	case *AccessKey:
		return r.Created
	case *SecretVersion:
		return r.Created
	case *ParameterVersion:
		return r.Created
	case *KMIPObject:
		return r.Created
	}
	return 0
}
