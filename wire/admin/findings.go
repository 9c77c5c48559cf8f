package admin

import "github.com/kmsd/kmsd/wire"

// ListAccessFindingsRequest asks which stored policies, grants and key stores this release treats differently
// from releases up to cluster version 5.
type ListAccessFindingsRequest struct {
	// Account limits the list to what one account owns; nil for all open accounts.
	Account *string `json:"account,omitempty"`
	// Marker is the NextMarker of the previous page; nil for the first one.
	Marker *string `json:"marker,omitempty"`
}

// ListAccessFindingsResponse is a page of findings, in no particular order. A page can be empty
// without being the last one.
type ListAccessFindingsResponse struct {
	Findings []AccessFinding `json:"findings"`
	// NextMarker gets the next page; empty on the last one.
	NextMarker string `json:"nextMarker,omitempty"`
}

// AccessFinding is one stored item that this release refuses or evaluates differently. Name, Sid and
// Detail can hold text that a tenant wrote. A policy's long Sid or Detail is truncated.
type AccessFinding struct {
	AccountID string `json:"accountId"` // of the resource's owner
	Resource  string `json:"resource"`  // ARN
	Kind      string `json:"kind"`      // one of the Finding… constants
	// Name is the name of an inline policy, the id of a policy version, or the id of a grant.
	Name string `json:"name,omitempty"`
	// Statement is the index of a policy's statement, counted from 0 as in Explain; absent for other kinds.
	Statement *int   `json:"statement,omitempty"`
	Sid       string `json:"sid,omitempty"`
	Code      string `json:"code"`   // stable, for programs
	Detail    string `json:"detail"` // what changes, for people
}

// StatementIndex returns Statement, or -1 if the finding is not about a statement.
func (f *AccessFinding) StatementIndex() int {
	if f.Statement == nil {
		return -1
	}
	return *f.Statement
}

// The values of AccessFinding.Kind.
const (
	FindingKeyPolicy       = "key-policy"
	FindingInlinePolicy    = "inline-policy"
	FindingTrustPolicy     = "trust-policy"
	FindingPolicyVersion   = "policy-version"
	FindingKMIPClient      = "kmip-client"
	FindingGrant           = "grant"
	FindingKeyStore        = "key-store"
	FindingSecretPolicy    = "secret-policy"
	FindingParameterPolicy = "parameter-policy"
	FindingOIDCProvider    = "oidc-provider"
	FindingTags            = "tags"
)

// ruleFindingsMarker fits the base64 ARN of a managed policy with the longest path.
var ruleFindingsMarker = wire.TextRule{Min: 1, Max: 2048}

func (v *ListAccessFindingsRequest) check(c *wire.Checker) {
	c.OptionalText("account", v.Account, &ruleAccountID)
	c.OptionalText("marker", v.Marker, &ruleFindingsMarker)
}

// AppendJSON implements wire.Response.
func (v *ListAccessFindingsResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }
