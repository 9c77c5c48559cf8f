package admin

import (
	"time"

	"github.com/kmsd/kmsd/wire"
)

// ExplainDenialRequest asks why a recorded call was denied.
type ExplainDenialRequest struct {
	// EventID names an event of the caller's account in the call's Region.
	EventID string `json:"eventId"`
}

// ExplainDenialResponse is a denied call, decided again with the current policies.
type ExplainDenialResponse struct {
	EventID   string    `json:"eventId"`
	EventTime time.Time `json:"eventTime"`
	EventName string    `json:"eventName"`
	Message   string    `json:"message"` // as recorded
	// PrincipalARN, Action and Resource are absent if the record does not name them.
	PrincipalARN string `json:"principalArn,omitempty"`
	Action       string `json:"action,omitempty"`
	Resource     string `json:"resource,omitempty"`
	// Decision is DecisionDenied, DecisionAllowed or DecisionUndetermined.
	Decision string `json:"decision"`
	// Explanation is absent if the call cannot be rebuilt. Notes then say why.
	Explanation *ExplainResponse `json:"explanation,omitempty"`
	// External is set if the resource belongs to another account. Explanation then covers only the
	// caller's own policies.
	External bool `json:"external,omitempty"`
	// Missing lists what policies refer to and the record lacks: lowercase condition keys, and
	// MissingSessionPolicy.
	Missing []string `json:"missing,omitempty"`
	Notes   []string `json:"notes"` // sentences for people
}

// The missing facts that are not condition keys.
const (
	MissingSessionPolicy    = "session policy"
	MissingIdentityPolicies = "identity policies"
	MissingPrincipal        = "deleted principal"
)

func (v *ExplainDenialRequest) check(c *wire.Checker) {
	requiredText(c, "eventId", v.EventID, &ruleUUID)
}

// AppendJSON implements wire.Response.
func (v *ExplainDenialResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }
