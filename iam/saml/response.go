package saml

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/beevik/etree"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/lazyre"
)

// Provider is an identity provider whose assertions an account trusts.
type Provider struct {
	ARN  string
	Keys []Key
}

// Assertion is a provider's verified statement about a subject.
type Assertion struct {
	ID, Issuer string
	// Subject is the NameID, and may be empty. SubjectType is its format, as AssumeRoleWithSAML shows it.
	Subject, SubjectType string
	// Recipient is the URL that the provider addressed the assertion to.
	Recipient string
	// SessionEnds is the earliest SessionNotOnOrAfter, or zero if the provider sets none.
	SessionEnds time.Time

	attributes map[string][]string
}

const (
	// maxResponseElements is below the signature library's traversal limit. A response of 100,000
	// characters holds about 600 roles.
	maxResponseElements = 900
	// redeemWithin is the maximum age of an assertion, regardless of its own validity period.
	redeemWithin = 5 * time.Minute
	// leeway is how far the provider's clock may be ahead of ours.
	leeway = 5 * time.Minute
)

func invalid(message string) error {
	return &awstypes.Error{Code: awstypes.CodeInvalidIdentityToken, Message: message}
}

func malformed(why string) error { return invalid("Invalid SAML response: " + why) }

var (
	errSignature = invalid("Response signature invalid")
	errAudience  = invalid("Response does not contain the required audience.")
	errTime      = malformed("a time is missing or malformed")
	errExpired   = &awstypes.Error{Code: awstypes.CodeExpiredToken, Message: "Response has expired"}
)

// Check returns the assertion in a base64 response if it is signed by the provider, addressed to
// this service, and currently valid. Errors: InvalidIdentityToken, ExpiredTokenException,
// IDPRejectedClaim.
func (p *Provider) Check(encoded string, now time.Time) (*Assertion, error) {
	text, err := decode(encoded)
	if err != nil {
		return nil, invalid("Invalid base64 SAMLResponse")
	}
	response := parse(text, maxResponseElements)
	if !is(response, nsProtocol, "Response") {
		return nil, malformed("it is no Response of SAML 2.0, or too complex")
	}
	if attribute(one(response, nsProtocol, "Status", "StatusCode"), "Value") != "urn:oasis:names:tc:SAML:2.0:status:Success" {
		return nil, &awstypes.Error{Code: awstypes.CodeIDPRejectedClaim, Message: "The identity provider reported that authentication failed."}
	}
	signed, err := signedAssertion(response, p.Keys)
	if err != nil {
		return nil, err
	}
	return p.read(signed, now)
}

// read validates the contents of a signed assertion (SAML Profiles, section 4.1.4.3).
func (p *Provider) read(signed *etree.Element, now time.Time) (*Assertion, error) {
	name, conditions := one(signed, nsAssertion, "Subject", "NameID"), one(signed, nsAssertion, "Conditions")
	confirmation := one(signed, nsAssertion, "Subject", "SubjectConfirmation")
	data := one(confirmation, nsAssertion, "SubjectConfirmationData")
	format := cmp.Or(attribute(name, "Format"), "urn:oasis:names:tc:SAML:1.1:nameid-format:unspecified")
	a := &Assertion{
		ID: attribute(signed, "ID"), Issuer: issuerOf(signed), Recipient: attribute(data, "Recipient"), attributes: attributesOf(signed),
		Subject: content(name), SubjectType: strings.TrimPrefix(format, "urn:oasis:names:tc:SAML:2.0:nameid-format:"),
	}
	switch {
	case attribute(signed, "Version") != "2.0":
		return nil, malformed("its Assertion is not of version 2.0")
	case attribute(confirmation, "Method") != "urn:oasis:names:tc:SAML:2.0:cm:bearer" || a.Recipient == "" || attribute(data, "NotOnOrAfter") == "":
		return nil, malformed("it must have one SubjectConfirmation for a bearer, with NotOnOrAfter and Recipient")
	case max(len(a.ID), len(a.Subject), len(a.SubjectType), len(a.Recipient)) > maxName:
		return nil, malformed("ID, NameID, Format and Recipient may have 1,024 bytes each")
	}
	err := cmp.Or(
		p.checkConditions(conditions, a.Recipient),
		checkPeriod(conditions, now),
		checkPeriod(data, now),
		checkAge(signed, now),
		a.readEnd(signed, now),
	)
	if err != nil {
		return nil, err
	}
	return a, nil
}

// signIn matches AWS's sign-in endpoints. Some providers distinguish applications by a URL
// fragment.
var signIn = lazyre.New(`^https://([a-z0-9-]+\.)?signin\.aws\.amazon\.com/(static/)?saml(/acs/[A-Z0-9]+)?(#\w+)?$`)

// checkConditions rejects an assertion that is for another service or has a condition that kmsd
// does not enforce (SAML Core, section 2.5.1). An assertion is for this service if it is addressed
// to AWS or its audience is the provider's ARN.
func (p *Provider) checkConditions(conditions *etree.Element, recipient string) error {
	toAWS := signIn.MatchString(recipient)
	ours := func(e *etree.Element) bool {
		audience := strings.TrimSpace(content(e))
		return audience == p.ARN || toAWS && (audience == "urn:amazon:webservices" || signIn.MatchString(audience))
	}
	foreign := func(e *etree.Element) bool { return !slices.ContainsFunc(all(e, nsAssertion, "Audience"), ours) }
	restrictions := all(conditions, nsAssertion, "AudienceRestriction")
	switch {
	case len(restrictions) == 0 || slices.ContainsFunc(restrictions, foreign):
		return errAudience
	case len(restrictions) != len(conditions.ChildElements()):
		return malformed("conditions other than AudienceRestriction are not supported")
	}
	return nil
}

// timeAttribute parses a time attribute. It returns the zero time if the attribute is absent, and
// false if it is malformed.
func timeAttribute(e *etree.Element, name string) (time.Time, bool) {
	text := attribute(e, name)
	at, err := time.Parse(time.RFC3339, text)
	return at, text == "" || err == nil && !at.IsZero()
}

var errEarly = invalid("Response is not valid yet")

func checkPeriod(e *etree.Element, now time.Time) error {
	from, fromOK := timeAttribute(e, "NotBefore")
	until, untilOK := timeAttribute(e, "NotOnOrAfter")
	switch {
	case !fromOK || !untilOK:
		return errTime
	case from.After(now.Add(leeway)):
		return errEarly
	case !until.IsZero() && !now.Before(until):
		return errExpired
	}
	return nil
}

func checkAge(signed *etree.Element, now time.Time) error {
	switch issued, _ := timeAttribute(signed, "IssueInstant"); {
	case issued.IsZero():
		return errTime
	case issued.After(now.Add(leeway)):
		return errEarly
	case now.Sub(issued) > redeemWithin:
		return &awstypes.Error{Code: awstypes.CodeExpiredToken, Message: "Token must be redeemed within 5 minutes of issuance"}
	}
	return nil
}

// readEnd sets SessionEnds to the earliest SessionNotOnOrAfter, which must be at least a second in
// the future.
func (a *Assertion) readEnd(signed *etree.Element, now time.Time) error {
	for _, statement := range all(signed, nsAssertion, "AuthnStatement") {
		switch end, ok := timeAttribute(statement, "SessionNotOnOrAfter"); {
		case !ok:
			return errTime
		case end.IsZero():
		case end.Sub(now) < time.Second:
			return errExpired
		case a.SessionEnds.IsZero() || end.Before(a.SessionEnds):
			a.SessionEnds = end
		}
	}
	return nil
}
