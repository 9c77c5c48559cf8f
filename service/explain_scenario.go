package service

import (
	"slices"
	"strings"

	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/kms"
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
}

// prepare returns the explainer of a scenario, which has not decided yet.
func (s *scenario) prepare(r *Request, hopeful bool) *explainer {
	h, call := s.context, s.call
	h.hopeful, h.absent, h.unknown = hopeful, map[string]bool{}, map[string]bool{}
	x := &explainer{
		action: s.action, grantID: s.grantID, standIn: s.subject != nil,
		call: &Request{Call: &call, View: r.View, Now: s.now, lastUse: r.lastUse, service: r.service, op: s.action.simulatedOp(), simulated: &h},
		out:  &Explanation{Principal: call.Principal, Action: s.action.name, Resource: s.resource},
	}
	if s.subject != nil {
		x.call.subject = *s.subject
		x.call.subject.Principal = &call.Principal
	}
	return x
}

// bounds holds the decisions on a scenario if everything unknown counts against the caller, and if it
// counts in the caller's favor.
type bounds struct{ worst, best *explainer }

// bound decides a scenario with the given step, such as (*explainer).decide.
func (s *scenario) bound(r *Request, decide func(*explainer) error) (bounds, error) {
	worst := s.prepare(r, false)
	if err := decide(worst); err != nil || worst.out.Decision.Allowed {
		return bounds{worst, worst}, err
	}
	best := s.prepare(r, true)
	return bounds{worst, best}, decide(best)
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
	case name == "kms:requestalias":
		return c.rule != nil && c.rule.Aliases && c.key != nil && c.key.Alias == ""
	case c.fromParams(name) != nil:
		return true
	case service == kmsService && c.key == nil:
		return c.r.op.CallerAccount && rest != "calleraccount" && rest != "viaservice"
	case service == iamService:
		return !strings.HasPrefix(rest, "resourcetag/") && len(c.values(name)) == 0
	}
	return kms.IsServicePrefix(service) && len(c.values(name)) == 0 && c.possibleInRealCall(name)
}
