package service

import (
	"context"
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/kms"
)

// Allowed is a principal that is allowed the action in a Who query.
type Allowed struct {
	Principal kms.Principal
	// If lists the condition keys that the result depends on, because only a real call has their
	// values. It can also contain IfSessionPolicy or IfStoreRules. It is empty if every call is
	// allowed.
	If []string
	// Decisive and Decision identify the policy and the statement that allow the action, unless
	// Grant allows it. If neither is set, the principal is an account's root user or a key store.
	Decisive *Consulted
	Decision iam.Decision
	Grant    *fsm.Grant
}

// The values of Allowed.If that are not condition keys.
const (
	// IfSessionPolicy is for a federated user that needs an Allow in its session policies.
	IfSessionPolicy = "its session policy"
	// IfStoreRules is for a key store with rules about principals, services or Regions.
	IfStoreRules = "its rules"
)

// AllowedPage is one page of Who's results.
type AllowedPage struct {
	// Action and Resource are as in Explanation.
	Action, Resource string
	Allowed          []Allowed
	Next             string // the marker for the next page; empty on the last page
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
// It returns the errors of Explain, ThrottlingException if it gets no slot, and ValidationException
// for an action that needs no permission.
func (r *Request) Who(ctx context.Context, q *Question, after string) (*AllowedPage, error) {
	if err := r.Slowly(ctx); err != nil {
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
	page := &AllowedPage{Action: w.action.name, Resource: w.q.Resource}
	began, evaluated, budget := time.Now(), 0, Budget{}
	for marker, p := range w.candidates(after) {
		if evaluated > 0 && (evaluated == WhoPrincipals || time.Since(began) > whoTimeLimit) {
			return page, nil
		}
		previous := page.Next
		evaluated++
		page.Next = marker
		if p.Type == "" {
			continue
		}
		a, err := w.evaluate(p)
		if err != nil {
			return nil, err
		}
		if a != nil {
			fits := budget.Take(a.Principal, a.If, a.Decisive, a.Decision.Sid)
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

// Slowly moves the call from its admission pool to the pool for slow, CPU-bound work for the rest
// of the call. It returns ThrottlingException if it gets no slot.
func (r *Request) Slowly(ctx context.Context) error {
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
	// resourcePolicy is nil if the resource has no policy.
	resourcePolicy *Consulted
}

// begin evaluates the question for the root user of the resource's account. This rejects an invalid
// question and determines the kind of the resource.
func (w *whoQuery) begin() error {
	arn, _ := kms.ParseARN(w.q.Resource)
	owner := arn.Account
	if !kms.ValidAccount(owner) {
		owner = w.q.Account
	}
	if !accountActive(w.r.View, owner) {
		return notFound("account", owner)
	}
	asker := kms.RootPrincipal(owner, "")
	if caller, ok := federationCallers[w.action.name]; ok {
		asker = kms.Principal{Type: caller, Account: owner, Web: new(kms.WebIdentity)}
	}
	x, err := w.r.simulateCall(w.q, w.action, asker, &simulatedContext{})
	switch {
	case err != nil:
		return err
	case x.out.Open:
		return invalid("The action " + w.action.name + " needs no permission: any authenticated caller can perform it.")
	case x.resourcePolicy == nil:
		w.onlyAccount = owner
	}
	w.resourcePolicy = x.resourcePolicy
	if x.resourcePolicy != nil {
		w.q.Resource = x.out.Resource // an alias is replaced by its key, since a call could name either
	}
	return nil
}

// evaluate evaluates the question for one principal. It returns nil if no call is allowed.
func (w *whoQuery) evaluate(p kms.Principal) (*Allowed, error) {
	a, err := w.decide(p)
	switch {
	case err != nil:
		return nil, err
	case a == nil && p.Type == kms.PrincipalFederated:
		return w.evaluateWithSessionPolicy(p)
	case a != nil && p.Type == kms.PrincipalKeyStore && w.action.name != describeKey:
		if s, _ := w.r.View.KeyStore(p.Account, p.UniqueID); len(s.Principals)+len(s.Services)+len(s.Regions) > 0 {
			a.If = append(a.If, IfStoreRules)
		}
	}
	return a, nil
}

// allowAll is the widest session policy.
const allowAll = `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"*","Resource":"*"}}`

// evaluateWithSessionPolicy evaluates the question for a federated user who is not allowed by name
// only, as with a grant from another account. Access that only identity policies give is listed
// under the users who have those policies.
func (w *whoQuery) evaluateWithSessionPolicy(p kms.Principal) (*Allowed, error) {
	p, err := withSessionPolicy(p, allowAll)
	if err != nil {
		return nil, err
	}
	a, err := w.decide(p)
	if a == nil || a.Decision.Ground == iam.ByIdentity {
		return nil, err
	}
	a.If = append(a.If, IfSessionPolicy)
	return a, nil
}

// decide evaluates the question for one principal, first pessimistically about the values that only
// a real call has, then optimistically. It returns nil if no call is allowed.
func (w *whoQuery) decide(p kms.Principal) (*Allowed, error) {
	for _, hopeful := range []bool{false, true} {
		x, err := w.r.simulateCall(w.q, w.action, p, &simulatedContext{anyCall: true, hopeful: hopeful})
		if e, refused := kms.AsError(err); err != nil && refused && e.Code == kms.CodeValidation {
			return nil, nil // a call that this principal cannot make
		}
		if err != nil {
			return nil, err
		}
		if !x.out.Decision.Allowed {
			continue
		}
		if err := x.consult(); err != nil {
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
		return a, nil
	}
	return nil, nil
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

// The sections of the list, in order. A marker is a principal's position in the list:
//
//	accounts/<ID>/root
//	accounts/<ID>/user/<name>
//	accounts/<ID>/role/<name>
//	services/<name>
//	sessions/<role ID>:<name> or sessions/<ARN of a federated user>
//	grants/<ID>
//	stores/<name>
const (
	inAccounts = "accounts"
	inServices = "services"
	inSessions = "sessions"
	inGrants   = "grants"
	inStores   = "stores"
)

// candidates iterates over the principals that could be allowed, starting after a marker. For a
// position that has no such principal it yields the zero Principal, so that the position counts
// toward the page's limits.
func (w *whoQuery) candidates(after string) iter.Seq2[string, kms.Principal] {
	if _, ok := federationCallers[w.action.name]; ok {
		return w.providers(after)
	}
	names := []string{inAccounts, inServices, inSessions, inGrants, inStores}
	parts := []func(string, yield) bool{w.accounts, w.services, w.sessions, w.grants, w.stores}
	return func(yield func(string, kms.Principal) bool) {
		part, rest, _ := strings.Cut(after, "/")
		for i := max(0, slices.Index(names, part)); i < len(parts); i++ {
			if !parts[i](rest, func(marker string, p kms.Principal) bool { return yield(names[i]+"/"+marker, p) }) {
				return
			}
			rest = ""
		}
	}
}

// providers iterates over the identity providers of the role's account, each representing the
// callers that it authenticates. Their markers are numbers, because a URL may be too long for a
// marker.
func (w *whoQuery) providers(after string) iter.Seq2[string, kms.Principal] {
	arn, _ := kms.ParseARN(w.q.Resource)
	done, _ := strconv.Atoi(after)
	return func(yield func(string, kms.Principal) bool) {
		var all []string
		for _, p := range w.r.View.OpenIDProviders(arn.Account) {
			all = append(all, p.ARN())
		}
		for _, p := range w.r.View.SAMLProviders(arn.Account) {
			all = append(all, p.ARN())
		}
		for i := min(max(0, done), len(all)); i < len(all); i++ {
			if !yield(strconv.Itoa(i+1), simulatedProviderUser(arn.Account, all[i])) {
				return
			}
		}
	}
}

// yield receives a principal and its marker within a section, and reports whether to continue.
type yield func(marker string, p kms.Principal) bool

// whoBatchSize is how many records are read at a time.
const whoBatchSize = 100

func (w *whoQuery) accounts(after string, yield yield) bool {
	id, inside, _ := strings.Cut(after, "/")
	if w.onlyAccount != "" {
		return w.account(w.onlyAccount, inside, yield)
	}
	if id != "" && accountActive(w.r.View, id) && !w.account(id, inside, yield) {
		return false
	}
	for more := true; more; {
		var list []*fsm.Account
		list, more = w.r.View.Accounts(id, whoBatchSize)
		for _, a := range list {
			id = a.ID
			if a.Status == fsm.StatusActive && !w.account(id, "", yield) {
				return false
			}
		}
	}
	return true
}

func (w *whoQuery) account(id, after string, yield yield) bool {
	if after == "" && !yield(id+"/root", kms.RootPrincipal(id, "")) {
		return false
	}
	from, name, _ := strings.Cut(after, "/")
	for _, kind := range []string{"user", "role"} {
		if from == "role" && kind == "user" {
			continue
		}
		if from != kind {
			name = ""
		}
		for more := true; more; {
			var list []*fsm.Identity
			list, more = w.r.View.Identities(id, kinds[kind], name, whoBatchSize)
			for _, i := range list {
				name = strings.ToLower(i.Name)
				if !yield(id+"/"+kind+"/"+name, callerOf(i, "")) {
					return false
				}
			}
		}
	}
	return true
}

// services yields the cluster's service principals, which only key policies can allow.
func (w *whoQuery) services(after string, yield yield) bool {
	if w.resourcePolicy == nil || w.resourcePolicy.Kind != KindKey {
		return true
	}
	for _, name := range slices.Sorted(slices.Values(w.r.View.ServiceNames(w.r.View.Meta().OperatorAccount))) {
		if name <= after {
			continue
		}
		p, _, err := simulatedService(w.r.View, name)
		if err == nil && !yield(name, p) {
			return false
		}
	}
	return true
}

// sessions yields the sessions that the resource policy names or that may retire the question's
// grant. A role represents all other sessions.
func (w *whoQuery) sessions(after string, yield yield) bool {
	if w.resourcePolicy == nil {
		return true
	}
	policy, err := w.r.service.policy(w.r.View, w.resourcePolicy.hash, w.resourcePolicy.Kind.iamKind())
	if err != nil {
		return true // begin has already compiled it
	}
	names := slices.Clone(policy.Principals())
	if region, key := w.key(); w.q.GrantID != "" {
		g, _ := w.r.View.Grant(region, key, w.q.GrantID)                                         // begin has found it
		if own, _ := w.r.View.ListGranteeGrants(region, key, g.Retiring, "", 1); len(own) == 0 { // otherwise grants yields it
			names = append(names, g.Retiring)
		}
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if name > after && !yield(name, w.session(name)) {
			return false
		}
	}
	return true
}

// grants yields the sessions that the key's grants name.
func (w *whoQuery) grants(after string, yield yield) bool {
	if w.resourcePolicy == nil || w.resourcePolicy.Kind != KindKey {
		return true
	}
	region, key := w.key()
	for more := true; more; {
		var list []*fsm.Grant
		list, more = w.r.View.ListGrants(region, key, after, whoBatchSize)
		for _, g := range list {
			after = g.ID
			p := w.session(g.Grantee)
			if p.Type != "" {
				if first, _ := w.r.View.ListGranteeGrants(region, key, g.Grantee, "", 1); len(first) == 0 || first[0].ID != g.ID {
					p = kms.Principal{} // it is listed under another grant
				}
			}
			if !yield(after, p) {
				return false
			}
		}
	}
	return true
}

// key returns the Region and the ID of the resource, if that is a key.
func (w *whoQuery) key() (region, id string) {
	arn, _ := kms.ParseARN(w.q.Resource)
	return arn.Region, strings.TrimPrefix(arn.Resource, "key/")
}

// stores yields the key stores that contain the key.
func (w *whoQuery) stores(after string, yield yield) bool {
	if w.resourcePolicy == nil || w.resourcePolicy.Kind != KindKey {
		return true
	}
	arn, _ := kms.ParseARN(w.q.Resource)
	for _, s := range w.r.View.KeyStores(arn.Account) {
		if s.Name > after && slices.Contains(s.Keys, w.q.Resource) && !yield(s.Name, storePrincipal(s)) {
			return false
		}
	}
	return true
}

// session returns the role session or federated user that a policy or grant refers to by name. It
// returns the zero Principal for other names and for principals that no longer exist.
func (w *whoQuery) session(name string) kms.Principal {
	if !strings.Contains(name, ":") {
		return kms.Principal{}
	}
	p, ok, err := lookupPrincipal(w.r.View, name)
	if !ok || err != nil || p.BoundName() != name || !accountActive(w.r.View, p.Account) {
		return kms.Principal{}
	}
	return p
}
