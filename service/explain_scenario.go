package service

import (
	"cmp"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// A scenario is a call of which some facts are unknown. Deciding it once pessimistically and once
// optimistically shows whether those facts matter.
type scenario struct {
	action   action
	resource string
	grantID  string
	call     Call  // the caller, its source and the Region
	now      int64 // milliseconds since 1970
	context  simulatedContext
	// subject, if set, replaces the caller's stored policies.
	subject *iam.Subject
	tags    []fsm.Tag // the caller's tags, if subject is set
	// session, if set, replaces the caller's session policies.
	session *[]iam.Attached
	// via is the built-in service that makes the call with the caller's permissions, if any.
	via string
	// in holds the call's parameters, if they are known.
	in any
	// shown is the name by which a recorded denial shows a resource with a ResourceType. Such a
	// resource need not exist.
	shown string
}

// The values of scenario.session. An empty policy allows nothing.
var (
	noSessionPolicy    []iam.Attached
	emptySessionPolicy = []iam.Attached{{Policy: new(iam.Policy), Name: sessionPolicy}}
)

// prepare returns the explainer of a scenario, which has not decided yet.
func (s *scenario) prepare(r *Request, hopeful bool) *explainer {
	h, call := s.context, s.call
	h.hopeful, h.absent, h.unknown = hopeful, map[string]bool{}, map[string]bool{}
	x := &explainer{
		action: s.action, grantID: s.grantID, standIn: s.subject != nil, session: s.session, in: s.in, shown: s.shown,
		call: &Request{Call: &call, View: r.View, Now: s.now, lastUse: r.lastUse, service: r.service, op: s.action.simulatedOp(), simulated: &h},
		out:  &Explanation{Principal: call.Principal, Action: s.action.name, Resource: s.resource},
	}
	if s.subject != nil {
		x.call.subject, x.call.tags = *s.subject, s.tags
		x.call.subject.Principal = &call.Principal
	}
	if p := &call.Principal; p.IsService() && p.Service.Operator == "" { // a stand-in, which a Deny for this account covers
		service := *p.Service
		service.Operator = r.View.Meta().OperatorAccount
		p.Service = &service
	}
	if s.via != "" {
		call.Service, _, _ = strings.Cut(s.action.name, ":")
		x.call.parent = &Request{Call: &Call{Service: s.via}, op: new(Operation)}
	}
	if p := &call.Principal; p.Type == awstypes.PrincipalKeyStore { // it made the call, so it had the key
		x.call.store = &fsm.XKSProxyStore{Account: p.Account, Name: p.UniqueID, Keys: []string{s.resource}}
	}
	return x
}

// replaceSession gives the caller the scenario's session policies.
func (x *explainer) replaceSession() error {
	if x.session == nil {
		return nil
	}
	subject, err := x.call.service.subject(x.call)
	if err == nil {
		subject.Session = *x.session
	}
	return err
}

// useParameters makes the key rule see the call's real parameters.
func (x *explainer) useParameters(rule *keyRule, key *Key) {
	original, h := x.action.rule, x.call.simulated
	rule.conditions = func(any) func(string) []string { return original.conditions(x.in) }
	if original.granted != nil {
		rule.granted = func(any) fsm.GrantQuery {
			q := original.granted(x.in)
			q.AnySource = h.hopeful && x.call.Principal.IsService() // its aws:SourceArn is not recorded
			return q
		}
	}
	id := original.id(x.in)
	if at := strings.Index(id, awstypes.AliasPrefix); at >= 0 && !x.action.op.hasAlias {
		key.Alias = id[at:]
	}
}

// union returns the sorted names that are in either list.
func union(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

// bounds holds the decisions on a scenario if everything unknown counts against the caller, and if it
// counts in the caller's favor.
type bounds struct{ worst, best *explainer }

// bound decides a scenario with the given step, such as (*explainer).decide.
func (s *scenario) bound(r *Request, decide func(*explainer) error) (bounds, error) {
	worst := s.prepare(r, false)
	if err := cmp.Or(worst.replaceSession(), decide(worst)); err != nil || worst.out.Decision.Allowed {
		return bounds{worst, worst}, err
	}
	best := s.prepare(r, true)
	return bounds{worst, best}, cmp.Or(best.replaceSession(), decide(best))
}

func (b bounds) always() bool { return b.worst.out.Decision.Allowed }
func (b bounds) never() bool  { return !b.best.out.Decision.Allowed }

// isParameterKey reports whether a parameter of the call can give a condition key its value.
func (c *conditions) isParameterKey(name string) bool {
	service, rest, _ := strings.Cut(name, ":")
	switch {
	case service == "aws":
		return rest == "tagkeys" || strings.HasPrefix(rest, "requesttag/")
	case service == kmsService && c.key != nil && strings.HasPrefix(rest, "encryptioncontext"):
		return c.rule != nil && (c.rule.retires != nil || c.rule.granted != nil && c.rule.Action != describeKey)
	case slices.Contains([]string{"kms:policyname", "kms:grantisforawsresource"}, name): // no parameter changes them
		return false
	case name == appShareFlag:
		return c.changesKeyPolicy()
	case name == "kms:requestalias":
		return c.rule != nil && c.rule.Aliases && c.key != nil && c.key.Alias == ""
	case c.fromParams(name) != nil:
		return true
	case service == kmsService && c.key == nil:
		return c.r.op.CallerAccount && rest != "calleraccount" && rest != "viaservice"
	case service == iamService:
		return !strings.HasPrefix(rest, "resourcetag/") && len(c.values(name)) == 0
	}
	return awstypes.IsServicePrefix(service) && len(c.values(name)) == 0 && c.possibleInRealCall(name)
}
