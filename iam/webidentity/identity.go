package webidentity

import (
	"slices"
	"strconv"
	"strings"

	"github.com/go-jose/go-jose/v4/json"
)

// Identity holds a provider's verified claims about a subject.
type Identity struct {
	// URL is the provider's, without its scheme.
	URL string
	// Audience is the client ID that the token was issued for. Subject is the sub claim.
	Audience, Subject string
	// Methods lists how the subject was authenticated, if the provider reports it (amr).
	Methods []string
	// Trust says how the server that supplied the provider's keys was verified. It is empty if the
	// keys came from a file.
	Trust Trust

	token *Token
	keys  map[string][]string // made by Values
}

// Trust is the method by which a provider's server was verified, as CloudTrail names it (AWS IAM:
// "Logging IAM and AWS STS API calls with AWS CloudTrail").
type Trust string

// A server is verified by the system's trusted CAs, or only by a thumbprint.
const (
	TrustStore      Trust = "IAMTrustStore"
	TrustThumbprint Trust = "Thumbprint"
)

// maxClaimBytes limits each claim that a session stores. OpenID Connect allows a subject of 255
// bytes, and the longest Kubernetes subject has 338.
const maxClaimBytes = 1024

// identity returns the token's claims. The signature must already be verified.
func (t *Token) identity(p *Provider) (*Identity, error) {
	audience, err := t.audience()
	if err != nil {
		return nil, err
	}
	i := &Identity{URL: p.URL, Audience: audience, Subject: textOrNumber(t.claims["sub"]), token: t}
	if i.Subject == "" {
		return nil, missing("sub")
	}
	methods, ok := stringList(t.claims["amr"])
	i.Methods = methods
	if t.claims["amr"] != nil && !ok || len(i.Subject) > maxClaimBytes || len(i.Audience) > maxClaimBytes || len(strings.Join(methods, " ")) > maxClaimBytes {
		return nil, invalid("The claims sub, aud and amr may have 1,024 bytes each.")
	}
	if !p.knows(i.Audience) {
		return nil, errAudience
	}
	return i, nil
}

// maxEmailBytes is the length of the longest email address (RFC 5321, section 4.5.3.1).
const maxEmailBytes = 254

// VerifiedEmail returns the subject's email address if the provider has verified it, and otherwise "".
func (i *Identity) VerifiedEmail() string {
	email, _ := i.token.claims["email"].(string)
	verified := i.token.claims["email_verified"]
	if (verified != true && verified != "true") || len(email) > maxEmailBytes { // some providers send a string
		return ""
	}
	return email
}

// Values returns a claim's values by the name that follows the provider's URL in a condition key:
// in lowercase, with a dot between an object's name and its members' names. A claim that is absent,
// empty or of an unsupported type has no values. If several claims have the name, known is false.
// It is also false for an email_verified that would vouch for an address that VerifiedEmail rejects.
func (i *Identity) Values(name string) (values []string, known bool) {
	if i.keys == nil {
		i.keys = map[string][]string{}
		i.flatten("", i.token.claims, maxDepth)
		i.keys["oaud"], i.keys["aud"] = i.keys["aud"], []string{i.Audience}
		if i.onlyLooksVerified() {
			i.keys["email_verified"] = nil
		}
	}
	values, ok := i.keys[name]
	return values, !ok || values != nil
}

// onlyLooksVerified reports whether conditions would see a verified address although VerifiedEmail finds
// none. That happens with lists, and with claims such as Email_Verified that differ from the standard in case.
func (i *Identity) onlyLooksVerified() bool {
	looksVerified := len(i.keys["email"]) > 0 && slices.Contains(i.keys["email_verified"], "true")
	return looksVerified && i.VerifiedEmail() == ""
}

// maxDepth is how deeply a claim can be nested and still be a condition key.
const maxDepth = 8

// flatten adds the members of an object. A duplicate name gets the value nil.
func (i *Identity) flatten(prefix string, object map[string]any, depth int) {
	for name, value := range object {
		name = prefix + strings.ToLower(name)
		if members, ok := value.(map[string]any); ok {
			if depth > 1 {
				i.flatten(name+".", members, depth-1)
			}
			continue
		}
		values := scalars(value)
		if len(values) == 0 {
			continue
		}
		if _, twice := i.keys[name]; twice {
			values = nil
		}
		i.keys[name] = values
	}
}

// scalars returns the values of a claim as policies compare them.
func scalars(claim any) []string {
	switch v := claim.(type) {
	case bool:
		return []string{strconv.FormatBool(v)}
	case json.Number:
		return []string{v.String()}
	}
	values, _ := stringList(claim)
	return values
}
