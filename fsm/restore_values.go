package fsm

import (
	"bytes"
	"cmp"
	"iter"
	"slices"
)

// The kinds of changes that concern values. A version is listed only if both states have its secret
// or parameter.
const (
	changeOfSecret           = "secret"
	changeOfSecretVersion    = "secret version"
	changeOfParameter        = "parameter"
	changeOfParameterVersion = "parameter version"
)

// LosesValue reports whether the change removes a value of a secret or parameter, or a KMIP object,
// or may leave one unreadable.
func (c *Change) LosesValue() bool {
	kinds := []string{changeOfSecret, changeOfSecretVersion, changeOfParameter, changeOfParameterVersion, changeOfKMIPObject, changeOfEncryption}
	return c.Fate == FateRemoved && slices.Contains(kinds, c.Kind)
}

// isOmittedVersion reports whether the change is a version of the backup that yields to kept ones. Only
// the preview shows it: digests and notices must be the same as in releases that do not list it.
func (c *Change) isOmittedVersion() bool { return c.Fate == FateSuperseded && c.Of != "" }

// hasValueSince reports whether a version of a secret or parameter, or a KMIP object, was written after
// a log index.
func (r *root) hasValueSince(index uint64) bool {
	for _, table := range [...]uint8{tableSecretVersions, tableParameterVersions} {
		for v := range r.tables[table].eachStored {
			if v.mod() > index {
				return true
			}
		}
	}
	return r.hasKMIPObjectSince(index)
}

// sameValue compares two versions of a secret or parameter with the same ID. Either may be nil.
func sameValue(a, b record) bool {
	switch a := a.(type) {
	case *SecretVersion:
		b, ok := b.(*SecretVersion)
		return ok && bytes.Equal(a.Ciphertext, b.Ciphertext)
	case *ParameterVersion:
		b, ok := b.(*ParameterVersion)
		return ok && a.Created == b.Created && a.Type == b.Type && (bytes.Equal(a.Value, b.Value) || a.firstHash() == b.firstHash())
	}
	return b == nil
}

// valueDiff holds the secrets or the parameters that differ between two states.
type valueDiff struct {
	resources []pair
	// versions are the versions that differ, by the ID of their owner.
	versions map[string][]pair
}

// diffValues compares a table of secrets or parameters, and that of their versions. It encodes no
// record, because writes are blocked meanwhile.
func (p *restorePlan) diffValues(owners, versions uint8) valueDiff {
	var diff valueDiff
	diff.versions = map[string][]pair{}
	eachPair(p.live.tables[versions], p.backup.tables[versions], func(d pair) {
		if !sameValue(d.live, d.backup) {
			id := ownerID(cmp.Or(d.live, d.backup))
			diff.versions[id] = append(diff.versions[id], d)
		}
	})
	var id []byte
	eachPair(p.live.tables[owners], p.backup.tables[owners], func(d pair) {
		id = cmp.Or(d.live, d.backup).appendID(id[:0])
		if diff.versions[string(id)] != nil || !sameSettings(d.live, d.backup) {
			diff.resources = append(diff.resources, d)
		}
	})
	return diff
}

// versionsOf returns the differing versions of a secret or parameter.
func (d *valueDiff) versionsOf(owner record) []pair { return d.versions[string(owner.appendID(nil))] }

func ownerID(version record) string {
	if v, ok := version.(*SecretVersion); ok {
		return string(appendJoined(nil, v.Account, v.Region, v.Name))
	}
	v := version.(*ParameterVersion)
	return string(appendJoined(nil, v.Account, v.Region, v.Path))
}

// sameSettings compares what callers have set on two secrets or parameters, and ignores the progress
// of scheduled tasks. Either may be nil.
func sameSettings(a, b record) bool {
	switch a := a.(type) {
	case *Secret:
		b, ok := b.(*Secret)
		return ok && a.Suffix == b.Suffix && a.Description == b.Description && a.KeyID == b.KeyID &&
			a.PolicyHash == b.PolicyHash && a.DeletionDate == b.DeletionDate && a.Primary == b.Primary &&
			slices.Equal(a.Tags, b.Tags) && slices.Equal(a.Stages, b.Stages) && slices.Equal(a.Replicas, b.Replicas) &&
			sameRotation(a.Rotation, b.Rotation)
	case *Parameter:
		b, ok := b.(*Parameter)
		return ok && a.Name == b.Name && a.Share == b.Share && slices.Equal(a.Tags, b.Tags) && slices.Equal(a.Labels, b.Labels)
	}
	return b == nil
}

func sameRotation(a, b *SecretRotation) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.Enabled == b.Enabled && a.FunctionARN == b.FunctionARN && a.AfterDays == b.AfterDays &&
		a.Schedule == b.Schedule && a.Duration == b.Duration && bytes.Equal(a.Caller, b.Caller)
}

// listValues adds the changes of secrets or parameters.
func (p *restorePlan) listValues(diff *valueDiff, owners, versions uint8) {
	for _, d := range diff.resources {
		after := p.outcome(owners, d)
		if d.backup != nil && p.superseded[d.backup] {
			p.addValue(FateSuperseded, d.backup)
			d.backup = nil
		}
		switch {
		case d.live == nil && after == nil:
		case d.live == nil:
			p.addValue(FateRevived, after)
		case after == nil:
			p.addValue(FateRemoved, d.live)
		case d.backup == nil:
			p.addValue(FateKept, after)
		case valueChange(d.live) != valueChange(after): // two secrets with one name
			p.addValue(FateRemoved, d.live)
			p.addValue(FateRevived, after)
		default:
			if !sameSettings(d.live, after) {
				p.addValue(FateReverted, after)
				p.noteReplaced(d.live)
			}
			p.listVersions(after, versions, diff.versionsOf(after))
		}
	}
}

func (p *restorePlan) listVersions(owner record, table uint8, differing []pair) {
	of := valueChange(owner)
	add := func(fate Fate, version record) {
		c := versionChange(of, version)
		c.Fate = fate
		p.changes = append(p.changes, c)
	}
	for _, d := range differing {
		after := p.outcome(table, d)
		if d.backup != nil && !sameValue(d.backup, after) {
			add(FateSuperseded, d.backup)
		}
		if d.live != nil && sameValue(d.live, after) {
			add(FateKept, after)
			continue
		}
		if d.live != nil {
			add(FateRemoved, d.live)
		}
		if after != nil {
			add(FateRevived, after)
		}
	}
}

// outcome returns the record that the restore leaves in place of a pair, or nil.
func (p *restorePlan) outcome(table uint8, d pair) record {
	if written, ok := p.written(table, cmp.Or(d.live, d.backup)); ok {
		return written
	}
	return d.backup
}

func (p *restorePlan) addValue(fate Fate, owner record) {
	c := valueChange(owner)
	c.Fate = fate
	p.changes = append(p.changes, c)
}

// valueChange names a secret or parameter.
func valueChange(owner record) Change {
	if s, ok := owner.(*Secret); ok {
		return Change{Kind: changeOfSecret, Name: s.ARN(), Account: s.Account, Region: s.Region}
	}
	p := owner.(*Parameter)
	return Change{Kind: changeOfParameter, Name: p.ARN(), Account: p.Account, Region: p.Region}
}

// Secrets returns the number of secrets, including replicas.
func (s *Snapshot) Secrets() int { return s.root.tables[tableSecrets].size() }

// Parameters returns the number of parameters.
func (s *Snapshot) Parameters() int { return s.root.tables[tableParameters].size() }

// EachSecret yields all secrets, in no particular order.
func (s *Snapshot) EachSecret() iter.Seq[*Secret] { return each[*Secret](s, tableSecrets) }
