package rights

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/wire/apis/teamclaims"
)

// TeamTrust identifies the tokens that may assume a team's role. Without groups, there are none.
type TeamTrust struct {
	Issuer    string   `json:"issuer,omitempty"`
	Audiences []string `json:"audiences,omitempty"`
	Claim     string   `json:"claim,omitempty"`
	Groups    []string `json:"groups,omitempty"`
	// RequiredClaims have the form amr=mfa. A token needs all of them.
	RequiredClaims []string `json:"requiredClaims,omitempty"`
}

// anyGroup is the operator that admits a token with at least one of the team's groups. ForAllValues would also admit
// people without any group.
const anyGroup = "ForAnyValue:StringEquals"

const (
	// lacksValue is true if no value of a claim is the required one, and also if the claim is absent.
	lacksValue = "ForAllValues:StringNotEquals"
	// noProvider stands for the provider of a team without groups, whose trust policy only stores the claims.
	noProvider = "no-provider.invalid"
)

// Provider returns the issuer as IAM spells it.
func (o TeamTrust) Provider() string { return Trust{Issuer: o.Issuer}.Provider() }

// Valid reports whether the groups have an issuer, an audience and a claim, and all values are exact.
func (o TeamTrust) Valid() bool {
	for _, text := range o.RequiredClaims {
		claim, value, _ := strings.Cut(text, "=")
		if !slices.Contains([]string{"amr", "acr"}, claim) || !areExact(value) {
			return false
		}
	}
	// Single sign-on accepts more characters in its issuer's path than IsIssuer.
	hasIssuer := strings.HasPrefix(o.Issuer, "https://") && areExact(o.Provider())
	hasProvider := hasIssuer && len(o.Audiences) > 0 && areExact(o.Audiences...) && areExact(o.Claim)
	return len(o.Groups) == 0 || (hasProvider && areExact(o.Groups...))
}

// SharesGroupsWith reports whether a group's name means the same people in both.
func (o TeamTrust) SharesGroupsWith(other TeamTrust) bool {
	return o.Provider() == other.Provider() && o.Claim == other.Claim
}

// AdmitsByEmail reports whether the groups are email addresses.
func (o TeamTrust) AdmitsByEmail() bool { return len(o.Groups) > 0 && teamclaims.IsEmail(o.Claim) }

// ClaimWarning returns a warning if people may be able to set the groups' claim themselves, or "".
func (o TeamTrust) ClaimWarning() string {
	if len(o.Groups) == 0 {
		return ""
	}
	return teamclaims.Warning(o.Claim)
}

// Policy returns the trust policy. An email address counts only if the provider has verified it.
func (o TeamTrust) Policy(account string) Document {
	d := o.basicPolicy(account)
	if o.AdmitsByEmail() {
		d.Statement[0].Condition["StringEquals"][o.Provider()+":email_verified"] = []string{"true"}
	}
	return d
}

// Generates reports whether a text is this trust policy, with or without email_verified.
func (o TeamTrust) Generates(text, account string) bool {
	return o.Policy(account).Equals(text) || o.basicPolicy(account).Equals(text)
}

// AdmitsUnverified reports whether a stored text of this trust policy admits email addresses without email_verified.
func (o TeamTrust) AdmitsUnverified(text, account string) bool {
	return o.AdmitsByEmail() && !o.Policy(account).Equals(text)
}

// basicPolicy returns a trust policy that tests the audience, the groups and the required claims, but not
// email_verified.
func (o TeamTrust) basicPolicy(account string) Document {
	if len(o.Groups) == 0 {
		nobody := Statement{Effect: "Deny", Principal: map[string]string{"AWS": "*"}, Action: []string{"sts:AssumeRole"}}
		return Document{Version: policyVersion, Statement: append([]Statement{nobody}, o.claimStatements(account)...)}
	}
	d := Trust{Issuer: o.Issuer}.Policy(account)
	d.Statement[0].Condition = Conditions{
		"StringEquals": {o.Provider() + ":aud": sortedSet(o.Audiences)},
		anyGroup:       {o.Provider() + ":" + o.Claim: sortedSet(o.Groups)},
	}
	d.Statement = append(d.Statement, o.claimStatements(account)...)
	return d
}

// claimStatements returns a Deny for each required claim. Conditions in the Allow could not require two values of
// amr, and would be lost with the last group.
func (o TeamTrust) claimStatements(account string) (statements []Statement) {
	provider := noProvider
	principal := map[string]string{"AWS": "*"}
	if len(o.Groups) > 0 {
		provider = o.Provider()
		principal = map[string]string{"Federated": Trust{Issuer: o.Issuer}.ProviderARN(account)}
	}
	for _, text := range sortedSet(o.RequiredClaims) {
		claim, value, _ := strings.Cut(text, "=")
		statements = append(statements, Statement{
			Effect:    "Deny",
			Principal: principal,
			Action:    []string{"sts:AssumeRoleWithWebIdentity"},
			Condition: Conditions{lacksValue: {provider + ":" + claim: {value}}},
		})
	}
	return statements
}

// TeamTrustOf returns the groups and claims from which a team's trust policy was generated. It returns false for a text
// that was edited.
func TeamTrustOf(text, account string) (o TeamTrust, generated bool) {
	var d Document
	if json.Unmarshal([]byte(text), &d) != nil || len(d.Statement) == 0 {
		return o, false
	}
	s := d.Statement[0]
	_, provider, _ := strings.Cut(s.Principal["Federated"], "/")
	for key, groups := range s.Condition[anyGroup] {
		o = TeamTrust{
			Issuer: "https://" + provider, Audiences: s.Condition["StringEquals"][provider+":aud"],
			Claim: strings.TrimPrefix(key, provider+":"), Groups: groups,
		}
	}
	o.RequiredClaims = requiredClaimsOf(d)
	// Each claim's statement repeats the provider. A text without room for that would cost far more than its length.
	if len(o.RequiredClaims)*len(provider+lacksValue) > len(text) || !o.Generates(text, account) {
		return TeamTrust{}, false
	}
	return o, true
}

// requiredClaimsOf returns the claims that the statements of claimStatements require in a trust policy.
func requiredClaimsOf(d Document) (claims []string) {
	for _, s := range d.Statement {
		for key, values := range s.Condition[lacksValue] {
			claim := key[strings.LastIndex(key, ":")+1:]
			claims = append(claims, claim+"="+strings.Join(values, ","))
		}
	}
	return claims
}
