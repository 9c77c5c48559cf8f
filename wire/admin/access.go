package admin

import "github.com/kmsd/kmsd/wire"

// maxAccessChecks bounds the checks of one CheckAccessRequest.
const maxAccessChecks = 100

// CheckAccessRequest asks which actions the caller itself is allowed.
type CheckAccessRequest struct {
	Checks []AccessCheck `json:"checks"` // 1 to 100
}

// AccessCheck is an action on a resource. Both are as in ExplainRequest, and short names refer to
// the caller's account and the call's Region.
type AccessCheck struct {
	Action   string  `json:"action"`
	Resource *string `json:"resource,omitempty"` // the default is "*"
	// New asks about a resource that the caller is about to create, in place of Resource.
	New *bool `json:"new,omitempty"`
}

// CheckAccessResponse has a result for each check, in the same order.
type CheckAccessResponse struct {
	Results []AccessResult `json:"results"`
}

// AccessResult is the result of one check.
type AccessResult struct {
	AccessCheck
	Decision string `json:"decision"` // DecisionAllowed, DecisionDenied or DecisionMaybe
}

// The decisions of AccessResult and ExplainDenialResponse.
const (
	DecisionAllowed = "allowed"
	DecisionDenied  = "denied"
	// DecisionMaybe means that the call's parameters or another account decide.
	DecisionMaybe = "maybe"
	// DecisionUndetermined means that an audit record lacks something that decides.
	DecisionUndetermined = "undetermined"
)

var ruleChecks = wire.ListRule{Min: 1, Max: maxAccessChecks}

func (v *CheckAccessRequest) check(c *wire.Checker) {
	c.Required("checks", v.Checks != nil)
	c.List("checks", v.Checks != nil, len(v.Checks), &ruleChecks)
	for i := range v.Checks {
		c.EnterElement("checks", i)
		requiredText(c, "action", v.Checks[i].Action, &ruleAction)
		c.OptionalText("resource", v.Checks[i].Resource, &ruleResource)
		c.Leave()
	}
}

// AppendJSON implements wire.Response.
func (v *CheckAccessResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }
