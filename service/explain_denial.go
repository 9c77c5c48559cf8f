package service

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/admin"
)

// The notes of an explained denial.
const (
	noteCurrent   = "The call was rebuilt from its audit record and decided with the current policies, grants and tags."
	noteChanged   = "The call would be allowed now, so something has changed since."
	noteSession   = "Audit records do not contain session policies. The explanation is for a session without one."
	noteExternal  = "The resource belongs to another account, whose policy is not shown. The explanation covers only the caller's own policies."
	noteNoPolicy  = "The call was not refused by a policy. The recorded message gives the reason."
	noteSubcall   = "The resource's own policies did not refuse the call. If its KMS key did, that is a separate KMS event at the same time."
	noteKey       = "The call is allowed, but the use of its KMS key is not. The key shown is that of the current version."
	noteNoCaller  = "The record does not describe the caller well enough to rebuild the call."
	noteDeleted   = "The caller has been deleted, along with its policies."
	noteHiddenKey = "The key belongs to another account or does not exist, so the record does not name it."
)

// denialQuery explains one record.
type denialQuery struct {
	r   *Request
	rec *recorded
	op  *Operation
	out *admin.ExplainDenialResponse
	// shown and reason are the resource and the reason in the recorded message.
	shown, reason string
	explanation   *Explanation
	// subcall is set if the call passed its own authorization, and was probably refused by its KMS key.
	subcall bool
}

// ExplainDenial decides the call of an audit record again. line must be a record of the caller's
// account. The explanation is nil if the call cannot be rebuilt, and is not yet part of the response.
//
// It returns ValidationException if the call was not denied, and AccessDeniedException unless the
// caller is allowed kmsd:ExplainAccess on the call's resource.
func (r *Request) ExplainDenial(line []byte) (*admin.ExplainDenialResponse, *Explanation, error) {
	rec, err := parseRecord(line)
	if err != nil {
		return nil, nil, err
	}
	if !rec.denied() {
		return nil, nil, invalid("The event " + rec.EventID + " is not that of a call that was denied access.")
	}
	d := &denialQuery{r: r, rec: rec, op: rec.operation(r.service), out: &admin.ExplainDenialResponse{
		EventID: rec.EventID, EventTime: rec.EventTime, EventName: rec.EventName, Message: rec.ErrorMessage,
		PrincipalARN: rec.UserIdentity.ARN, Decision: admin.DecisionUndetermined, Notes: []string{},
	}}
	a := d.locate()
	res := r.Confine(&Question{Action: a.name, Resource: cmp.Or(d.out.Resource, "*")})
	if err := r.service.authorizeOn(r, explainAccessAction, res, noConditions); err != nil {
		return nil, nil, err
	}
	err = d.explain(a)
	return d.out, d.explanation, err
}

// locate finds the action that was denied, and its resource.
func (d *denialQuery) locate() action {
	name, shown, reason := d.rec.denial()
	if d.op != nil && d.op.on.Type != nil && (name == "" || strings.HasPrefix(name, kmsService+":")) {
		return d.locateSubcall(name)
	}
	if name == "" || d.op == nil {
		return action{}
	}
	a := d.r.service.actionNamed(name)
	d.shown, d.reason, d.out.Action, d.out.Resource = shown, reason, a.name, d.resourceARN(shown)
	keys := d.rec.keys()
	for i := range d.op.keys {
		if rule := &d.op.keys[i]; rule.Action == name && !rule.identityOnly && !d.op.Store {
			a = action{name: name, op: d.op, rule: rule}
			if shown == "" && i < len(keys) {
				d.out.Resource = keys[i]
			} else if shown == "" {
				d.out.Resource = ""
			}
		}
	}
	if d.op.Identity == name {
		a = action{name: name, op: d.op, rule: d.op.rule(name)}
	}
	return a
}

// resourceARN returns the ARN of the resource that a denial shows. IAM shows "user ann", for example,
// and other services show a name as the call gave it.
func (d *denialQuery) resourceARN(shown string) string {
	noun, name, _ := strings.Cut(strings.Replace(shown, "instance profile ", "instance-profile ", 1), " ")
	q := Question{Account: d.r.Principal.Account}
	var role struct{ RoleARN string }
	switch {
	case d.op.identify != nil && json.Unmarshal(d.rec.RequestParameters, &role) == nil:
		return role.RoleARN
	case shown == "":
		return "*"
	case d.op.on.Type != nil && shown != "*" && !strings.HasPrefix(shown, "arn:"):
		return d.op.on.Type.LookUp(d.r, shown).ARN
	case strings.HasPrefix(shown, "arn:") || d.op.Service != iamService || name == "":
		return shown
	case strings.HasPrefix(name, "arn:"):
		return name
	}
	return q.identityARN(d.r.View, noun+"/"+name)
}

func (d *denialQuery) note(text string) { d.out.Notes = append(d.out.Notes, text) }

func (d *denialQuery) explain(a action) error {
	p, external := d.rec.caller()
	_, exists := d.r.View.Identity(policyHolder(&p))
	switch {
	case a.name == "" && d.subcall:
		d.note(noteSubcall)
	case a.name == "":
		d.note(noteNoPolicy)
	case d.out.Resource == "":
		d.out.External = true
		d.note(noteHiddenKey)
	case p.Account != d.r.Principal.Account:
		d.note(noteNoCaller)
	case !external && policyHolder(&p) != "" && !exists:
		d.note(noteDeleted)
	case d.subcall:
		return d.rebuildSubcall(d.rec.scenario(d.op, a, d.out.Resource))
	default:
		return d.rebuild(d.rec.scenario(d.op, a, d.out.Resource))
	}
	return nil
}

func (d *denialQuery) rebuild(s *scenario) error {
	d.out.External = d.op.Operator == "" && isForeign(s.resource, d.r.Principal.Account)
	s.shown = d.shown
	decide := (*explainer).decide
	if d.out.External {
		decide = (*explainer).onOwnSide
	}
	if s.call.Principal.Type == awstypes.PrincipalFederated { // its session policy is unknown, not absent
		s.session = &noSessionPolicy
	}
	b, err := s.bound(d.r, decide)
	if isRefusal(err) {
		e, _ := awstypes.AsError(err)
		d.note("The call cannot be decided again. " + e.Message)
		return nil
	}
	if err != nil {
		return err
	}
	return d.conclude(b)
}

// conclude shows the decision that explains the denial best: a certain denial, or else the one in
// which everything unknown counts against the caller.
func (d *denialQuery) conclude(b bounds) error {
	x := b.worst
	mayBeLimited := hasSessionPolicies(&x.call.Principal) && !x.standIn && (blamesSession(d.reason) || d.reason == opaqueReason || d.reason == "")
	d.note(noteCurrent)
	switch {
	case b.never():
		x, d.out.Decision = b.best, admin.DecisionDenied
	case b.always() && !mayBeLimited && !d.out.External && !x.standIn:
		d.out.Decision = admin.DecisionAllowed
		d.note(noteChanged)
	}
	if err := x.finish(); err != nil {
		return err
	}
	d.explanation, d.out.Missing = x.out, keyNames(x.call.simulated.unknown)
	if blamesSession(d.reason) || mayBeLimited && !b.never() {
		d.out.Missing = append(d.out.Missing, admin.MissingSessionPolicy)
		d.note(noteSession)
	}
	if d.out.External {
		d.note(noteExternal)
	}
	return nil
}

// onOwnSide decides an action on another account's resource by the caller's own policies alone. It
// does not look the resource up.
func (x *explainer) onOwnSide() error {
	r := x.call
	if r.Principal.IsService() || r.Principal.IsExternalIdentity() {
		return invalid("The resource belongs to another account, and the caller has no policies in this one.")
	}
	subject, err := r.service.subject(r)
	if err != nil {
		return err
	}
	recordedValue, own := r.simulated.override, noConditions
	r.simulated.override = func(c *conditions, name string) ([]string, bool) {
		if describesResource(name) {
			return iam.Unknowable, true
		}
		return recordedValue(c, name)
	}
	res := Resource{ARN: x.out.Resource, owner: ownerOf(x.out.Resource)}
	rule := x.action.rule
	if rule != nil && x.in != nil {
		own, r.op.CallerAccount = rule.conditions(x.in), true
	}
	request := r.prepare(x.action.name, &res, own)
	if rule != nil && x.in != nil {
		r.conditions.rule, r.conditions.in = rule, x.in
		r.simulated.override = withKeyParameters(r.simulated.override)
	}
	decision := iam.AuthorizeIdentity(subject, request)
	x.conclude(decision, func() error { return r.denial(decision, x.action.name, &res) })
	return nil
}

// withKeyParameters lets the recorded parameters of a KMS call count although its key is not resolved.
func withKeyParameters(next overrideFunc) overrideFunc {
	return func(c *conditions, name string) ([]string, bool) {
		if c.fromParams(name) != nil || isContextKey(name) {
			return c.values(name), true
		}
		return next(c, name)
	}
}

// describesResource reports whether a condition key's value comes from the resource's record.
func describesResource(name string) bool {
	return strings.Contains(name, ":resourcetag/") || name == "kms:resourcealiases" || describesKey(name)
}

// describesKey reports whether DescribeKey shows the value of a condition key.
func describesKey(name string) bool {
	return slices.Contains([]string{
		"kms:keyspec", "kms:customermasterkeyspec", "kms:keyusage", "kms:customermasterkeyusage", "kms:keyorigin", "kms:multiregion",
		"kms:multiregionkeytype",
	}, name)
}
