package admin

import "github.com/kmsd/kmsd/wire"

// maxAccessChecks bounds the checks of one CheckAccessRequest.
const maxAccessChecks = 100

// CheckAccessRequest is POST /v1/access/check. It asks which actions the caller itself is allowed.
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

const messageTooManyChecks = "Payload contains too many checks"

var ruleChecks = wire.ListRule{Min: 1, Max: maxAccessChecks}

// Decode implements wire.Request.
func (v *CheckAccessRequest) Decode(body []byte) error {
	var problem string
	err := decode(body, v.check, member{"checks", func(r *wire.Reader) { v.Checks, problem = readChecks(r) }})
	if problem != "" {
		err = &wire.SerializationError{Message: problem}
	}
	return zeroOnError(v, err)
}

func (v *CheckAccessRequest) check(c *wire.Checker) {
	c.Required("checks", v.Checks != nil)
	c.List("checks", v.Checks != nil, len(v.Checks), &ruleChecks)
	for i := range v.Checks {
		c.EnterElement("checks", i)
		c.RequiredText("action", &v.Checks[i].Action, &ruleAction)
		c.OptionalText("resource", v.Checks[i].Resource, &ruleResource)
		c.Leave()
	}
}

// readChecks reads a list of at most maxAccessChecks. It returns nil for null.
func readChecks(r *wire.Reader) (checks []AccessCheck, problem string) {
	if !r.Array() {
		return nil, ""
	}
	checks = []AccessCheck{}
	for n := 0; r.More(n); n++ {
		check := AccessCheck{Action: wire.Absent}
		switch wrong := check.read(r); {
		case wrong != "":
			problem = wrong
		case len(checks) == maxAccessChecks:
			problem = messageTooManyChecks
		default:
			checks = append(checks, check)
		}
	}
	return checks, problem
}

func (v *AccessCheck) read(r *wire.Reader) (problem string) {
	return readMembers(r,
		member{"action", func(r *wire.Reader) { v.Action = r.Text() }},
		member{"resource", func(r *wire.Reader) { v.Resource = r.OptionalText() }},
		member{"new", func(r *wire.Reader) { v.New = r.Bool() }},
	)
}

// AppendJSON implements wire.Response.
func (v *CheckAccessResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }
