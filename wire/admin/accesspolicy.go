package admin

import (
	"time"

	"github.com/kmsd/kmsd/wire"
)

// CheckKeyPolicyRequest validates a policy as PutKeyPolicy does, and changes nothing.
type CheckKeyPolicyRequest struct {
	// KeyID is a key ID or ARN. Without it, the policy is validated as for CreateKey.
	KeyID  *string `json:"keyId,omitempty"`
	Policy string  `json:"policy"`
	Bypass *bool   `json:"bypassPolicyLockoutSafetyCheck,omitempty"`
	// ResourceARN names a secret or a parameter instead of a key. Its policy is not validated: the only problems are
	// the Deny statements without effect that StoredPolicy does not have, and ProblemLockout.
	ResourceARN  *string `json:"resourceArn,omitempty"`
	StoredPolicy *string `json:"storedPolicy,omitempty"`
}

// CheckKeyPolicyResponse lists the problems of a policy, errors first.
type CheckKeyPolicyResponse struct {
	Valid    bool            `json:"valid"` // there is no error
	Problems []PolicyProblem `json:"problems"`
	// Access compares a valid policy with the key's. It is absent unless the caller may read that.
	Access *AccessChanges `json:"access,omitempty"`
	// Deleted lists the principals of an invalid policy that have been deleted. WithoutDeleted is the policy
	// without them.
	Deleted        []string `json:"deletedPrincipals,omitempty"`
	WithoutDeleted string   `json:"policyWithoutDeleted,omitempty"`
}

// AccessChanges compares what two key policies say about each principal that they name. IAM policies,
// grants and statements about other principals can still allow or deny the same actions. A caller with
// kmsd:ExplainAccess also gets the users and roles that a change for the key's own account, or one that tests
// aws:PrincipalArn, affects.
type AccessChanges struct {
	Gains  []AccessChange `json:"gains"`
	Losses []AccessChange `json:"losses"`
	// Omitted counts the changes for which the response has no room.
	Omitted int `json:"omitted,omitempty"`
	// Notes are sentences for people about what the lists leave out.
	Notes []string `json:"notes,omitempty"`
}

// An AccessChange describes, for people, what one principal gains or loses.
type AccessChange struct {
	Who  string `json:"who"`  // such as "account 222233334444"
	What string `json:"what"` // such as "Decrypt, DescribeKey" or "use, administration"
	// Conditional is set if conditions limit the change to some calls.
	Conditional bool `json:"conditional,omitempty"`
}

// The values of PolicyProblem.Severity.
const (
	SeverityError   = "error"
	SeverityWarning = "warning"
)

// The codes of the warnings that clients act on. The API accepts such a policy.
const (
	// ProblemIneffectiveDeny is a Deny without effect that the stored policy does not have.
	ProblemIneffectiveDeny = "IneffectiveDeny"
	// ProblemCannotDescribe means that the caller could no longer open the key.
	ProblemCannotDescribe = "CannotDescribe"
	// ProblemLockout means that the caller could no longer edit the policy of a secret or a parameter.
	ProblemLockout = "Lockout"
)

// PolicyProblem is an error for which a policy is refused, or a warning about a name that does not
// exist or a statement without effect.
type PolicyProblem struct {
	Severity string `json:"severity"`
	// Code and Message are those of PutKeyPolicy's error. A warning has the code UnknownName, UnknownPrincipal,
	// NeverSet or NoEffect, or a Problem… constant.
	Code    string `json:"code"`
	Message string `json:"message"`
	Reason  string `json:"reason,omitempty"`  // adds detail to Message
	Element string `json:"element,omitempty"` // such as Statement[1].Effect
	// Lockout is set if the caller could not change the policy again.
	Lockout bool `json:"lockout,omitempty"`
	// Start and End enclose the problem. They are absent if it concerns the whole policy.
	Start *TextPosition `json:"start,omitempty"`
	End   *TextPosition `json:"end,omitempty"`
}

// TextPosition is a position between characters, which are counted in UTF-16 code units.
type TextPosition struct {
	Offset int `json:"offset"` // from 0
	Line   int `json:"line"`   // from 1
	Column int `json:"column"` // from 1
}

// ReplayKeyPolicyRequest decides a key's recorded calls under its current policy and under a proposed one.
type ReplayKeyPolicyRequest struct {
	KeyID  string `json:"keyId"` // a key ID or ARN
	Policy string `json:"policy"`
	Days   *int   `json:"days,omitempty"` // 1 to 90; the default is 7, or 35 with ByCaller
	// Marker is the NextMarker of the previous page; nil for the first one.
	Marker *string `json:"marker,omitempty"`
	// ByCaller covers the whole period in one response, and takes no Marker. It decides similar calls of
	// a caller together where it can, and reports those that it had no time for as unchecked.
	ByCaller *bool `json:"byCaller,omitempty"`
}

// ReplayKeyPolicyResponse covers one page of calls, the newest first. Several pages can have a change
// for the same principal and action.
type ReplayKeyPolicyResponse struct {
	Since time.Time `json:"since"` // the start of the period that is covered
	// Calls is the number of calls on this page. Unchanged of them are decided as before, or failed and would still fail.
	Calls      int            `json:"calls"`
	Unchanged  int            `json:"unchanged"`
	Oldest     *time.Time     `json:"oldest,omitempty"` // of the page's calls
	Changes    []PolicyChange `json:"changes"`
	Notes      []string       `json:"notes"` // sentences for people
	NextMarker string         `json:"nextMarker,omitempty"`
	// Incomplete is set if records of the requested period are missing or were not read. Notes says why.
	Incomplete bool `json:"incomplete,omitempty"`
	// UncheckedCalls counts the calls that a replay by caller did not decide. They are not among Calls.
	// Unchecked lists up to 200 of their callers and operations, the rarest first.
	UncheckedCalls int               `json:"uncheckedCalls,omitempty"`
	Unchecked      []UncheckedCaller `json:"unchecked,omitempty"`
}

// An UncheckedCaller has Calls of an operation, of which a replay decided only Checked.
type UncheckedCaller struct {
	Principal string `json:"principal"` // as in KeyCaller
	Operation string `json:"operation"`
	Checked   int    `json:"checked"`
	Calls     int    `json:"calls"`
}

// The values of PolicyChange.Effect.
const (
	EffectRefused      = "refused"
	EffectAllowed      = "allowed"
	EffectUndetermined = "undetermined"
)

// PolicyChange is a group of calls that the proposed policy decides differently, or may do so.
type PolicyChange struct {
	Effect string `json:"effect"`
	// Likely is, for EffectUndetermined, the effect if the caller's own policies allow the calls. It
	// is absent if that is undetermined too.
	Likely string `json:"likely,omitempty"`
	// Principal is the caller. A role stands for its sessions.
	Principal PrincipalSeen `json:"principal"`
	// External is set for services and other accounts' callers, whose own policies are assumed to
	// allow the calls.
	External    bool      `json:"external,omitempty"`
	Action      string    `json:"action"`
	Count       int       `json:"count"`
	LastTime    time.Time `json:"lastTime"`
	LastEventID string    `json:"lastEventId"`
	// Statement is the one that makes the difference. Its policy is "current" or "proposed".
	Statement *StatementRef `json:"statement,omitempty"`
	// Missing lists why the effect is undetermined: lowercase condition keys, and Missing… constants.
	Missing []string `json:"missing,omitempty"`
}

var (
	rulePolicyKeyID = wire.TextRule{Min: 1, Max: 2048}
	rulePolicyText  = wire.TextRule{Max: 131072, Hidden: true}
	ruleReplayDays  = wire.IntRule{Min: 1, Max: 90}
)

func (v *CheckKeyPolicyRequest) check(c *wire.Checker) {
	c.OptionalText("keyId", v.KeyID, &rulePolicyKeyID)
	c.OptionalText("policy", &v.Policy, &rulePolicyText)
	c.OptionalText("resourceArn", v.ResourceARN, &rulePolicyKeyID)
	c.OptionalText("storedPolicy", v.StoredPolicy, &rulePolicyText)
}

func (v *ReplayKeyPolicyRequest) check(c *wire.Checker) {
	requiredText(c, "keyId", v.KeyID, &rulePolicyKeyID)
	c.OptionalText("policy", &v.Policy, &rulePolicyText)
	c.Int("days", v.Days, &ruleReplayDays)
	c.OptionalText("marker", v.Marker, &ruleMarker)
}

// AppendJSON implements wire.Response.
func (v *CheckKeyPolicyResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }

// AppendJSON implements wire.Response.
func (v *ReplayKeyPolicyResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }
