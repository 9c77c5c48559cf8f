package admin

import (
	"time"

	"github.com/kmsd/kmsd/wire"
)

// ListJoinTokensRequest asks for the join tokens with which nodes can still join.
type ListJoinTokensRequest struct {
	// Marker is the NextMarker of the previous page; nil for the first one.
	Marker *string `json:"marker,omitempty"`
}

// RevokeJoinTokenRequest revokes a join token. Nodes that already joined with it remain members.
type RevokeJoinTokenRequest struct {
	TokenID string `json:"tokenId"`
}

// JoinToken is a join token's metadata. Its secret is not stored.
type JoinToken struct {
	TokenID string `json:"tokenId"`
	// CreatedBy is the ARN of the principal that made it, or describes a creator that has none.
	CreatedBy string    `json:"createdBy,omitempty"`
	Expires   time.Time `json:"expires"`
	Uses      int       `json:"uses"` // how many more nodes can join with it
	// CIDRs are the networks from which nodes can join with it; none for any.
	CIDRs []string `json:"cidrs,omitempty"`
}

// ListJoinTokensResponse holds a page of tokens, sorted by earliest expiry.
type ListJoinTokensResponse struct {
	Tokens []JoinToken `json:"tokens"`
	// NextMarker gets the next page; empty on the last one.
	NextMarker string `json:"nextMarker,omitempty"`
}

// RevokeJoinTokenResponse means that the token is gone.
type RevokeJoinTokenResponse struct{}

var ruleTokenID = wire.TextRule{Min: 1, Max: 64, Pattern: matching("[a-z0-9-]+")}

func (v *ListJoinTokensRequest) check(c *wire.Checker) {
	c.OptionalText("marker", v.Marker, &ruleMarker)
}

func (v *RevokeJoinTokenRequest) check(c *wire.Checker) {
	requiredText(c, "tokenId", v.TokenID, &ruleTokenID)
}

// AppendJSON implements wire.Response.
func (v *ListJoinTokensResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }

// AppendJSON implements wire.Response.
func (v *RevokeJoinTokenResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }
