package accesscmd

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/kmsd/kmsd/wire/admin"
)

// dependentsTimeout keeps a slow check from delaying a revocation.
const dependentsTimeout = 5 * time.Second

// warnOfDependents names the keys that an application or team owns or alone administers, and the rotations that
// act with its rights.
func (a *identity) warnOfDependents(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, dependentsTimeout)
	defer cancel()
	pages, err := a.session.reportPages(ctx, admin.GetDepartureReportRequest{Identity: new(cmp.Or(a.RoleId, a.UserId))})
	byEffect := map[string][]string{}
	var notChecked []string
	for _, page := range pages {
		notChecked = append(notChecked, page.NotChecked...)
		for _, dependent := range page.Dependents {
			byEffect[dependent.Effect] = append(byEffect[dependent.Effect], dependent.ARN)
		}
	}
	names := a.session.terminalNames(ctx, slices.Concat(slices.Collect(maps.Values(byEffect))...))
	if len(byEffect) > 0 {
		a.session.note("Warning: the following depends on the %s %s.", a.session.noun, a.name())
	}
	for _, effect := range slices.Sorted(maps.Keys(byEffect)) {
		for _, line := range adviceLines(a.session.std, effect) {
			a.session.note("%s", line)
		}
		for _, arn := range byEffect[effect] {
			a.session.note("  %s", names[arn])
		}
	}
	for _, sentence := range sortedSet(notChecked) {
		a.session.note("%s", sentence)
	}
	if err != nil {
		a.session.note("Warning: could not check for keys that only the %s administers, or rotations that act with its rights: %s", a.session.noun, firstLine(err))
	}
}
