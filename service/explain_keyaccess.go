package service

import (
	"slices"
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// KeyAccess decides actions on a key of the caller's account for one principal at a time, as a confined
// Who does. It is valid only during its Request.
type KeyAccess struct {
	// Explains is set if the caller has kmsd:ExplainAccess on the key. Otherwise the principals' tags count as
	// unknown, and the caller must not learn the names of IAM policies or of groups' members.
	Explains bool
	query    whoQuery
	anyTags  bool // set during AllowedWithAnyTags
}

// KeyAccess returns nil unless the caller may replace the key's policy or has kmsd:ExplainAccess on it.
func (r *Request) KeyAccess(key *fsm.Key) *KeyAccess {
	a := &KeyAccess{Explains: r.KeyExplainer()(key)}
	if !a.Explains && !r.May(putKeyPolicy, key.ARN()) {
		return nil
	}
	a.query = whoQuery{r: r, q: &Question{Resource: key.ARN(), confinedTo: key.Account}, unknown: a.isUnknown}
	return a
}

// KeyExplainer returns a function that reports whether the caller has kmsd:ExplainAccess on a key. It reuses a decision
// that holds for all keys.
func (r *Request) KeyExplainer() func(*fsm.Key) bool {
	var effort iam.Effort
	allowed := false
	return func(key *fsm.Key) bool {
		if key.Account != r.Principal.Account {
			return false
		}
		if effort.General {
			return allowed
		}
		subject, err := r.service.subject(r)
		if err != nil {
			return false
		}
		res := Resource{ARN: key.ARN(), Tags: r.View.Tags(key.Region, key.ID), region: key.Region}
		request := r.prepare(explainAccessAction, &res, noConditions)
		request.Effort = &effort
		allowed = res.evaluate(subject, request, nil).Allowed
		return allowed
	}
}

// viaKeys say whether a service makes the call for the principal.
var viaKeys = []string{"kms:viaservice", "aws:viaawsservice", "aws:calledvia", "aws:calledviafirst", "aws:calledvialast"}

// isUnknown reports whether a condition key could have any value. Calls through a service count only for
// other accounts: in the key's own, the rights to a secret or a parameter decide them.
func (a *KeyAccess) isUnknown(p *awstypes.Principal, name string) bool {
	switch {
	case a.query.isExternal(p):
		return slices.Contains(viaKeys, name)
	case strings.HasPrefix(name, "aws:principaltag/"):
		return !a.Explains || (a.anyTags && p.RoleID != "")
	}
	return p.RoleID != "" && isFederationKey(name)
}

// Allowed returns nil if no call by a principal is allowed an action. The principal is named as in a stored
// policy: by its unique ID, or by the ARN of another account.
func (a *KeyAccess) Allowed(principal, action string) (*Allowed, error) {
	p, ok := a.ask(principal, action)
	if !ok {
		return nil, nil
	}
	return a.query.decide(p)
}

// AllowedWithAnyTags is like Allowed, and includes the sessions whose tags replace those of their role.
func (a *KeyAccess) AllowedWithAnyTags(principal, action string) (*Allowed, error) {
	a.anyTags = true
	defer func() { a.anyTags = false }()
	return a.Allowed(principal, action)
}

// AllowedUnder is like Allowed for a user or role of the key's account, as if the key had another policy. That must
// be in its stored form.
func (a *KeyAccess) AllowedUnder(policy *iam.Policy, principal, action string) (*Allowed, error) {
	a.query.keyPolicy = policy
	defer func() { a.query.keyPolicy = nil }()
	return a.Allowed(principal, action)
}

// Denial returns the decision on an action for which Allowed returns nil.
func (a *KeyAccess) Denial(principal, action string) (iam.Decision, error) {
	p, _ := a.ask(principal, action)
	x, err := a.query.simulate(p, true)
	if err != nil {
		return iam.Decision{}, err
	}
	return x.out.Decision, nil
}

// ask sets the query's action, and returns the principal or its stand-in.
func (a *KeyAccess) ask(principal, action string) (p awstypes.Principal, exists bool) {
	w := &a.query
	w.action = w.r.service.actionNamed(action)
	if standIn := w.standIn(principal); standIn.Type != "" {
		return standIn, true
	}
	p, exists, err := lookupPrincipal(w.r.View, principal)
	return p, exists && err == nil
}
