package service

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/admin"
)

// A comparison decides one action of a recorded call under both policies of a Replay.
//
// The record does not say what the session's policies were, and the caller's other policies may be
// deleted or unreadable. The comparison therefore tries each assumption about them that explains the
// record, and reports an effect only if all agree.
type comparison struct {
	*Replay
	base     *scenario
	external bool
	holder   holderAccess
	// passed and denied say how the action was decided at the time. Neither is set if the record does
	// not tell. reason is that of the denial.
	passed, denied bool
	reason         string
	// failed is set if the call failed for any reason.
	failed bool
	// timed is set once a condition has tested the time. unknown collects the unknown condition keys.
	timed   bool
	unknown map[string]bool
	// varies is set once the result depends on something that can differ within the call's group.
	varies bool
}

func (p *Replay) newComparison(rec *recorded, op *Operation, rule *keyRule) *comparison {
	a := action{name: rule.Action, op: op, rule: rule}
	if op.Store {
		a = p.r.service.actionNamed(rule.Action)
	}
	c := &comparison{Replay: p, base: rec.scenario(op, a, p.key.ARN), holder: holderAccess{tags: true}, unknown: map[string]bool{}}
	if c.external = c.base.subject != nil; !c.external {
		c.holder = p.access(&c.base.call.Principal)
	}
	denied, resource, reason := rec.denial()
	c.denied, c.reason = denied == rule.Action && (resource == "" || resource == p.key.ARN), reason
	c.varies = rec.denied() // the reasons can differ
	c.passed = !rec.denied() && rec.ErrorCode != awstypes.CodeInvalidGrantToken && rec.ErrorCode != awstypes.CodeNotFound
	c.failed = rec.ErrorCode != "" && rec.ErrorCode != awstypes.CodeDryRun
	recordedValue := c.base.context.override
	c.base.context.override = func(values *conditions, name string) ([]string, bool) {
		c.timed = c.timed || name == "aws:currenttime" || name == "aws:epochtime"
		c.varies = c.varies || !isConstantInGroup(values, name)
		hidesGroups := c.holder.missing != "" && values.r.Principal.Type == awstypes.PrincipalUser
		if p.hides(name, c.holder) || (name == groupIDsKey && hidesGroups) {
			return iam.Unknowable, true
		}
		return recordedValue(values, name)
	}
	return c
}

// An assumption stands in for the caller's policies that are unknown.
type assumption struct {
	subject *iam.Subject    // nil for the stored policies
	session *[]iam.Attached // as in scenario
}

// anyPolicies covers all that the caller's own policies can do: they allow the action, they say nothing,
// a boundary or session policy leaves it out, or they deny it.
func anyPolicies() []assumption {
	return []assumption{
		{allowAllSubject(), &noSessionPolicy}, {new(iam.Subject), &noSessionPolicy}, {new(iam.Subject), &emptySessionPolicy},
		{new(iam.Subject), denyingSessionPolicy()},
	}
}

var denyingSessionPolicy = sync.OnceValue(func() *[]iam.Attached {
	policy, err := iam.Parse(strings.Replace(allowAll, "Allow", "Deny", 1), iam.SessionPolicy)
	if err != nil {
		panic("kmsd: " + err.Error())
	}
	return &[]iam.Attached{{Policy: policy, Name: sessionPolicy}}
})

// assumptions returns the possible assumptions, the most permissive first.
func (c *comparison) assumptions() []assumption {
	p := &c.base.call.Principal
	switch {
	case c.external && !c.denied:
		return anyPolicies()[:1] // another account's denials are not among the records
	case c.external, c.holder.missing != "":
		return anyPolicies()
	case hasSessionPolicies(p) && blamesSession(c.reason) && c.denied:
		return []assumption{{nil, &emptySessionPolicy}}
	case hasSessionPolicies(p):
		return []assumption{{nil, &noSessionPolicy}, {nil, &emptySessionPolicy}, {nil, denyingSessionPolicy()}}
	}
	return []assumption{{nil, &noSessionPolicy}}
}

// trial holds the decisions under one assumption.
type trial struct{ before, after bounds }

func (c *comparison) try(assumptions []assumption) ([]trial, error) {
	trials := make([]trial, len(assumptions))
	for i, a := range assumptions {
		var err error
		if trials[i].before, err = c.decide(a, c.current); err != nil {
			return nil, err
		}
		if trials[i].after, err = c.decide(a, c.proposed); err != nil {
			return nil, err
		}
	}
	return trials, nil
}

func (c *comparison) decide(a assumption, policy *iam.Policy) (bounds, error) {
	s := *c.base
	s.subject, s.session, s.context.keyPolicy = a.subject, a.session, policy
	if i := c.holder.identity; i != nil && a.subject != nil { // key policies see these, too
		s.tags = i.Tags
		if i.Boundary != "" {
			s.subject = &iam.Subject{Identity: a.subject.Identity, Boundary: allowAllSubject().Identity[0]}
		}
	}
	return s.bound(c.r, (*explainer).decide)
}

// run returns the change, or nil if there is none.
func (c *comparison) run() (*admin.PolicyChange, error) {
	assumptions := c.assumptions()
	trials, err := c.try(assumptions)
	if err != nil {
		return nil, err
	}
	// If no differing statement applies, it does not matter what the decisions depended on.
	decisionsVary := c.varies
	c.varies = false
	x := trials[0].after.worst
	if !slices.ContainsFunc(c.differing, func(s differingStatement) bool { return s.applies(x, false) }) {
		return nil, nil
	}
	c.varies = c.varies || decisionsVary || c.grantsMatter()
	if c.deniedByOwnPolicies() {
		return nil, nil
	}
	trials = c.explaining(trials)
	effect, agree := c.commonEffect(trials)
	if effect == admin.EffectUndetermined {
		all, err := c.try(anyPolicies())
		if err != nil || !slices.ContainsFunc(all, trial.differs) {
			return nil, err // the two policies say the same about this call
		}
	}
	if effect == "" {
		return nil, nil
	}
	change := c.describe(effect, trials, agree)
	if c.failed && cmp.Or(change.Likely, change.Effect) == admin.EffectRefused {
		return nil, nil // the proposed policy cannot break a call that did not work
	}
	return change, nil
}

// deniedByOwnPolicies reports whether the record shows an explicit deny in a policy that is not
// evaluated. No key policy overrides that.
func (c *comparison) deniedByOwnPolicies() bool {
	if !c.denied || !strings.HasPrefix(c.reason, "with an explicit deny") || strings.Contains(c.reason, iam.ByKeyPolicy.String()) {
		return false
	}
	return blamesSession(c.reason) || c.external || c.holder.missing != ""
}

// explaining returns the trials in which the current policy decides as recorded. If there is none,
// something has changed since. A session is then assumed to have no session policy.
func (c *comparison) explaining(trials []trial) []trial {
	kept := slices.DeleteFunc(slices.Clone(trials), func(t trial) bool { return !c.explains(t.before) })
	switch {
	case len(kept) > 0:
		return kept
	case c.holder.missing == "":
		return trials[:1]
	}
	return trials
}

func (c *comparison) explains(b bounds) bool {
	switch {
	case c.passed:
		return !b.never()
	case !c.denied:
		return true
	case b.always():
		return false
	case c.reason == opaqueReason || !b.never():
		return true
	}
	action := c.base.action.name
	recorded := c.reason
	if b.worst.standIn { // one assumption covers boundaries and session policies
		recorded = strings.Replace(recorded, iam.ByBoundary.String(), iam.BySession.String(), 1)
	}
	return b.worst.out.Decision.Why(action) == recorded || b.best.out.Decision.Why(action) == recorded
}

// commonEffect returns the effect under all assumptions, "" for none, and whether they agree.
func (c *comparison) commonEffect(trials []trial) (effect string, agree bool) {
	effect = c.effect(trials[0])
	if slices.ContainsFunc(trials[1:], func(t trial) bool { return c.effect(t) != effect }) {
		return admin.EffectUndetermined, false
	}
	return effect, true
}

// effect returns the effect under one assumption. The record settles what the current policy leaves
// undetermined. It also shows that a new Deny matters if the grant that allowed the call is gone.
func (c *comparison) effect(t trial) string {
	allowed, denied := t.before.always(), t.before.never()
	newlyExplicit := t.after.best.out.Decision.Explicit && !t.before.best.out.Decision.Explicit
	if !allowed && !denied || c.passed && newlyExplicit {
		allowed, denied = c.passed, c.denied
	}
	switch {
	case allowed && t.after.always(), denied && t.after.never():
		return ""
	case allowed && t.after.never():
		return admin.EffectRefused
	case denied && t.after.always():
		return admin.EffectAllowed
	}
	return admin.EffectUndetermined
}

// differs reports whether the two policies can decide differently.
func (t trial) differs() bool {
	return !(t.before.always() && t.after.always() || t.before.never() && t.after.never())
}

func (c *comparison) describe(effect string, trials []trial, agree bool) *admin.PolicyChange {
	first := trials[0]
	change := &admin.PolicyChange{Effect: effect, Principal: c.principal(), External: c.external, Action: c.base.action.name}
	if effect != admin.EffectUndetermined {
		change.Statement = c.decisive(effect, first)
		return change
	}
	if likely := c.effect(first); likely != admin.EffectUndetermined {
		change.Likely = likely
	}
	change.Statement = c.decisive(change.Likely, first)
	for _, t := range trials {
		for _, x := range []*explainer{t.before.worst, t.before.best, t.after.worst, t.after.best} {
			maps.Copy(c.unknown, x.call.simulated.unknown)
		}
	}
	change.Missing = keyNames(c.unknown)
	switch {
	case agree:
	case c.holder.missing != "":
		change.Missing = append(change.Missing, c.holder.missing)
	case c.external:
		change.Missing = append(change.Missing, admin.MissingIdentityPolicies)
	default:
		change.Missing = append(change.Missing, admin.MissingSessionPolicy)
	}
	return change
}

// decisive returns the differing statement that causes an effect. For "" it returns the first that can
// apply.
func (c *comparison) decisive(effect string, t trial) *admin.StatementRef {
	for _, certainly := range []bool{true, false} {
		for i := range c.differing {
			s := &c.differing[i]
			restricts := s.deny == (s.ref.Policy == proposedPolicy) // an added Deny or a removed Allow
			causes := effect == "" && !certainly || effect != "" && restricts == (effect == admin.EffectRefused)
			if causes && s.applies(t.after.worst, certainly) {
				ref := s.ref
				ref.Holder = c.key.ARN
				return &ref
			}
		}
	}
	return nil
}

// principal returns the caller as a change shows it. A role stands for its sessions.
func (c *comparison) principal() admin.PrincipalSeen {
	p := c.base.call.Principal
	if p.RoleID != "" {
		p.UniqueID = p.RoleID + ":" + anySession
	}
	switch {
	case p.IsService():
	case c.external:
		p.Type, p.ARN = externalType, awstypes.RootARN(p.Account)
	case p.RoleID != "":
		p.ARN = p.ARN[:strings.LastIndexByte(p.ARN, '/')+1] + anySession
	}
	return admin.PrincipalSeen{Type: string(p.Type), ARN: p.ARN, UniqueID: p.UniqueID}
}
