package admin

import "github.com/kmsd/kmsd/wire"

// ExplainAllowedRequest lists who may perform an action, and why. ExplainAccessAllowed is the same within the
// caller's account. The fields are as in ExplainRequest.
type ExplainAllowedRequest struct {
	Action   string              `json:"action"`
	Resource string              `json:"resource"`
	Account  *string             `json:"account,omitempty"`
	Region   *string             `json:"region,omitempty"`
	Context  map[string][]string `json:"context,omitempty"`
	GrantID  *string             `json:"grantId,omitempty"`
	// Marker is the NextMarker of the previous page; nil for the first one.
	Marker *string `json:"marker,omitempty"`
}

// ExplainAllowedResponse is a page of allowed principals: root users, users and roles by account,
// then services, then sessions that policies and grants name, then key stores. A page can be empty
// without being the last one.
type ExplainAllowedResponse struct {
	// Action, Resource and Obstacle are ExplainResponse's.
	Action   string             `json:"action"`
	Resource string             `json:"resource"`
	Obstacle string             `json:"obstacle,omitempty"`
	Allowed  []AllowedPrincipal `json:"allowed"`
	// NextMarker gets the next page; empty on the last one.
	NextMarker string `json:"nextMarker,omitempty"`
}

// AllowedPrincipal is an allowed principal, with the statement or grant that allows it. If it has
// neither, it is an account's root user or a key store that includes the key.
type AllowedPrincipal struct {
	Principal PrincipalSeen `json:"principal"`
	// If lists the lowercase condition keys whose values in an actual call decide whether it is
	// allowed. It can also hold "its session policy" for a federated user and "its rules" for a key
	// store. It is absent if every call is allowed.
	If        []string      `json:"if,omitempty"`
	Statement *StatementRef `json:"statement,omitempty"`
	GrantID   string        `json:"grantId,omitempty"`
	// External is set by ExplainAccessAllowed for a service, a principal of another account, or "*" for any
	// other account. Only the resource's policy and grants were evaluated for it.
	External bool `json:"external,omitempty"`
	// Key says what allows the use of the KMS key behind a secret or a parameter.
	Key *AllowedKey `json:"key,omitempty"`
}

// AllowedKey is a key, with the statement or grant that allows its use.
type AllowedKey struct {
	Resource  string        `json:"resource"`
	Statement *StatementRef `json:"statement,omitempty"`
	GrantID   string        `json:"grantId,omitempty"`
}

// StatementRef names a statement of a policy.
type StatementRef struct {
	Policy string `json:"policy"`     // as in PolicyResult
	Holder string `json:"attachedTo"` // as in PolicyResult
	Index  int    `json:"index"`      // from 0
	Sid    string `json:"sid,omitempty"`
}

// ruleMarker limits a pagination marker. The longest one names a role session.
var ruleMarker = wire.TextRule{Min: 1, Max: 256}

func (v *ExplainAllowedRequest) check(c *wire.Checker) {
	requiredText(c, "action", v.Action, &ruleAction)
	requiredText(c, "resource", v.Resource, &ruleResource)
	c.OptionalText("account", v.Account, &ruleAccountID)
	c.OptionalText("region", v.Region, &ruleRegion)
	c.OptionalText("grantId", v.GrantID, &ruleGrantID)
	c.OptionalText("marker", v.Marker, &ruleMarker)
	checkContext(c, v.Context)
}

// AppendJSON implements wire.Response.
func (v *ExplainAllowedResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }
