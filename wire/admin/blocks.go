package admin

import (
	"time"

	"github.com/kmsd/kmsd/wire"
)

// BlockSubjectRequest ends the sessions that a provider's subject began in the caller's account, and refuses new
// ones.
type BlockSubjectRequest struct {
	// Issuer is the URL of an OpenID Connect provider, or the ARN of a SAML provider. The default is the
	// issuer of the account's single sign-on, or else its only provider.
	Issuer  string `json:"issuer,omitempty"`
	Subject string `json:"subject"`
	// Email is only a label for lists.
	Email string `json:"email,omitempty"`
	// Force accepts an issuer for which the account has no provider.
	Force bool `json:"force,omitempty"`
}

// BlockedSubject is a block, and the response to a BlockSubjectRequest.
type BlockedSubject struct {
	Issuer  string    `json:"issuer"`
	Subject string    `json:"subject"`
	Email   string    `json:"email,omitempty"`
	Blocked time.Time `json:"blocked"`
}

// UnblockSubjectRequest lifts a block. Its fields are as in BlockSubjectRequest.
type UnblockSubjectRequest struct {
	Issuer  string `json:"issuer,omitempty"`
	Subject string `json:"subject"`
}

// UnblockSubjectResponse means that the subject can sign in again. Its earlier sessions stay invalid.
type UnblockSubjectResponse struct{}

// ListBlockedSubjectsRequest lists the blocks of the caller's account.
type ListBlockedSubjectsRequest struct {
	// Marker is the NextMarker of the previous page; nil for the first one.
	Marker *string `json:"marker,omitempty"`
}

// ListBlockedSubjectsResponse holds a page of the account's blocks.
type ListBlockedSubjectsResponse struct {
	Subjects []BlockedSubject `json:"subjects"`
	// NextMarker gets the next page; empty on the last one.
	NextMarker string `json:"nextMarker,omitempty"`
}

var (
	ruleBlockedSubject = wire.TextRule{Min: 1, Max: 1024}
	ruleBlockText      = wire.TextRule{Max: 320}
)

func (v *BlockSubjectRequest) check(c *wire.Checker) {
	c.OptionalText("issuer", &v.Issuer, &ruleBlockText)
	requiredText(c, "subject", v.Subject, &ruleBlockedSubject)
	c.OptionalText("email", &v.Email, &ruleBlockText)
}

func (v *UnblockSubjectRequest) check(c *wire.Checker) {
	c.OptionalText("issuer", &v.Issuer, &ruleBlockText)
	requiredText(c, "subject", v.Subject, &ruleBlockedSubject)
}

func (v *ListBlockedSubjectsRequest) check(c *wire.Checker) {
	c.OptionalText("marker", v.Marker, &ruleMarker)
}

// AppendJSON implements wire.Response.
func (v *BlockedSubject) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }

// AppendJSON implements wire.Response.
func (v *UnblockSubjectResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }

// AppendJSON implements wire.Response.
func (v *ListBlockedSubjectsResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }
