package admin

import (
	"time"

	"github.com/kmsd/kmsd/wire"
)

// ResetKeyPolicyRequest names a key to which an operator gives the default policy, after the root user of its
// account has consented.
type ResetKeyPolicyRequest struct {
	KeyARN string `json:"keyArn"`
}

// ResetKeyPolicyResponse is empty.
type ResetKeyPolicyResponse struct{}

// AgreeToResetKeyPolicyResponse says until when the operators may reset the policy.
type AgreeToResetKeyPolicyResponse struct {
	Until time.Time `json:"until"`
}

// RotateManagedKeysRequest rotates a page of an account's AWS managed keys, in all Regions.
type RotateManagedKeysRequest struct {
	AccountID string `json:"accountId"`
	// Marker is the NextMarker of the previous page; nil for the first one.
	Marker *string `json:"marker,omitempty"`
}

// RotateManagedKeysResponse counts the keys that have new material.
type RotateManagedKeysResponse struct {
	Rotated int `json:"rotated"`
	// NextMarker continues with the next page; empty on the last one.
	NextMarker string `json:"nextMarker,omitempty"`
}

// MoveValuesRequest moves a page of the values of the caller's account, in the request's Region, from one key to
// another. Keys are named as in KMS.
type MoveValuesRequest struct {
	From string `json:"from"`
	// To must be another key. Without it, the values move to the current material of From.
	To *string `json:"to,omitempty"`
	// Marker is the NextMarker of the previous page; nil for the first one.
	Marker *string `json:"marker,omitempty"`
}

// MoveValuesResponse is the result of a page.
type MoveValuesResponse struct {
	// Moved counts the versions and objects, and the secrets and KMIP clients whose key has changed.
	Moved int `json:"moved"`
	// Left lists the resources that still depend on the old key material.
	Left []LeftValue `json:"left,omitempty"`
	// NextMarker continues with the next page; empty on the last one.
	NextMarker string `json:"nextMarker,omitempty"`
}

// A LeftValue is a resource that could not be moved.
type LeftValue struct {
	ARN    string `json:"arn"`
	Reason string `json:"reason"`
}

var (
	ruleMoveKey    = wire.TextRule{Min: 1, Max: 512}
	ruleMoveMarker = wire.TextRule{Min: 1, Max: 2048}
)

func (v *ResetKeyPolicyRequest) check(c *wire.Checker) {
	requiredText(c, "keyArn", v.KeyARN, &ruleKeyARN)
}

func (v *RotateManagedKeysRequest) check(c *wire.Checker) {
	requiredText(c, "accountId", v.AccountID, &ruleAccountID)
	c.OptionalText("marker", v.Marker, &ruleMarker)
}

func (v *MoveValuesRequest) check(c *wire.Checker) {
	requiredText(c, "from", v.From, &ruleMoveKey)
	c.OptionalText("to", v.To, &ruleMoveKey)
	c.OptionalText("marker", v.Marker, &ruleMoveMarker)
}

// AppendJSON implements wire.Response.
func (v *ResetKeyPolicyResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }

// AppendJSON implements wire.Response.
func (v *AgreeToResetKeyPolicyResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }

// AppendJSON implements wire.Response.
func (v *RotateManagedKeysResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }

// AppendJSON implements wire.Response.
func (v *MoveValuesResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }
