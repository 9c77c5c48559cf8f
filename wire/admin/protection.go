package admin

import "github.com/kmsd/kmsd/wire"

// GetParameterProtectionRequest asks whether a parameter of the caller's account was once better protected. Unlike
// GetParameterHistory, it returns no value.
type GetParameterProtectionRequest struct {
	// Name may have a leading slash.
	Name string `json:"name"`
}

// GetParameterProtectionResponse is empty if no earlier version is better protected, or the parameter does not exist.
type GetParameterProtectionResponse struct {
	// Stronger is the latest of the best protected versions. A customer managed key counts as stronger than the default
	// key, and that as stronger than none. It is absent if the caller has given up the default key.
	Stronger *SecureVersion `json:"stronger,omitempty"`
}

// SecureVersion is a version of a parameter with the type SecureString.
type SecureVersion struct {
	Version int64 `json:"version"`
	// KeyID is the key as the version's author named it.
	KeyID string `json:"keyId"`
}

var ruleParameterName = wire.TextRule{Min: 1, Max: 2048}

func (v *GetParameterProtectionRequest) check(c *wire.Checker) {
	requiredText(c, "name", v.Name, &ruleParameterName)
}

// AppendJSON implements wire.Response.
func (v *GetParameterProtectionResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }
