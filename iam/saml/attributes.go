package saml

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/beevik/etree"

	"github.com/kmsd/kmsd/iam/webidentity"
	"github.com/kmsd/kmsd/internal/text/lazyre"
)

// awsAttributePrefix starts the names of the attributes that describe the session.
const awsAttributePrefix = "https://aws.amazon.com/SAML/Attributes/"

// attributesOf returns the values of attributes by their names. Some providers repeat an attribute
// for each value.
func attributesOf(signed *etree.Element) map[string][]string {
	found := map[string][]string{}
	for _, e := range all(signed, nsAssertion, "AttributeStatement", "Attribute") {
		name := attribute(e, "Name")
		for _, value := range all(e, nsAssertion, "AttributeValue") {
			found[name] = append(found[name], content(value))
		}
	}
	return found
}

// ListsRole reports whether the Role attribute lists the role together with the provider. The two ARNs
// are separated by a comma, in either order. A role's ARN may itself contain commas.
func (a *Assertion) ListsRole(role, provider string) bool {
	return slices.ContainsFunc(a.attributes[awsAttributePrefix+"Role"], func(pair string) bool {
		first, last := strings.Index(pair, ","), strings.LastIndex(pair, ",")
		splits := func(at int, left, right string) bool {
			return at >= 0 && strings.TrimSpace(pair[:at]) == left && strings.TrimSpace(pair[at+1:]) == right
		}
		return splits(last, role, provider) || splits(first, provider, role)
	})
}

// namePattern matches session names and source identities. It is spelled as in AWS's error
// messages.
const namePattern = "[a-zA-Z_0-9+=,.@-]{2,64}"

var validName = lazyre.New("^" + namePattern + "$")

// The bounds of the attribute SessionDuration.
const minSeconds, maxSeconds = 900, 43200

// Session returns the session attributes other than the roles. Errors: InvalidIdentityToken.
func (a *Assertion) Session() (*webidentity.Session, error) {
	// Multiple values are joined with a space, so the result is neither a valid name nor a number.
	single := func(name string) string { return strings.Join(a.attributes[awsAttributePrefix+name], " ") }
	s := &webidentity.Session{
		Name:           single("RoleSessionName"),
		SourceIdentity: single("SourceIdentity"),
		Transitive:     a.attributes[awsAttributePrefix+"TransitiveTagKeys"],
	}
	duration := single("SessionDuration")
	s.Seconds, _ = strconv.Atoi(duration)
	switch {
	case s.Name == "":
		return nil, invalid("RoleSessionName is required in AuthnResponse")
	case !validName.MatchString(s.Name):
		return nil, invalid("RoleSessionName in AuthnResponse must match " + namePattern)
	case a.attributes[awsAttributePrefix+"SourceIdentity"] != nil && !validName.MatchString(s.SourceIdentity):
		return nil, invalid("Source Identity must match " + namePattern + ` and not begin with "aws:"`)
	case duration != "" && (s.Seconds < minSeconds || s.Seconds > maxSeconds):
		return nil, invalid("SessionDuration in AuthnResponse must be between 900 and 43200")
	}
	for _, name := range slices.Sorted(maps.Keys(a.attributes)) {
		if key, ok := strings.CutPrefix(name, awsAttributePrefix+"PrincipalTag:"); ok {
			if len(a.attributes[name]) != 1 {
				return nil, invalid("A PrincipalTag in AuthnResponse must have one value")
			}
			s.Tags = append(s.Tags, webidentity.Tag{Key: key, Value: a.attributes[name][0]})
		}
	}
	return s, nil
}

// Values returns the values of the attribute that a condition key maps to. The key is in lowercase,
// without "saml:".
func (a *Assertion) Values(key string) []string {
	for _, name := range conditionKeys[key] {
		if values := a.attributes[name]; values != nil {
			return values
		}
	}
	return nil
}

// conditionKeys maps condition keys to attribute names (AWS IAM: "Mapping SAML attributes to AWS
// trust policy context keys"). That page misspells three X.500 OIDs, so both spellings are
// accepted.
var conditionKeys = map[string][]string{
	"edupersonaffiliation":         {"urn:oid:1.3.6.1.4.1.5923.1.1.1.1"},
	"edupersonnickname":            {"urn:oid:1.3.6.1.4.1.5923.1.1.1.2"},
	"edupersonorgdn":               {"urn:oid:1.3.6.1.4.1.5923.1.1.1.3"},
	"edupersonorgunitdn":           {"urn:oid:1.3.6.1.4.1.5923.1.1.1.4"},
	"edupersonprimaryaffiliation":  {"urn:oid:1.3.6.1.4.1.5923.1.1.1.5"},
	"edupersonprincipalname":       {"urn:oid:1.3.6.1.4.1.5923.1.1.1.6"},
	"edupersonentitlement":         {"urn:oid:1.3.6.1.4.1.5923.1.1.1.7"},
	"edupersonprimaryorgunitdn":    {"urn:oid:1.3.6.1.4.1.5923.1.1.1.8"},
	"edupersonscopedaffiliation":   {"urn:oid:1.3.6.1.4.1.5923.1.1.1.9"},
	"edupersontargetedid":          {"urn:oid:1.3.6.1.4.1.5923.1.1.1.10"},
	"edupersonassurance":           {"urn:oid:1.3.6.1.4.1.5923.1.1.1.11"},
	"eduorghomepageuri":            {"urn:oid:1.3.6.1.4.1.5923.1.2.1.2"},
	"eduorgidentityauthnpolicyuri": {"urn:oid:1.3.6.1.4.1.5923.1.2.1.3"},
	"eduorglegalname":              {"urn:oid:1.3.6.1.4.1.5923.1.2.1.4"},
	"eduorgsuperioruri":            {"urn:oid:1.3.6.1.4.1.5923.1.2.1.5"},
	"eduorgwhitepagesuri":          {"urn:oid:1.3.6.1.4.1.5923.1.2.1.6"},
	"cn":                           {"urn:oid:2.5.4.3"},
	"name":                         {"http://schemas.xmlsoap.org/ws/2005/05/identity/claims/name"},
	"commonname":                   {"http://schemas.xmlsoap.org/claims/CommonName", "2.5.4.3"},
	"givenname":                    {"http://schemas.xmlsoap.org/ws/2005/05/identity/claims/givenname", "2.5.4.42", "2.4.5.42"},
	"surname":                      {"http://schemas.xmlsoap.org/ws/2005/05/identity/claims/surname", "2.5.4.4"},
	"mail": {
		"http://schemas.xmlsoap.org/ws/2005/05/identity/claims/emailaddress",
		"0.9.2342.19200300.100.1.3", "0.9.2342.19200300100.1.3",
	},
	"uid": {
		"http://schemas.microsoft.com/ws/2008/06/identity/claims/primarygroupsid",
		"0.9.2342.19200300.100.1.1", "0.9.2342.19200300100.1.1",
	},
	"x500uniqueidentifier": {"2.5.4.45"},
	"organizationstatus":   {"0.9.2342.19200300.100.1.45"},
}
