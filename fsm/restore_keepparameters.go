package fsm

import "slices"

// keepParameters carries over the live parameters that have versions that the backup lacks.
func (p *restorePlan) keepParameters() {
	for _, d := range p.parameters.resources {
		live, isLive := d.live.(*Parameter)
		old, inBackup := d.backup.(*Parameter)
		switch {
		case !isLive:
		case p.revivedUntil != 0 && !p.hasNewerVersion(&p.parameters, live):
		case !inBackup:
			p.keepParameter(live)
		case p.reusesNumbers(live, old):
			p.removeParameter(old)
			p.superseded[old] = true
			p.keepParameter(live)
		case live.Latest > old.Latest, live.Latest == old.Latest && live.hasEarlierThan(old):
			p.removeParameter(old)
			p.keepParameter(live.rolledBackTo(old))
		}
	}
}

// hasEarlierThan reports whether a restore has added an earlier version that old lacks.
func (p *Parameter) hasEarlierThan(old *Parameter) bool {
	return slices.ContainsFunc(p.Earlier, func(number int64) bool { return !old.HasVersion(number) })
}

// reusesNumbers reports whether the live parameter has numbered its versions again, as happens after
// a deletion or a restore. Its history then cannot be joined with the backup's.
func (p *restorePlan) reusesNumbers(live, old *Parameter) bool {
	inBoth := func(d pair) bool { return d.live != nil && d.backup != nil }
	return live.Latest < old.Oldest || slices.ContainsFunc(p.parameters.versionsOf(live), inBoth)
}

// rolledBackTo returns a live parameter with the tags, resource policy and labels of the backup's.
// Labels on newer versions stay there.
func (p *Parameter) rolledBackTo(old *Parameter) *Parameter {
	next := *p
	next.Tags, next.Share, next.Labels = old.Tags, old.Share, nil
	for _, l := range old.Labels {
		if now, _ := p.Labeled(l.Name); now <= old.Latest && p.HasVersion(l.Version) {
			next.Labels = append(next.Labels, l)
		}
	}
	for _, l := range p.Labels {
		if l.Version > old.Latest {
			next.Labels = append(next.Labels, l)
		}
	}
	return &next
}

// keepParameter writes a parameter with its live versions.
func (p *restorePlan) keepParameter(next *Parameter) {
	p.write(tableParameters, next)
	for _, v := range p.live.allVersions(next) {
		p.write(tableParameterVersions, v)
	}
	for _, hash := range next.Share.hashes() {
		p.keepPolicy(hash)
	}
	p.keepAccount(next.Account)
}

// removeParameter removes a parameter of the backup.
func (p *restorePlan) removeParameter(old *Parameter) {
	p.remove(tableParameters, old)
	for _, v := range p.backup.allVersions(old) {
		p.remove(tableParameterVersions, v)
	}
	p.released = append(p.released, old.Share.hashes()...)
}

func (r *root) allVersions(p *Parameter) (versions []*ParameterVersion) {
	for _, number := range p.Versions() {
		if v, ok := r.parameterVersion(p.ParameterID, number); ok {
			versions = append(versions, v)
		}
	}
	return versions
}
