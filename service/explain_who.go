package service

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/admin"
)

// Allowed is a principal that is allowed the action in a Who query.
type Allowed struct {
	Principal awstypes.Principal
	// If lists the condition keys that the result depends on, because only a real call has their
	// values. It can also contain ifSessionPolicy or ifStoreRules. It is empty if every call is
	// allowed.
	If []string
	// Decisive and Decision identify the policy and the statement that allow the action, unless
	// Grant allows it. If neither is set, the principal is an account's root user or a key store.
	Decisive *Consulted
	Decision iam.Decision
	Grant    *fsm.Grant
	// External is set, in a confined question, for a service or a principal of another account. Its
	// own policies were not evaluated, and Principal has only the name that the resource's policy or
	// grant shows.
	External bool
	// Key is the decision on the KMS subcall that the action makes (ResourceType.KeyUse), or nil.
	Key *Explanation
}

// The values of Allowed.If that are not condition keys.
const (
	// ifSessionPolicy is for a federated user that needs an Allow in its session policies.
	ifSessionPolicy = "its session policy"
	// ifStoreRules is for a key store with rules about principals, services or Regions.
	ifStoreRules = "its rules"
)

// AllowedPage is one page of Who's results.
type AllowedPage struct {
	// Action, Resource and Obstacle are as in Explanation.
	Action, Resource, Obstacle string
	Allowed                    []Allowed
	Next                       string // the marker for the next page; empty on the last page
}

// The bounds of one page of Who.
const (
	// WhoPrincipals is the maximum number of principals evaluated for one page.
	WhoPrincipals = 1000
	whoTimeLimit  = 50 * time.Millisecond
)

// Who lists the principals that are allowed the question's action on its resource. q.Principal is
// ignored. Each principal is evaluated as in Explain. A page ends after WhoPrincipals candidates,
// PageBytes or 50 ms, so a page can be empty without being the last. after is the previous page's
// Next. The call runs in the pool for slow work, which leaves half of the CPUs to other calls.
//
// It returns the errors of Explain, ThrottlingException if it gets no slot, and
// ValidationException for an action that needs no permission.
func (r *Request) Who(ctx context.Context, q *Question, after string) (*AllowedPage, error) {
	if err := r.UseSlowPool(ctx); err != nil {
		return nil, err
	}
	if err := r.service.checkAction(q.Action); err != nil {
		return nil, err
	}
	q, err := q.expandNames(r.View)
	if err != nil {
		return nil, err
	}
	w := &whoQuery{r: r, action: r.service.actionNamed(q.Action), q: q}
	if err := w.begin(); err != nil {
		return nil, err
	}
	page := &AllowedPage{Action: w.action.name, Resource: w.q.Resource, Obstacle: w.obstacle}
	began, evaluated, budget := time.Now(), 0, PageLimit{}
	for marker, p := range w.candidates(after) {
		if evaluated > 0 && (evaluated == WhoPrincipals || time.Since(began) > whoTimeLimit) {
			return page, nil
		}
		previous := page.Next
		evaluated++
		page.Next = marker
		r.View.ForgetReads()
		if p.Type == "" || w.isRefused(&p) {
			continue
		}
		a, err := w.evaluate(p)
		if err != nil {
			return nil, err
		}
		if a != nil {
			fits := budget.Take(a.shownParts()...)
			if !fits {
				page.Next = previous
				return page, nil
			}
			page.Allowed = append(page.Allowed, *a)
		}
	}
	page.Next = ""
	return page, nil
}

// shownParts returns what a response shows of the entry. It names policies, which can be far larger.
func (a *Allowed) shownParts() []any {
	p := &a.Principal
	parts := []any{admin.PrincipalSeen{Type: string(p.Type), ARN: p.ARN, UniqueID: p.UniqueID}, a.If, shownReason(a.Decisive, a.Decision, a.Grant)}
	if k := a.Key; k != nil {
		parts = append(parts, k.Resource, shownReason(k.Decisive, k.Decision, k.Grant))
	}
	return parts
}

// shownReason returns the names of the statement and the grant that allow a call. Each may be nil.
func shownReason(policy *Consulted, decision iam.Decision, grant *fsm.Grant) (reason admin.AllowedKey) {
	if policy != nil {
		reason.Statement = &admin.StatementRef{Policy: policy.Name, Holder: policy.Holder, Sid: decision.Sid}
	}
	if grant != nil {
		reason.GrantID = grant.ID
	}
	return reason
}

// UseSlowPool moves the call from its admission pool to the pool for slow, CPU-bound work for the rest
// of the call. It returns ThrottlingException if it gets no slot.
func (r *Request) UseSlowPool(ctx context.Context) error {
	r.release()
	if err := r.service.pools.rsa.acquire(ctx); err != nil {
		return err
	}
	r.pool = r.service.pools.rsa
	return nil
}

// whoQuery builds one page of Who.
type whoQuery struct {
	r      *Request
	q      *Question
	action action
	// onlyAccount is set if only that account's principals can be allowed.
	onlyAccount string
	// obstacle is as in Explanation.
	obstacle string
	// resourcePolicy is nil if the resource has no policy.
	resourcePolicy *Consulted
	// policies and keys are the resource's own and those of its KeyUse. They and their grants name candidates.
	policies []namingPolicy
	keys     []*fsm.Key
	// names caches namedInPolicy.
	names []string
	// unknown, if set, names further condition keys that count as unknown for a principal.
	unknown func(p *awstypes.Principal, name string) bool
	// keyPolicy, if set, replaces the key's policy for the users and roles of its account.
	keyPolicy *iam.Policy
	// last is the latest call that decide has simulated, which isRefused reuses.
	last *explainer
}

// begin evaluates the question for an asker of the resource's account. This rejects an invalid
// question and determines the kind of the resource.
func (w *whoQuery) begin() error {
	arn, _ := awstypes.ParseARN(w.q.Resource)
	owner := arn.Account
	if !awstypes.ValidAccount(owner) {
		owner = w.q.Account
	}
	if !accountActive(w.r.View, owner) {
		return notFound("account", owner)
	}
	x, err := w.r.simulateCall(w.q, w.action, w.action.asker(owner), &simulatedContext{})
	switch {
	case err != nil:
		return err
	case x.out.Open:
		return invalid("The action " + w.action.name + " needs no permission: any authenticated caller can perform it.")
	case x.resourcePolicy == nil, w.q.confinedTo != "":
		w.onlyAccount = owner
	}
	w.obstacle = w.r.obstacle(x)
	w.resourcePolicy = x.resourcePolicy
	if x.resourcePolicy != nil {
		w.q.Resource = x.out.Resource // an alias is replaced by its key, since a call could name either
	}
	return w.findSources(x)
}

// evaluate evaluates the question for one principal. It returns nil if no call is allowed.
func (w *whoQuery) evaluate(p awstypes.Principal) (*Allowed, error) {
	a, err := w.decide(p)
	switch {
	case err != nil:
		return nil, err
	case a == nil && p.Type == awstypes.PrincipalFederated:
		return w.evaluateWithSessionPolicy(p)
	case a != nil && p.Type == awstypes.PrincipalKeyStore && w.action.name != describeKey:
		if s, _ := w.r.View.XKSProxyStore(p.Account, p.UniqueID); len(s.Principals)+len(s.Services)+len(s.Regions) > 0 {
			a.If = append(a.If, ifStoreRules)
		}
	}
	return a, nil
}

// allowAll is the widest session policy.
const allowAll = `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"*","Resource":"*"}}`

// evaluateWithSessionPolicy evaluates the question for a federated user who is not allowed by name
// only, as with a grant from another account. Access that only identity policies give is listed
// under the users who have those policies, unless a value's key names the federated user.
func (w *whoQuery) evaluateWithSessionPolicy(bare awstypes.Principal) (*Allowed, error) {
	p, err := withSessionPolicy(bare, allowAll)
	if err != nil {
		return nil, err
	}
	a, err := w.decide(p)
	if a == nil || (a.Decision.Ground == iam.ByIdentity && !w.mayUseKey(bare)) {
		return nil, err
	}
	a.If = append(a.If, ifSessionPolicy)
	return a, nil
}

// mayUseKey reports whether the call uses a value's key, and that key can allow the principal to.
func (w *whoQuery) mayUseKey(p awstypes.Principal) bool {
	x, err := w.simulate(p, true)
	if err != nil {
		return false
	}
	use := x.keyUse()
	if use == nil {
		return false
	}
	key, _, err := x.decideKeyUse(use, w.q.confinedTo)
	return err == nil && key != nil && key.out.Decision.Allowed
}

// decide evaluates the question for one principal, first pessimistically about the values that only
// a real call has, then optimistically. It returns nil if no call is allowed.
func (w *whoQuery) decide(p awstypes.Principal) (*Allowed, error) {
	for _, hopeful := range []bool{false, true} {
		x, err := w.simulate(p, hopeful)
		if e, refused := awstypes.AsError(err); err != nil && refused && e.Code == awstypes.CodeValidation {
			return nil, nil // a call that this principal cannot make
		}
		if err != nil {
			return nil, err
		}
		w.last = x
		if !x.out.Decision.Allowed {
			continue
		}
		if err := x.findDecisive(); err != nil {
			return nil, err
		}
		a := &Allowed{Principal: x.out.Principal, Decisive: x.out.Decisive, Decision: x.out.Decision, Grant: x.out.Grant}
		if hopeful {
			a.If = x.depends()
		}
		// A grantee can delegate only the operations of its own grant.
		if a.Grant != nil && w.action.name == shareAction && w.q.Context[grantOperationsKey] == nil && !slices.Contains(a.If, grantOperationsKey) {
			a.If = append(a.If, grantOperationsKey)
		}
		if x.standIn {
			a.Principal, a.External = shownExternal(&p), true
		}
		if a, err = w.allowKeyUse(x, a); a != nil || err != nil {
			return a, err
		}
	}
	return nil, nil
}

func (w *whoQuery) simulate(p awstypes.Principal, hopeful bool) (*explainer, error) {
	if w.isExternal(&p) {
		return w.simulateExternal(p, hopeful)
	}
	return w.r.simulateCall(w.q, w.action, p, &simulatedContext{anyCall: true, hopeful: hopeful, override: w.override, keyPolicy: w.keyPolicy})
}

// override is a simulatedContext.override.
func (w *whoQuery) override(c *conditions, name string) ([]string, bool) {
	switch p := &c.r.Principal; {
	case w.unknown != nil && w.unknown(p, name):
		return iam.Unknowable, true
	case w.isExternal(p):
		return unknownOfStandIn(c, name)
	case isFederationKey(name):
		return iam.Unknowable, w.trustsProvider(p)
	}
	return nil, false
}

// trustsProvider reports whether a principal is a role whose sessions can come from an identity provider.
func (w *whoQuery) trustsProvider(p *awstypes.Principal) bool {
	role, ok := w.r.View.Identity(p.RoleID)
	if !ok || p.Service != nil {
		return false
	}
	trust, err := w.r.service.policy(w.r.View, role.Trust, iam.TrustPolicy)
	return err != nil || trust.CanAllow(webIdentityAction) || trust.CanAllow(samlAction)
}

// depends returns the condition keys that decide whether a call is allowed.
func (x *explainer) depends() []string {
	names := maps.Clone(x.call.simulated.unknown)
	if names == nil {
		names = map[string]bool{}
	}
	if g := x.out.Grant; g != nil && x.grantID == "" { // constraints do not apply to RetireGrant
		for _, p := range g.Context {
			names[strings.ToLower("kms:EncryptionContext:"+p.Name)] = true
		}
		if g.SourceARN != "" {
			names["aws:sourcearn"] = true
		}
	}
	return keyNames(names)
}
