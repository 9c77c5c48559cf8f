package admin

import "github.com/kmsd/kmsd/wire"

// An account's token issuer is at IssuersPath followed by the account ID. Its documents are below
// that path and need no credentials.
const (
	IssuersPath             = "/v1/issuers/"
	IssuerConfigurationPath = "/.well-known/openid-configuration"
	IssuerKeysPath          = "/.well-known/jwks.json"
)

// GetIssuerRequest is a GET of either document.
type GetIssuerRequest struct {
	AccountID string `json:"accountId"`
}

// GetIssuerResponse is an issuer's configuration (OpenID Connect Discovery 1.0, section 3).
type GetIssuerResponse struct {
	Issuer        string   `json:"issuer"`
	Keys          string   `json:"jwks_uri"`
	Algorithms    []string `json:"id_token_signing_alg_values_supported"`
	ResponseTypes []string `json:"response_types_supported"`
	SubjectTypes  []string `json:"subject_types_supported"`
}

// GetIssuerKeysResponse is a JSON Web Key Set (RFC 7517, section 5).
type GetIssuerKeysResponse struct {
	Keys []map[string]string `json:"keys"`
}

func (v *GetIssuerRequest) check(c *wire.Checker) {
	requiredText(c, "accountId", v.AccountID, &ruleAccountID)
}

// AppendJSON implements wire.Response.
func (v *GetIssuerResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }

// AppendJSON implements wire.Response.
func (v *GetIssuerKeysResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }
