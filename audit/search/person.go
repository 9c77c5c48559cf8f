package search

import (
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// A Person is the verified identity behind a call: an IAM user, or a provider's subject. The caller
// can choose none of its fields.
type Person struct {
	Account                []byte
	UserID, UserARN        []byte
	Issuer, Subject, Email []byte
}

// UserName returns the name of the IAM user, if the record has it.
func (p *Person) UserName() []byte { return lastPart(p.UserARN, '/') }

func (p *Person) parse(s *scanner) {
	s.enter('{')
	for s.member() {
		switch string(s.name) {
		case "accountId":
			p.Account = s.string()
		case "userId":
			p.UserID = s.string()
		case "arn":
			p.UserARN = s.string()
		case "issuer":
			p.Issuer = s.string()
		case "subject":
			p.Subject = s.string()
		case "email":
			p.Email = s.string()
		default:
			s.value()
		}
	}
}

// inferPerson sets the person of a record without kmsdPerson, if CloudTrail's own members name one.
func (c *Caller) inferPerson(provider, issuerID []byte) {
	switch awstypes.PrincipalType(c.Type) {
	case awstypes.PrincipalUser:
		c.Person = Person{Account: c.Account, UserID: c.ID, UserARN: c.ARN}
	case awstypes.PrincipalFederated:
		if isUserID(issuerID) {
			c.Person = Person{Account: c.Account, UserID: issuerID, UserARN: c.RoleARN}
		}
	case awstypes.PrincipalWebIdentity, awstypes.PrincipalSAML:
		c.Person = Person{Issuer: provider, Subject: c.UserName}
	}
}

func isUserID(text []byte) bool { return awstypes.IsUserID(string(text)) }

// personTerms yields the values by which the caller's person is found.
func (e *Event) personTerms(yield func(Attribute, []byte)) {
	switch p := &e.Caller.Person; {
	case p.UserID != nil:
		yield(User, p.UserID)
		yield(User, p.UserARN)
		if !isUserID(p.UserName()) { // a name must not pass for another user's ID
			yield(User, p.UserName())
		}
	case p.Subject != nil:
		yield(Issuer, []byte(IssuerValue(string(e.issuer()))))
		yield(Subject, p.Subject)
		yield(Email, []byte(EmailValue(string(p.Email))))
	case e.Caller.RoleARN != nil:
		yield(NoPerson, textTrue)
	}
}

// issuer returns the person's issuer. Stored data may have a SAML provider's ARN only as a parameter.
func (e *Event) issuer() []byte {
	if c := &e.Caller; awstypes.PrincipalType(c.Type) != awstypes.PrincipalSAML || c.Person.Account != nil {
		return c.Person.Issuer
	}
	s := scanner{rest: e.Parameters, text: &e.text}
	return s.within("principalArn")
}

// PersonIssuer returns the issuer of the caller's person, as a block takes it. Stored data may have only the
// ARN of an OpenID Connect provider.
func (e *Event) PersonIssuer() string {
	issuer := string(e.issuer())
	if kind, url, _ := strings.Cut(issuer, "/"); strings.HasSuffix(kind, ":oidc-provider") {
		return "https://" + url
	}
	return issuer
}

// IssuerValue returns the value of the attribute Issuer for a provider's URL or ARN.
func IssuerValue(issuer string) string {
	if kind, url, _ := strings.Cut(issuer, "/"); strings.HasSuffix(kind, ":oidc-provider") {
		issuer = url
	}
	return awstypes.IssuerKey(issuer)
}

// EmailValue returns the value of the attribute Email for an address. It folds only ASCII letters,
// because Unicode's rules would make different addresses equal.
func EmailValue(address string) string {
	return strings.Map(func(r rune) rune {
		if 'A' <= r && r <= 'Z' {
			return r + 'a' - 'A'
		}
		return r
	}, address)
}
