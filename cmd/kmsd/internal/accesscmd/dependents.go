package accesscmd

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/kmsd/kmsd/internal/text/policytext"
	"github.com/kmsd/kmsd/wire/admin"
	"github.com/kmsd/kmsd/wire/apis/rights"
)

// dependentsTimeout keeps a slow check from delaying a revocation, or a command that shows its result.
const dependentsTimeout = 5 * time.Second

// warnOfDependents names the keys that an identity owns or alone administers, the rotations that act with its
// rights, and the resources whose policies deny it.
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
		a.session.note("Warning: could not check for keys that only the %s administers, rotations that act with its rights, or Denies that name it: %s",
			a.session.noun, firstLine(err))
	}
}

// warnOfOwnDenies names the policies of an application or team that have a Deny which kmsd did not generate. Neither
// the team's former members nor a new identity of the same name are subject to it.
func (a *identity) warnOfOwnDenies(ctx context.Context, p *storedPolicy) {
	var denying []string
	if _, generated := rights.Of(p.text); !generated && hasDeny(p.text) {
		denying = append(denying, p.arn)
	}
	_, isTeamTrust := a.signOn()
	if !isTeamTrust && hasDeny(unescape(a.AssumeRolePolicyDocument)) {
		denying = append(denying, "the trust policy of "+a.Arn)
	}
	for _, arn := range withoutPrefixes(p.otherPolicies()) {
		text, err := a.session.policyText(ctx, arn)
		if err != nil {
			a.session.note("Warning: could not check %s for a Deny, which ends with the %s: %s", arn, a.session.noun, firstLine(err))
		}
		if hasDeny(text) {
			denying = append(denying, arn)
		}
	}
	if len(denying) > 0 {
		a.session.note("Warning: these policies have a Deny, which ends with the %s:", a.session.noun)
	}
	for _, policy := range denying {
		a.session.note("  %s", policy)
	}
}

func hasDeny(policy string) bool {
	return slices.ContainsFunc(policytext.Statements(policy), policytext.Statement.Denies)
}
