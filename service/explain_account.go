package service

import (
	"cmp"
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// A confined question is one that an account asks about its own resources and principals. Its answer
// depends on nothing of other accounts, except the names that the resource's policy and grants show.

// explainAccessAction is the permission that a confined question needs on its resource.
const explainAccessAction = "kmsd:ExplainAccess"

// Confine limits a question to the caller's account. Short names then refer to that account, and by
// default to the call's Region. It returns the resource on which the caller needs kmsd:ExplainAccess:
// the question's, under its canonical ARN, with its tags and in its own Region.
func (r *Request) Confine(q *Question) Resource {
	q.confinedTo, q.Region = r.Principal.Account, cmp.Or(q.Region, r.Region)
	whole := Question{Action: q.Action, Resource: q.Resource, Account: q.confinedTo, Region: q.Region}
	whole.Resource = whole.resourceARN(r.View)
	res := Resource{ARN: whole.Resource, Shown: q.Resource}
	if isForeign(res.ARN, q.confinedTo) {
		return res
	}
	a := r.service.actionNamed(q.Action)
	x, err := r.simulateCall(&whole, a, a.asker(q.confinedTo), &simulatedContext{})
	if err == nil {
		res.ARN, res.Tags = x.out.Resource, x.resourceTags()
	}
	arn, _ := awstypes.ParseARN(res.ARN)
	res.region = arn.Region
	return res
}

// asker returns a principal of the account who can request the action, and has no policies. A decision for it finds
// the resource as others see it. The root user's would not, because some resource policies do not apply to it.
func (a *action) asker(account string) awstypes.Principal {
	if caller, ok := federationCallers[a.name]; ok {
		return awstypes.Principal{Type: caller, Account: account, Web: new(awstypes.WebIdentity)}
	}
	return simulatedFederatedUser(account, anySession)
}

// resourceTags returns the tags of the resource that was decided on.
func (x *explainer) resourceTags() []fsm.Tag {
	c := &x.call.conditions
	if c.key != nil {
		return x.call.View.Tags(c.key.Region, c.key.ID)
	}
	return c.Tags
}

// checkConfined refuses a confined question that names something of another account. Names are
// judged by their text, so the error does not depend on whether they exist.
func (q *Question) checkConfined(view *fsm.View) error {
	account := q.confinedTo
	if account == "" {
		return nil
	}
	isOtherAccount := awstypes.ValidAccount(q.Principal) && q.Principal != account
	isService := !strings.HasPrefix(q.Principal, "arn:") && strings.HasSuffix(q.Principal, awstypes.ServiceSuffix)
	if q.Account != account || isForeign(q.Resource, account) || isForeign(q.Principal, account) || isOtherAccount || isService {
		return &awstypes.Error{Code: awstypes.CodeAccessDenied,
			Message: explainAccessAction + " covers only the principals and resources of the account " + account + "."}
	}
	id, _, _ := strings.Cut(q.Principal, ":")
	if i, ok := view.Identity(id); ok && i.Account != account {
		return foreignIDError(q.Principal)
	}
	return nil
}

// foreignIDError returns the error that a unique ID would get if it did not exist.
func foreignIDError(text string) error {
	if !isPrincipalID(text) {
		return invalidPrincipal(text)
	}
	return notFound("principal", text)
}

// decideOwn decides a call of the current caller that has no parameters besides its resource.
func (r *Request) decideOwn(action, resource string) (*Explanation, error) {
	s := r.ownScenario(action, resource)
	s.context.override = nil
	x := s.prepare(r, false)
	return x.out, x.decide()
}

// May reports whether the caller is allowed a call that has no parameters besides its resource.
func (r *Request) May(action, resource string) bool {
	e, err := r.decideOwn(action, resource)
	return err == nil && e.Decision.Allowed
}

// require returns the error that such a call would get from authorization.
func (r *Request) require(action, resource string) error {
	e, err := r.decideOwn(action, resource)
	if err != nil || e.Decision.Allowed {
		return err
	}
	return &awstypes.Error{Code: awstypes.CodeAccessDenied, Message: e.Message}
}
