package admin

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/kmsd/kmsd/wire"
)

// The bounds of an ExplainRequest.
const (
	MaxContextKeys   = 50
	MaxContextValues = 50
	maxContextKey    = 512  // characters
	maxContextValue  = 2048 // characters
	maxSessionPolicy = 8192 // characters
)

// ExplainRequest asks how an authorization request would be decided, and why. ExplainAccess is the same within the
// caller's account, which is then the default.
type ExplainRequest struct {
	// Principal is the ARN of a user, a role (any session of it), a session, a key store or an
	// account's root user, a unique id, or the name of a user or a role: "ann" or, where
	// there are both, "user/ann". 1 to 2,048 printable ASCII characters.
	Principal string `json:"principal"`
	Action    string `json:"action"` // "kms:Decrypt": at most 128 characters
	// Resource is the ARN of the action's resource, "*", or a name such as "alias/orders". It has
	// at most 2,048 characters.
	Resource string `json:"resource"`
	// Account and Region qualify names that are not ARNs. The defaults are the operator account and
	// us-east-1.
	Account *string `json:"account,omitempty"`
	Region  *string `json:"region,omitempty"`
	// Context maps condition keys to values that override those derived from the state. A key
	// without values is treated as absent. It has at most 50 keys of 512 characters, each with 50
	// values of 2,048 characters. Names must differ in more than case.
	Context map[string][]string `json:"context,omitempty"`
	// SessionPolicy is the policy document of the principal's session: at most 8,192 characters.
	SessionPolicy *string `json:"sessionPolicy,omitempty"`
	// GrantID is the grant that kms:RetireGrant would retire.
	GrantID *string `json:"grantId,omitempty"`
}

// The values of PolicyResult.Kind.
const (
	PolicyIdentity = "identity"
	PolicyBoundary = "boundary"
	PolicyKey      = "key"
	PolicyTrust    = "trust"
	PolicySession  = "session"
	PolicyResource = "resource"
)

// ExplainResponse is a decision with its reasons. It can show policies of any account.
type ExplainResponse struct {
	Allowed bool `json:"allowed"`
	// Explicit reports that a statement decided. Otherwise the request was allowed by a grant,
	// allowed for an account's root user, or implicitly denied.
	Explicit bool `json:"explicit"`
	// Ground is the kind of policy that decided, or that lacks an allow: "identity-based policy",
	// "resource-based policy", "permissions boundary", "session policy", "grant" or "key store". It
	// is absent if no policy applied.
	Ground string `json:"ground,omitempty"`
	// Statement is the one that decided; absent without one.
	Statement *Statement `json:"statement,omitempty"`
	// Nearest is the statement that comes closest to allowing an implicitly denied request, if any does.
	Nearest *NearestStatement `json:"nearest,omitempty"`
	// Grant is the one that allows; absent where none does.
	Grant *GrantSeen `json:"grant,omitempty"`
	// Message is the AccessDeniedException's message. It is absent if the request is allowed.
	Message   string        `json:"message,omitempty"`
	Principal PrincipalSeen `json:"principal"`
	// Action and Resource are the values that the policies were evaluated for: the action in its
	// canonical spelling, and the key that an alias refers to.
	Action   string `json:"action"`
	Resource string `json:"resource"`
	// Policies lists the evaluated policies: the principal's own, its groups', its boundary, then
	// the key's or the role's.
	Policies []PolicyResult `json:"policies"`
	// AbsentKeys lists the lowercase condition keys that policies refer to but that neither the
	// state nor the request supplies.
	AbsentKeys []string `json:"absentContextKeys,omitempty"`
	// Unbounded lists the ARNs of the identity providers for which a role's trust policy admits
	// every subject, because it checks at most the audience.
	Unbounded []string `json:"unboundedProviders,omitempty"`
	// Key is the decision on the KMS key behind a secret, a parameter or a KMIP object, which must allow the call too.
	Key *ExplainResponse `json:"key,omitempty"`
	// KeyState is the state of the key in Resource, if the action fails in that state. It is absent unless the
	// caller may describe the key in its own account.
	KeyState string `json:"keyState,omitempty"`
	// Obstacle completes "The call fails while …", if it does so whoever makes it: because of the state of its key, or
	// because its secret is scheduled for deletion. It is absent unless the caller may describe that key or secret.
	Obstacle string `json:"obstacle,omitempty"`
	// Repairs are the commands that together allow a denied call, including the use of Key. They are absent if
	// the call lacks more than an Allow, or if no command gives that.
	Repairs []Repair `json:"repairs,omitempty"`
}

// Repair is a kmsd command that gives a missing permission.
type Repair struct {
	// Arguments are the words after "kmsd", unquoted and without an endpoint. The flags come last, and each is
	// followed by its value. No other word begins with a dash.
	Arguments []string `json:"arguments"`
	// Effect completes "That lets …". A command allows more than the one call.
	Effect string `json:"effect"`
	// MayRun is set for a share that the caller may make itself. Other commands are for an administrator.
	MayRun bool `json:"mayRun,omitempty"`
}

// Statement is a statement of a policy.
type Statement struct {
	Policy string `json:"policy"`     // as in PolicyResult
	Holder string `json:"attachedTo"` // as in PolicyResult
	Index  int    `json:"index"`      // from 0
	Sid    string `json:"sid,omitempty"`
	// Text is the statement itself.
	Text json.RawMessage `json:"text"`
}

// NearestStatement points at an Allow statement that does not apply because of one element. It omits the
// statement's text, which can name other resources or hold a confidential value such as an external ID.
type NearestStatement struct {
	Policy string `json:"policy"`     // as in PolicyResult
	Holder string `json:"attachedTo"` // as in PolicyResult
	Index  int    `json:"index"`      // from 0
	// Element is "Principal", "Action", "Resource" or "Condition", also for their Not forms.
	Element string `json:"element"`
	// ConditionKey is the lowercase key of the first condition that does not hold.
	ConditionKey string `json:"conditionKey,omitempty"`
	Mistake      string `json:"mistake,omitempty"`
}

// The values of NearestStatement.Mistake.
const (
	MistakeAlias        = "AliasAsKey"          // the statement names an alias of the key
	MistakeSecretSuffix = "SecretWithoutSuffix" // it names the secret without the random end of its ARN
)

// GrantSeen is a grant that allows the request.
type GrantSeen struct {
	ID   string `json:"id"`
	Name string `json:"name,omitempty"`
	// Grantee is the ARN that the grant names: the principal, its role or its account.
	Grantee    string   `json:"granteePrincipal"`
	Operations []string `json:"operations"`
}

// PrincipalSeen is a principal as policies see it.
type PrincipalSeen struct {
	Type     string `json:"type"` // Root, IAMUser, AssumedRole, FederatedUser, AWSService or KeyStore
	ARN      string `json:"arn"`
	UniqueID string `json:"uniqueId"`
}

// PolicyResult is the evaluation result of one policy.
type PolicyResult struct {
	Kind   string `json:"kind"`
	Policy string `json:"policy"` // an inline policy's name, or an ARN
	// Holder is the ARN of the user, group, role or key that has it.
	Holder string `json:"attachedTo"`
	// Allows and Denies report the effects of this policy's statements, regardless of other
	// policies.
	Allows bool `json:"allows"`
	Denies bool `json:"denies"`
}

var (
	rulePrincipal     = wire.TextRule{Min: 1, Max: 2048, Pattern: matching("[!-~]+")}
	ruleAction        = wire.TextRule{Min: 3, Max: 128, Pattern: matching("[a-zA-Z0-9-]+:[a-zA-Z0-9]+")}
	ruleResource      = wire.TextRule{Min: 1, Max: 2048}
	ruleSessionPolicy = wire.TextRule{Min: 1, Max: maxSessionPolicy, Hidden: true}
	ruleGrantID       = wire.TextRule{Min: 64, Max: 64, Pattern: matching("[0-9a-f]+")}
	// Values can be confidential: no message repeats them.
	ruleContextValue  = wire.TextRule{Max: maxContextValue, Hidden: true}
	ruleContextValues = wire.ListRule{Max: MaxContextValues, Element: &ruleContextValue}
	ruleContextKey    = wire.TextRule{Min: 3, Max: maxContextKey, Pattern: matchingAs("[a-zA-Z0-9._~/%-]+:.+", "(?s)[a-zA-Z0-9._~/%-]+:.+"), Hidden: true}
)

func (v *ExplainRequest) check(c *wire.Checker) {
	requiredText(c, "principal", v.Principal, &rulePrincipal)
	requiredText(c, "action", v.Action, &ruleAction)
	requiredText(c, "resource", v.Resource, &ruleResource)
	c.OptionalText("account", v.Account, &ruleAccountID)
	c.OptionalText("region", v.Region, &ruleRegion)
	c.OptionalText("sessionPolicy", v.SessionPolicy, &ruleSessionPolicy)
	c.OptionalText("grantId", v.GrantID, &ruleGrantID)
	checkContext(c, v.Context)
}

func checkContext(c *wire.Checker, context map[string][]string) {
	for _, key := range slices.Sorted(maps.Keys(context)) {
		c.OptionalText("context", &key, &ruleContextKey)
		c.Texts("context", context[key], &ruleContextValues)
	}
}

// AppendJSON implements wire.Response.
func (v *ExplainResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }
