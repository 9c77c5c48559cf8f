package admin

import (
	"time"

	"github.com/kmsd/kmsd/wire"
)

// FindPersonRequest finds the user and the subjects of the caller's account that a name can mean.
type FindPersonRequest struct {
	// Name is a user's name, a subject, an email address, or the name of a session.
	Name string `json:"name"`
	// Issuer and Exact decide which matches are Chosen. Issuer is as in BlockSubjectRequest. Exact takes a name
	// with an @ as a subject, and not as an address.
	Issuer string `json:"issuer,omitempty"`
	Exact  bool   `json:"exact,omitempty"`
	// VerifiedOnly leaves out the slower search for the names of sessions, whose matches are never Chosen.
	VerifiedOnly bool    `json:"verifiedOnly,omitempty"`
	Marker       *string `json:"marker,omitempty"`
}

// FindPersonResponse has everything that the search has found so far, so the last page is the result.
type FindPersonResponse struct {
	Matches []PersonMatch `json:"matches"`
	// Issuer is the one at which a block of the name applies, if there is one.
	Issuer string `json:"issuer,omitempty"`
	// Warnings say how access may continue after a block of the Chosen matches.
	Warnings []string `json:"warnings,omitempty"`
	// NotSearched has a sentence for each reason why matches may be missing.
	NotSearched []string `json:"notSearched,omitempty"`
	NextMarker  string   `json:"nextMarker,omitempty"`
}

// A PersonMatch is an IAM user, or a subject that was seen signing in.
type PersonMatch struct {
	Match string `json:"match"`
	// User is an IAM user's unique ID. A user is found only with iam:GetUser, and has no other field but ARN.
	User string `json:"user,omitempty"`
	ARN  string `json:"arn,omitempty"`

	Issuer  string `json:"issuer,omitempty"`
	Subject string `json:"subject,omitempty"`
	// Email was verified by the provider, but SessionName was chosen by whoever signed in.
	Email       string    `json:"email,omitempty"`
	SessionName string    `json:"sessionName,omitempty"`
	Clients     []string  `json:"clients,omitempty"`
	LastSignIn  time.Time `json:"lastSignIn,omitzero"`
	// Blocked is set only for callers with kmsd:ListBlockedSubjects.
	Blocked bool `json:"blocked,omitempty"`
	// Chosen marks the subjects to which a block of the name applies. They have the same issuer.
	Chosen bool `json:"chosen,omitempty"`
}

// These are the values of PersonMatch.Match, from the most to the least certain.
const (
	MatchUser     = "user"
	MatchSubject  = "subject"
	MatchVerified = "verified"
	// MatchUnverified means that the subject gave the name to a session.
	MatchUnverified = "unverified"
	// MatchSimilar does not have the name, but may be the same person. Its subject differs only in case, or it shares
	// the part before the @, or the address or session name of a subject that has the name.
	MatchSimilar = "similar"
)

// The marker holds what was found so far.
var rulePersonMarker = wire.TextRule{Min: 1, Max: 48 << 10}

func (v *FindPersonRequest) check(c *wire.Checker) {
	requiredText(c, "name", v.Name, &ruleBlockedSubject)
	c.OptionalText("issuer", &v.Issuer, &ruleBlockText)
	c.OptionalText("marker", v.Marker, &rulePersonMarker)
}

// AppendJSON implements wire.Response.
func (v *FindPersonResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }
