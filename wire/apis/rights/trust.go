package rights

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/internal/text/lazyre"
)

// Trust identifies the tokens that may assume an application's role.
type Trust struct {
	Issuer   string `json:"issuer"`
	Audience string `json:"audience"`
	Subject  string `json:"subject"`
	// Ref is the required ref claim, for a subject that does not name the branch.
	Ref string `json:"ref,omitempty"`
}

// Provider returns the issuer as IAM spells it, without the scheme and its default port.
func (t Trust) Provider() string {
	address := strings.TrimPrefix(t.Issuer, "https://")
	host, _, _ := strings.Cut(address, "/")
	return strings.TrimSuffix(host, ":443") + address[len(host):]
}

// ProviderARN returns the ARN under which an account registers the issuer.
func (t Trust) ProviderARN(account string) string {
	return "arn:aws:iam::" + account + ":oidc-provider/" + t.Provider()
}

// Policy returns the trust policy.
func (t Trust) Policy(account string) Document {
	claims := map[string][]string{t.Provider() + ":aud": {t.Audience}, t.Provider() + ":sub": {t.Subject}}
	if t.Ref != "" {
		claims[t.Provider()+":ref"] = []string{t.Ref}
	}
	return Document{Version: policyVersion, Statement: []Statement{{
		Effect:    "Allow",
		Principal: map[string]string{"Federated": t.ProviderARN(account)},
		Action:    []string{"sts:AssumeRoleWithWebIdentity"},
		Condition: Conditions{"StringEquals": claims},
	}}}
}

// TrustOf returns the tokens that a generated trust policy admits, or nil for a text that was edited.
func TrustOf(text, account string) *Trust {
	var d Document
	if json.Unmarshal([]byte(text), &d) != nil || len(d.Statement) == 0 {
		return nil
	}
	_, provider, _ := strings.Cut(d.Statement[0].Principal["Federated"], "/")
	claim := func(name string) string {
		return strings.Join(d.Statement[0].Condition["StringEquals"][provider+name], "")
	}
	t := &Trust{Issuer: "https://" + provider, Audience: claim(":aud"), Subject: claim(":sub"), Ref: claim(":ref")}
	if !t.Policy(account).Equals(text) {
		return nil
	}
	return t
}

// The subject of a GitHub job names its environment if it has one, and otherwise its branch.
var (
	environmentSubject = lazyre.New(`^repo:[^:]+:environment:[^:]+$`)
	// environmentName also matches a subject that the repository has customized.
	environmentName = lazyre.New(`^repo:[^:]+:(?:.*:)?environment:([^:]+)`)
	branchSubject   = lazyre.New(`^repo:[^:]+:ref:([^:]+)$`)
)

// Branch returns the only ref whose jobs may assume the role, or "".
func (t Trust) Branch() string {
	match := branchSubject.FindStringSubmatch(t.Subject)
	if match == nil {
		return t.Ref
	}
	return cmp.Or(t.Ref, match[1])
}

// Environment returns the only environment whose jobs may assume the role, or "".
func (t Trust) Environment() string {
	match := environmentName.FindStringSubmatch(t.Subject)
	if match == nil {
		return ""
	}
	return strings.ReplaceAll(match[1], "%3A", ":")
}

// AdmitsEveryBranch reports whether the trust names an environment, but no branch.
func (t Trust) AdmitsEveryBranch() bool {
	return t.Ref == "" && environmentSubject.MatchString(t.Subject)
}

// MaxClaim is the limit of IAM on issuers and audiences, and of OpenID Connect on subjects.
const MaxClaim = 255

var (
	issuerURL  = lazyre.New(`^https://[\w.-]+(:\d+)?(/[\w.~%/-]*)?$`)
	notLiteral = lazyre.New(`[*?\pC\x{FFFD}]|\$\{`)
)

// IsIssuer reports whether a URL can be the issuer in a trust policy.
func IsIssuer(url string) bool { return issuerURL.MatchString(url) }

// IsLiteral reports whether a trust policy would take a claim as one exact value, without wildcards or variables.
func IsLiteral(claim string) bool { return len(claim) <= MaxClaim && !notLiteral.MatchString(claim) }

// Valid reports whether the trust has an issuer, and admits only exact values.
func (t Trust) Valid() bool {
	return IsIssuer(t.Issuer) && areExact(t.Audience, t.Subject) && IsLiteral(t.Ref)
}

// areExact reports whether each claim is literal and not empty.
func areExact(claims ...string) bool {
	return !slices.ContainsFunc(claims, func(claim string) bool { return claim == "" || !IsLiteral(claim) })
}
