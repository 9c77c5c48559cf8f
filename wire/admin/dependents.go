package admin

import "github.com/kmsd/kmsd/wire"

// ListKeyDependentsRequest lists what the caller's account stores under a key.
type ListKeyDependentsRequest struct {
	// KeyID is the ID or ARN of a key in the call's Region. Another account's key needs its ARN.
	KeyID string `json:"keyId"`
	// Kind is "secrets", "parameters" or "kmipObjects". Each requires the action that lists it.
	Kind   string  `json:"kind"`
	Marker *string `json:"marker,omitempty"`
}

// ListKeyDependentsResponse is a page. It may be short or empty even if more follow.
type ListKeyDependentsResponse struct {
	Dependents []KeyDependent `json:"dependents"`
	NextMarker string         `json:"nextMarker,omitempty"`
}

// A KeyDependent has a version that is encrypted under the key, or will get one at its next write.
type KeyDependent struct {
	Name string `json:"name"`
	ARN  string `json:"arn"`
	// Current is set if its current version is one of those.
	Current bool `json:"current,omitempty"`
	// OnlyNext is set if it has no such version yet, as after its alias has moved to the key.
	OnlyNext bool `json:"onlyNext,omitempty"`
}

var (
	ruleDependentKind   = wire.TextRule{Values: []string{"secrets", "parameters", "kmipObjects"}}
	ruleDependentMarker = wire.TextRule{Min: 1, Max: 4096}
)

func (v *ListKeyDependentsRequest) check(c *wire.Checker) {
	requiredText(c, "keyId", v.KeyID, &ruleActivityKey)
	requiredText(c, "kind", v.Kind, &ruleDependentKind)
	c.OptionalText("marker", v.Marker, &ruleDependentMarker)
}

// AppendJSON implements wire.Response.
func (v *ListKeyDependentsResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }
