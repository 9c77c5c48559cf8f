package service

import (
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// kinds are the kinds of identities by their names in ARNs.
var kinds = map[string]fsm.IdentityKind{"user": fsm.KindUser, "group": fsm.KindGroup, "role": fsm.KindRole}

// anySession is the name of a simulated role session. No real session can have it, so no policy
// names it.
const anySession = "*"

// resolvePrincipal returns the caller that a question names. It returns NotFoundException if the
// caller does not exist, and ValidationException if the text cannot name a caller or the account is
// closed.
func resolvePrincipal(view *fsm.View, text string) (awstypes.Principal, error) {
	p, ok, err := lookupPrincipal(view, text)
	switch {
	case err != nil:
		return p, err
	case !ok:
		return p, notFound("principal", text)
	case !accountActive(view, p.Account):
		return p, invalid("The account " + p.Account + " is closed: its principals cannot make requests.")
	}
	return p, nil
}

func notFound(what, name string) error {
	return &awstypes.Error{Code: awstypes.CodeNotFound, Message: "The " + what + " " + name + " does not exist."}
}

func lookupPrincipal(view *fsm.View, text string) (p awstypes.Principal, ok bool, err error) {
	id, session, _ := strings.Cut(text, ":")
	arn, isARN := awstypes.ParseARN(text)
	kind, name, _ := strings.Cut(arn.Resource, "/")
	account := arn.Account
	switch {
	case awstypes.ValidAccount(text):
		return simulatedRoot(view, text)
	case !isARN && strings.HasSuffix(text, awstypes.ServiceSuffix):
		return simulatedService(view, strings.TrimSuffix(text, awstypes.ServiceSuffix))
	case isPrincipalID(text):
		i, found := view.Identity(id)
		return callerOf(i, session), found, nil
	case !isARN || arn.Partition != awstypes.Partition || arn.Region != "" || !awstypes.ValidAccount(account):
	case arn.Service == "iam" && arn.Resource == "root":
		return simulatedRoot(view, account)
	case arn.Service == "iam" && (kind == "user" || kind == "role"):
		i, found := identityNamed(view, account, kinds[kind], name)
		return callerOf(i, ""), found && i.ARN() == text, nil
	case arn.Service == "iam" && kind == "oidc-provider":
		_, found := view.OpenIDProvider(account, name)
		return simulatedProviderUser(account, text), found, nil
	case arn.Service == "iam" && kind == "saml-provider":
		_, found := view.SAMLProvider(account, name)
		return simulatedProviderUser(account, text), found, nil
	case arn.Service == "sts" && kind == "assumed-role":
		role, session, _ := strings.Cut(name, "/")
		if session == "" || strings.Contains(session, "/") {
			break
		}
		i, found := identityNamed(view, account, fsm.KindRole, role)
		return callerOf(i, session), found && i.Name == role, nil
	case arn.Service == "kmsd" && kind == "key-store":
		store, found := view.XKSProxyStore(account, name)
		if found {
			p = storePrincipal(store)
		}
		return p, found, nil
	case isFederated(arn):
		_, found := view.Account(account)
		return simulatedFederatedUser(account, name), found, nil
	}
	return p, false, invalidPrincipal(text)
}

// isPrincipalID reports whether the text has the form of the unique ID of a user, a role or a session.
func isPrincipalID(text string) bool {
	id, session, isSession := strings.Cut(text, ":")
	return strings.HasPrefix(id, "AIDA") && !isSession || strings.HasPrefix(id, "AROA") && session != "" == isSession
}

func invalidPrincipal(text string) error {
	return invalid("The value " + text +
		" at 'principal' must be a unique ID, a service principal, or the ARN of a user, a role, a session or an account's root user.")
}

// simulatedProviderUser represents any caller whom the identity provider with the ARN
// authenticates.
func simulatedProviderUser(account, provider string) awstypes.Principal {
	p := (&awstypes.WebIdentity{Provider: provider}).Principal(account)
	p.ARN, p.UniqueID = provider, ""
	return p
}

// isFederated reports whether the ARN is that of a federated user.
func isFederated(arn awstypes.ARN) bool {
	name, ok := strings.CutPrefix(arn.Resource, "federated-user/")
	return ok && arn.Service == "sts" && name != "" && !strings.Contains(name, "/")
}

// simulatedFederatedUser returns a federated user of whom only the name is known, because the
// issuer and the session policies exist only in a real token. It has the permissions that resource
// policies and grants give to that name.
func simulatedFederatedUser(account, name string) awstypes.Principal {
	return awstypes.Principal{
		Type: awstypes.PrincipalFederated, Account: account, UniqueID: account + ":" + name,
		ARN: awstypes.FederatedARN(account, name), Session: new(awstypes.Session),
	}
}

// sessionPolicy is the name of a session's inline policy in decisions and explanations.
const sessionPolicy = "session policy"

// withSessionPolicy adds an inline policy to a simulated session, or returns ValidationException. A
// federated user's session is assumed to come from the root user, which gives it the most that this
// policy can allow.
func withSessionPolicy(p awstypes.Principal, text string) (awstypes.Principal, error) {
	if p.Session == nil {
		return p, invalid("Only roles, their sessions, federated users and services have session policies.")
	}
	if _, err := iam.Parse(text, iam.IdentityPolicy); err != nil {
		e, _ := awstypes.AsError(err)
		return p, invalid("The session policy is malformed: " + e.Message)
	}
	p.Session = &awstypes.Session{Policies: []string{text}}
	if p.Type == awstypes.PrincipalFederated {
		p.Session.IssuerID = p.Account
	}
	return p, nil
}

func simulatedRoot(view *fsm.View, account string) (awstypes.Principal, bool, error) {
	if _, ok := view.Account(account); !ok {
		return awstypes.Principal{}, false, notFound("account", account)
	}
	return awstypes.RootPrincipal(account, ""), true, nil
}

// simulatedService returns a session of the service's role.
func simulatedService(view *fsm.View, name string) (awstypes.Principal, bool, error) {
	operator := view.Meta().OperatorAccount
	role, ok := view.ServiceRole(operator, name)
	p := callerOf(role, "")
	if ok {
		p.Service = &awstypes.Service{Name: name, Operator: operator, Session: p.ARN}
	}
	return p, ok, nil
}

// serviceCaller returns the service principal as it would call: in the resource's Region, on behalf
// of the account that the question gives as kms:CallerAccount, or else of the resource's account.
func (q *Question) serviceCaller(view *fsm.View, p awstypes.Principal) (awstypes.Principal, error) {
	arn, _ := awstypes.ParseARN(q.Resource)
	s := *p.Service
	s.Caller = arn.Account
	if given := q.Context["kms:calleraccount"]; len(given) == 1 {
		s.Caller = given[0]
	}
	if !accountActive(view, s.Caller) {
		return p, invalid("A service must call on behalf of an active account: the key's account, or the one given as kms:CallerAccount.")
	}
	p.Service = &s
	return p.AsService(arn.Region), nil
}

// callerOf returns the user, or a session of the role.
func callerOf(i *fsm.Identity, session string) awstypes.Principal {
	switch {
	case i == nil:
		return awstypes.Principal{}
	case i.Kind == fsm.KindUser:
		return awstypes.Principal{Type: awstypes.PrincipalUser, Account: i.Account, UniqueID: i.ID, ARN: i.ARN()}
	case session == "":
		session = anySession
	}
	return awstypes.Principal{
		Type: awstypes.PrincipalAssumedRole, Account: i.Account, UniqueID: i.ID + ":" + session, ARN: awstypes.SessionARN(i.Account, i.Name, session),
		RoleID: i.ID, RoleARN: i.ARN(), Session: new(awstypes.Session),
	}
}

// PolicyKind is the role that a policy plays in a decision.
type PolicyKind uint8

// The kinds of policies that decisions use.
const (
	KindIdentity PolicyKind = iota + 1
	KindBoundary
	KindKey
	KindTrust
	KindSession
	KindResource
)

// iamKind returns the kind that a resource policy is compiled as.
func (k PolicyKind) iamKind() iam.Kind {
	switch k {
	case KindTrust:
		return iam.TrustPolicy
	case KindResource:
		return iam.ResourcePolicy
	}
	return iam.KeyPolicy
}

// Consulted is a policy that was evaluated for a decision.
type Consulted struct {
	Kind PolicyKind
	// Name is an inline policy's name, a managed policy's ARN, or "default" for a key policy.
	Name string
	// Holder is the ARN of the user, group, role or resource that the policy is attached to.
	Holder string
	// Allows and Denies report whether a statement of this policy allows or denies the
	// action, whatever other policies say.
	Allows, Denies bool

	policy       *iam.Policy
	ground       iam.DecisionSource
	decisionName string   // the name that iam.Decision uses
	hash         [32]byte // of the text; zero for an AWS managed policy
	given        string   // the text of a policy that came with the question
}

// consult is like findDecisive, and adds the text of the statement that decided.
func (x *explainer) consult() error {
	if err := x.findDecisive(); err != nil || x.out.Decisive == nil {
		return err
	}
	text, err := x.text(x.out.Decisive)
	if err != nil {
		return err
	}
	x.out.Statement = iam.StatementText(text, x.out.Decision.Statement)
	return nil
}

// findDecisive lists the policies that the decision has used, and finds the one that decided.
func (x *explainer) findDecisive() error {
	if err := x.consultOwn(); err != nil {
		return err
	}
	if p := &x.call.Principal; p.Session != nil && len(p.Session.Policies) > 0 {
		c := Consulted{
			Kind: KindSession, Name: sessionPolicy, Holder: p.ARN,
			ground: iam.BySession, decisionName: sessionPolicy, given: p.Session.Policies[0],
		}
		x.add(c, x.call.subject.Session[0].Policy)
	}
	if g := x.resourcePolicy; g != nil {
		policy, err := x.call.service.policy(x.call.View, g.hash, g.Kind.iamKind())
		if err != nil {
			return err
		}
		x.add(*g, policy)
		if g.Kind == KindTrust {
			x.out.Unbounded = policy.Unbounded()
		}
	}
	d := &x.out.Decision
	for i := range x.out.Consulted {
		if c := &x.out.Consulted[i]; d.Decided() && x.out.Decisive == nil && c.ground == d.Ground && c.decisionName == d.Policy {
			x.out.Decisive = c
		}
	}
	return nil
}

func (x *explainer) add(c Consulted, policy *iam.Policy) {
	c.policy = policy
	c.Allows, c.Denies = policy.Effects(&x.call.authzRequest, &x.call.subject)
	x.out.Consulted = append(x.out.Consulted, c)
}

// consultOwn lists the policies of a user and its groups, or of a role, and the
// boundary.
func (x *explainer) consultOwn() error {
	r := x.call
	id, _, _ := strings.Cut(r.Principal.UniqueID, ":")
	identity, ok := r.View.Identity(id)
	if !ok || x.standIn || r.Principal.Type == awstypes.PrincipalKeyStore {
		return nil // a root user, a federated user or a key store
	}
	holders := []*fsm.Identity{identity}
	for _, id := range identity.Groups {
		group, _ := r.View.Identity(id) // it exists: subject has read it
		holders = append(holders, group)
	}
	for _, holder := range holders {
		if err := x.consultHolder(holder); err != nil {
			return err
		}
	}
	if b := r.subject.Boundary; b.Policy != nil {
		x.add(Consulted{
			Kind: KindBoundary, Name: b.Name, Holder: identity.ARN(),
			ground: iam.ByBoundary, decisionName: b.Name, hash: r.managedHash(b.Name),
		}, b.Policy)
	}
	return nil
}

// consultHolder lists an identity's own policies, in the order of attachDirect.
func (x *explainer) consultHolder(holder *fsm.Identity) error {
	r := x.call
	var own iam.Subject
	if err := r.service.attachDirect(r.View, &own, holder); err != nil {
		return err
	}
	for i, p := range own.Identity {
		c := Consulted{Kind: KindIdentity, Name: p.Name, Holder: holder.ARN(), ground: iam.ByIdentity, decisionName: p.Name}
		if i < len(holder.Inline) {
			c.Name, c.hash = holder.Inline[i].Name, holder.Inline[i].Hash
		} else {
			c.hash = r.managedHash(p.Name)
		}
		x.add(c, p.Policy)
	}
	return nil
}

// managedHash returns the hash of the default version of a managed policy. It is zero for
// policies that AWS manages.
func (r *Request) managedHash(arn string) (hash [32]byte) {
	if record, ok := r.View.ManagedPolicy(arn); ok {
		version, _ := record.Version(record.Default)
		hash = version.Hash
	}
	return hash
}

// text returns the display form of a policy.
func (x *explainer) text(c *Consulted) (string, error) {
	if c.given != "" {
		return c.given, nil
	}
	if p, ok := iam.AWSManaged(c.Name); ok {
		return p.Text, nil
	}
	text, ok := x.call.View.PolicyText(c.hash)
	if !ok {
		panic("kmsd: a record without its policy's text")
	}
	if c.ground == iam.ByKeyPolicy {
		return ShowPolicy(x.call.View, text)
	}
	return text, nil
}
