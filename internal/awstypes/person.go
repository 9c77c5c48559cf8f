package awstypes

import "strings"

// The IAM paths of the users that are people, of teams, and of applications.
const (
	PeoplePath = "/kmsd-user/"
	TeamPath   = "/kmsd-team/"
	AppPath    = "/kmsd-app/"
)

// TeamPrefix precedes a team's name in the names of its role and its group.
const TeamPrefix = "team-"

// Person is the verified identity with which a chain of role sessions began: a provider's subject,
// or an IAM user. The caller can choose none of its fields, and policies cannot test them.
type Person struct {
	// Account is that of the provider or the user. A chained session may be in another one.
	Account string `cbor:"1,keyasint"`
	// Issuer is the URL of an OpenID Connect provider or the ARN of a SAML provider. It is empty for a user.
	Issuer string `cbor:"2,keyasint,omitempty"`
	// Subject is the provider's subject, or the user's unique ID.
	Subject string `cbor:"3,keyasint"`
	// Email is set only if the provider has verified the address.
	Email string `cbor:"4,keyasint,omitempty"`
	// UserARN is the ARN that the user had when the chain began.
	UserARN string `cbor:"5,keyasint,omitempty"`
}

// IsLocal reports whether the person is an IAM user.
func (p *Person) IsLocal() bool { return p.Issuer == "" }

// Person returns the identity's subject, without an email address. account is the provider's.
func (w *WebIdentity) Person(account string) *Person {
	if w.IsSAML() {
		return &Person{Account: account, Issuer: w.Provider, Subject: w.Subject}
	}
	return &Person{Account: account, Issuer: "https://" + w.URL(), Subject: w.Subject}
}

// IssuerKey returns the form in which issuers are compared: without a scheme, the default port and a
// final slash, and with the host in lower case. It is part of stored IDs, so it must never change.
func IssuerKey(issuer string) string {
	name := strings.TrimPrefix(strings.TrimPrefix(issuer, "https://"), "http://")
	host, path, _ := strings.Cut(name, "/")
	return strings.TrimSuffix(strings.TrimSuffix(strings.ToLower(host), ":443")+"/"+path, "/")
}

// IsUserID reports whether text has the form of an IAM user's unique ID.
func IsUserID(text string) bool { return len(text) == 21 && strings.HasPrefix(text, "AIDA") }

// SessionNameFor returns the name that kmsd login and the console give the session of a person with this address
// or user name. STS takes 2 to 64 characters of a small set.
func SessionNameFor(person string) string {
	name := strings.Map(func(r rune) rune {
		isAlphanumeric := ('a' <= r && r <= 'z') || ('A' <= r && r <= 'Z') || ('0' <= r && r <= '9')
		if isAlphanumeric || strings.ContainsRune("_+=,.@", r) {
			return r
		}
		return '-'
	}, person)
	return name[:min(len(name), 64)] + strings.Repeat("-", max(0, 2-len(name)))
}
