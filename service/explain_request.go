package service

import (
	"cmp"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/admin"
)

// Question is a simulated request. It asks how one permission would be decided.
type Question struct {
	// Principal is the caller: the ARN of a user, a role, a session, a key store or an account's
	// root user, a unique ID, or a service principal. A role represents any of its sessions. Users
	// and roles may be named as "user/ann", "role/deploy" or "ann".
	Principal string
	Action    string // "kms:Decrypt", in any case
	// Resource is the ARN of the resource, or "*". Keys, aliases, users, groups and roles may be
	// given by a short name, such as "alias/orders".
	Resource string
	// Account and Region qualify names that are not ARNs. They default to the operator account and
	// us-east-1.
	Account, Region string
	// Context has condition keys, in lower case. They replace the values from the state. A
	// key without values is absent.
	Context map[string][]string
	// EncryptionContext has the encryption context pairs of Context with their names in the
	// original case, which matters to grants but not to conditions.
	EncryptionContext map[string]string
	// SessionPolicy is the text of the policy that Principal's session has; empty for none.
	SessionPolicy string
	// GrantID is the grant that kms:RetireGrant would retire. If it is empty, the result is the one
	// that holds for all grants on the key.
	GrantID string

	confinedTo string // the account that asks, if Request.Confine was called
}

// Explanation is the decision on a Question, with its reasons.
type Explanation struct {
	Principal awstypes.Principal
	// Action and Resource are the values that policies were evaluated for: the action in its
	// canonical spelling, and the key instead of its alias.
	Action, Resource string
	// Open is set if every authenticated caller may make the call, so no policy is evaluated.
	Open     bool
	Decision iam.Decision
	// Grant is the grant that allows the call, nil if none does. Grantee is its principal.
	Grant   *fsm.Grant
	Grantee string
	// Message is the AccessDeniedException's message, or empty if the call is allowed.
	Message string
	// Decisive is the policy whose statement decided, nil without one; Statement is
	// that statement, as JSON.
	Decisive  *Consulted
	Statement string
	// Nearest is the statement that comes closest to allowing an implicitly denied call, or nil.
	Nearest *admin.NearestStatement
	// Consulted are the policies that were checked, in this order: identity, groups,
	// boundary, key or role.
	Consulted []Consulted
	// Unbounded are the identity providers for which the role's trust policy admits every identity
	// that they authenticate (iam.Policy.Unbounded).
	Unbounded []string
	// Absent are the condition keys that policies use but neither the state nor the
	// question has a value for. They are in lower case and sorted.
	Absent []string
	// Key is the decision on the KMS subcall that the action makes (ResourceType.KeyUse), or nil.
	Key *Explanation
	// Obstacle is as in admin.ExplainResponse. Only Explain sets it.
	Obstacle string
}

// Explain decides the question as Scope.Do would decide a call, using the current call's View and
// time. It evaluates only policies and grants; a real call can also fail because of its key's state
// or its parameters.
//
// Some values exist only in a real call or session: parameters without a default, the source, and a
// session's policies, tags and age. They are absent unless the question supplies them.
//
// It returns NotFoundException if the principal, key, alias or role does not exist,
// ValidationException for an unknown action or a question that matches no possible call, and the
// usual errors for an invalid key identifier.
func (r *Request) Explain(q *Question) (*Explanation, error) {
	if err := r.service.checkAction(q.Action); err != nil {
		return nil, err
	}
	q, err := q.expandNames(r.View)
	if err != nil {
		return nil, err
	}
	principal, err := resolvePrincipal(r.View, q.Principal)
	if err == nil && q.SessionPolicy != "" {
		principal, err = withSessionPolicy(principal, q.SessionPolicy)
	}
	if err != nil {
		return nil, err
	}
	x, err := r.simulateCall(q, r.service.actionNamed(q.Action), principal, &simulatedContext{})
	if err != nil {
		return nil, err
	}
	if err := x.finish(); err != nil {
		return nil, err
	}
	x.out.Obstacle = r.obstacle(x)
	return x.out, x.explainKeyUse(q.confinedTo)
}

// finish adds the reasons to a decision.
func (x *explainer) finish() (err error) {
	if !x.out.Open {
		err = x.consult()
	}
	x.out.Absent = keyNames(x.call.simulated.absent)
	x.out.Nearest = x.nearest()
	return err
}

// simulateCall decides the question for one principal and action. It stores the question's
// condition keys in h.
func (r *Request) simulateCall(q *Question, a action, principal awstypes.Principal, h *simulatedContext) (*explainer, error) {
	if principal.Service != nil {
		var err error
		if principal, err = q.serviceCaller(r.View, principal); err != nil {
			return nil, err
		}
	}
	h.given, h.context, h.absent, h.unknown = q.Context, q.EncryptionContext, map[string]bool{}, map[string]bool{}
	x := &explainer{action: a, grantID: q.GrantID, out: &Explanation{Principal: principal, Action: a.name, Resource: q.Resource}}
	x.call = &Request{Call: &Call{Principal: principal}, View: r.View, Now: r.Now, service: r.service, op: a.simulatedOp(), simulated: h}
	return x, x.decide()
}

// An action is a permission, with the operation and the key rule that check it.
type action struct {
	name string
	op   *Operation // nil if no operation needs the action
	rule *keyRule   // nil if the action is not checked on a key
	open bool
}

// roleActions are the actions that a role's trust policy governs.
var roleActions = []string{"sts:AssumeRole", webIdentityAction, samlAction, tagSession, "sts:SetSourceIdentity"}

// Only callers authenticated by the matching kind of identity provider can perform these actions.
const (
	webIdentityAction = "sts:AssumeRoleWithWebIdentity"
	samlAction        = "sts:AssumeRoleWithSAML"
)

// federationCallers maps these actions to the type of their callers.
var federationCallers = map[string]awstypes.PrincipalType{webIdentityAction: awstypes.PrincipalWebIdentity, samlAction: awstypes.PrincipalSAML}

// tagSession is checked on a role, or on the federated user who gets the tags.
const tagSession = "sts:TagSession"

// operatorPrefix is the prefix of actions on the cluster.
const operatorPrefix = "kmsd:"

// rule returns the first key rule with the action, or nil.
func (r *Operation) rule(action string) *keyRule {
	for i := range r.keys {
		if r.keys[i].Action == action {
			return &r.keys[i]
		}
	}
	return nil
}

// simulatedOp returns the descriptor for a simulated call, which has no parameters.
func (a *action) simulatedOp() *Operation {
	op := new(Operation)
	if a.op != nil {
		op.Makes, op.Bounded, op.CallerAccount = a.op.Makes, a.op.Bounded, a.op.CallerAccount
	}
	return op
}

// tagKey is checked on "*" when CreateKey sets tags, and otherwise on a key.
const tagKey = "kms:TagResource"

// onWildcard reports whether some calls check the action on "*".
func (a *action) onWildcard() bool {
	return a.op == nil || a.name == tagKey || a.op.Identity == a.name
}

// explainer builds one Explanation.
type explainer struct {
	action  action
	grantID string       // Question.GrantID
	call    *Request     // the simulated call
	arn     awstypes.ARN // the resource; zero for "*"
	// resourcePolicy is nil if the resource has no policy.
	resourcePolicy *Consulted
	out            *Explanation
	// standIn is set if the caller's stored policies take no part in the decision.
	standIn bool
	// session, in and shown are as in scenario.
	session *[]iam.Attached
	in      any
	shown   string
	// authorize decides the call on the key, or the resource with a ResourceType, that decide has looked up. It is
	// nil for other resources.
	authorize func() (iam.Decision, error)
}

// decide finds the kind of the resource, and decides by the policies that apply to it.
func (x *explainer) decide() error {
	var ok bool
	x.arn, ok = awstypes.ParseARN(x.out.Resource)
	if !ok && x.out.Resource != "*" {
		return invalid("The value " + x.out.Resource + " at 'resource' is neither an ARN nor *.")
	}
	x.call.Region = cmp.Or(x.arn.Region, x.call.Region)
	isAlias := strings.HasPrefix(x.arn.Resource, awstypes.AliasPrefix)
	isKey := x.arn.Service == kmsService && (isAlias || strings.HasPrefix(x.arn.Resource, "key/"))
	a := &x.action
	onKey := isKey && (a.op == nil || a.rule != nil && !(isAlias && a.op.hasAlias))
	switch {
	case !x.call.canRequest(a.name):
		return invalid("Only OIDC and SAML identities can be allowed " + webIdentityAction + " or " + samlAction +
			" on a role: the principal must be the ARN of a provider of the matching type. To check what they can do after assuming the role, use the role as the principal.")
	case x.call.Principal.IsService() && !onKey:
		return invalid("A service has permissions only on keys: the resource must be the ARN of a key or of an alias.")
	case x.call.Principal.Type == awstypes.PrincipalKeyStore && !onKey:
		return invalid("A key store has permissions only on keys: the resource must be the ARN of a key or of an alias.")
	case x.grantID != "" && (a.rule == nil || a.rule.retires == nil):
		return invalid("A grant can be specified only with the action kms:RetireGrant.")
	case onKey && a.op == nil && !strings.HasPrefix(strings.ToLower(a.name), "kms:"):
		return unknownAction(a.name, nil) // no call checks another service's action on a key
	case a.open:
		x.out.Open, x.out.Decision.Allowed = true, true
		return nil
	case strings.HasPrefix(strings.ToLower(a.name), operatorPrefix) && (a.op == nil || a.op.Identity == ""):
		return x.onCluster()
	case slices.Contains(roleActions, a.name) && !(a.name == tagSession && isFederated(x.arn)):
		return x.onRole()
	case a.op != nil && a.op.on.Type != nil:
		return x.onResource()
	case onKey:
		return x.onKey()
	case a.rule != nil && !isKey && !(x.out.Resource == "*" && a.onWildcard()):
		return x.wrongResource("the ARN of a key or of an alias")
	case a.op != nil && a.rule == nil && !a.op.hasResource && x.out.Resource != "*":
		return x.wrongResource("*")
	}
	return x.onIdentity()
}

// canRequest reports whether a simulated caller can make calls that need the action. OIDC and SAML
// identities can only assume a role, through actions that no other caller can use.
func (r *Request) canRequest(action string) bool {
	if caller, ok := federationCallers[action]; ok {
		return r.Principal.Type == caller
	}
	return !r.Principal.IsExternalIdentity() || action != "sts:AssumeRole" && slices.Contains(roleActions, action)
}

// wrongResource returns the error for a question about a resource that the action is never checked
// on.
func (x *explainer) wrongResource(where string) error {
	return invalid("The action " + x.out.Action + " does not apply to " + x.out.Resource + ": the resource must be " + where + ".")
}

// conclude stores a decision. If it denies, refusal returns the error that a real call
// would get.
func (x *explainer) conclude(decision iam.Decision, refusal func() error) {
	x.out.Decision, x.resourcePolicy = decision, x.call.conditions.consulted()
	if !decision.Allowed {
		e, _ := awstypes.AsError(refusal())
		x.out.Message = e.Message
	}
}

func (x *explainer) onKey() error {
	r, rule := x.call, keyRule{Action: x.action.name, Aliases: true}
	if x.action.rule != nil {
		rule = *x.action.rule
	}
	if rule.granted != nil {
		rule.granted = func(any) fsm.GrantQuery { return r.simulated.grantQuery(strings.TrimPrefix(rule.Action, "kms:")) }
	}
	var key Key
	lookup := rule
	lookup.Aliases = rule.Aliases || !r.simulated.observed // a question may name the key in a way that a call may not
	if err := r.resolveARN(&key, &lookup, x.out.Resource); err != nil {
		return err
	}
	switch {
	case key.Key == nil && key.Alias != "":
		return aliasNotFound(x.out.Resource)
	case key.Key == nil, !accountActive(r.View, key.Account):
		return keyNotFound(x.out.Resource)
	}
	if x.grantID != "" {
		key.Grant, _ = r.View.Grant(key.Region, key.ID, x.grantID)
		if key.Grant == nil {
			return GrantNotFound(x.grantID)
		}
	}
	own := defaultConditions(rule.conditions)
	if !slices.Contains(key.Key.Spec.EncryptionAlgorithms(), awstypes.EncryptSymmetricDefault) {
		own = withoutKey(own, "kms:encryptionalgorithm") // whose default does not work with the key
	}
	rule.conditions = func(any) func(string) []string { return own }
	if x.in != nil && x.action.rule != nil {
		x.useParameters(&rule, &key)
	}
	x.authorize = func() (iam.Decision, error) { return r.service.decideKey(r, &rule, &key, nil) }
	decision, err := x.authorize()
	if err != nil {
		return err
	}
	x.out.Resource = key.Key.ARN()
	if decision.Ground == iam.ByGrant {
		x.out.Grant, _ = r.View.Grant(key.Region, key.ID, cmp.Or(decision.Policy, x.grantID))
		x.out.Grantee = ShowPrincipal(r.View, x.out.Grant.GranteeName())
	}
	x.conclude(decision, func() error { return r.keyDenial(&rule, &key, decision) })
	return nil
}

func (x *explainer) onRole() error {
	r := x.call
	if x.arn.Service != "iam" || !strings.HasPrefix(x.arn.Resource, "role/") {
		return x.wrongResource("the ARN of a role")
	}
	role, ok := r.Role(x.out.Resource)
	if !ok {
		return notFound("role", x.out.Resource)
	}
	decision, err := r.service.decideRole(r, x.action.name, role, r.simulated.claims(r.Principal.Web))
	if err != nil {
		return err
	}
	if err := r.CheckAssumes(); err != nil {
		x.conclude(iam.Decision{}, func() error { return err })
		return nil
	}
	x.conclude(decision, func() error { return r.RoleDenied(x.action.name, role.ARN()) })
	return nil
}

func (x *explainer) onCluster() error {
	r, arn := x.call, x.call.clusterARN()
	if x.out.Resource != "*" && x.out.Resource != arn {
		return x.wrongResource(arn)
	}
	cluster := Resource{ARN: arn}
	decision, err := r.service.decideOperator(r, x.action.name, &cluster)
	if err != nil {
		return err
	}
	x.out.Resource = arn
	x.conclude(decision, func() error { return r.denial(decision, x.action.name, &cluster) })
	return nil
}

// iamRegion is the Region of IAM's calls.
const iamRegion = "us-east-1"

func (x *explainer) onIdentity() error {
	r, res := x.call, Resource{ARN: x.out.Resource}
	switch {
	case awstypes.ValidAccount(x.arn.Account) && x.arn.Account != r.Principal.Account:
		return invalid("The resource " + x.out.Resource + " is not in the principal's account, and the action " +
			x.action.name + " does not support cross-account access.")
	case x.action.name == tagKey:
		res.unnamed = true
	case strings.HasPrefix(x.action.name, "iam:"):
		r.Region = iamRegion
		res = x.entity()
	case x.arn.Service == kmsService:
		if key, ok := storedKey(r.View, res.ARN); ok {
			res.Tags = r.View.Tags(key.Region, key.ID)
		}
	}
	decision, err := r.service.decideOn(r, x.action.name, &res, x.paramConditions())
	if err != nil {
		return err
	}
	if err := x.checkCredentials(); err != nil && decision.Allowed {
		x.conclude(iam.Decision{}, func() error { return err })
		return nil
	}
	x.conclude(decision, func() error { return r.denial(decision, x.action.name, &res) })
	return nil
}

// checkCredentials returns the error that the caller gets because of its kind of credentials,
// regardless of its policies.
func (x *explainer) checkCredentials() error {
	switch op := x.action.op; {
	case op != nil && op.rejectsSession(&x.call.Principal):
		return errUnrecognized
	case x.action.name == "sts:GetWebIdentityToken":
		return x.call.CheckIdentityToken()
	}
	return nil
}

// paramConditions returns the default condition keys of the parameters, for actions that only
// identity policies govern.
func (x *explainer) paramConditions() func(key string) []string {
	op := x.action.op
	if x.action.name == tagKey {
		op = x.call.service.actionNamed("kms:CreateKey").op
	}
	// By default no key is a multi-Region key, and a replica has its primary's spec.
	if _, given := x.call.simulated.given["kms:multiregionkeytype"]; given || op == nil {
		return noConditions
	}
	return defaultConditions(op.conditions)
}

// defaultConditions returns the condition keys of a call that omits all its parameters. Only
// optional parameters with a default supply one. A required parameter has an empty value, which
// counts as absent.
func defaultConditions(conditions func(in any) func(key string) []string) func(key string) []string {
	if conditions == nil {
		return noConditions
	}
	own := conditions(nil)
	return func(key string) []string {
		if values := own(key); !slices.Contains(values, "") {
			return values
		}
		return nil
	}
}

// withoutKey hides one condition key.
func withoutKey(own func(string) []string, hidden string) func(key string) []string {
	return func(key string) []string {
		if key == hidden {
			return nil
		}
		return own(key)
	}
}

func invalid(message string) error {
	return &awstypes.Error{Code: awstypes.CodeValidation, Message: message}
}
