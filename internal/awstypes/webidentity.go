package awstypes

import (
	"slices"
	"strings"
)

// WebIdentity is an identity asserted by an OpenID Connect or SAML provider.
type WebIdentity struct {
	_ struct{} `cbor:",toarray"`
	// Provider is the ARN of the provider in the account that trusts it.
	Provider string
	// Audience is the client ID for which the provider asserted the identity. Methods are the
	// subject's authentication methods, if the provider reports them.
	Audience, Subject string
	Methods           []string
	// SubjectType and Qualifier are set only for SAML. They are the format of the subject's name,
	// and the NameQualifier within which it is unique.
	SubjectType, Qualifier string
}

// IsSAML reports whether the provider is a SAML provider. It checks only the ARN's resource type,
// because an OIDC provider's URL can contain any text.
func (w *WebIdentity) IsSAML() bool {
	kind, _, _ := strings.Cut(w.Provider, "/")
	return strings.HasSuffix(kind, ":saml-provider")
}

// URL is the provider's URL without its scheme, which is the prefix of its condition keys.
func (w *WebIdentity) URL() string {
	_, url, _ := strings.Cut(w.Provider, ":oidc-provider/")
	return url
}

// Key returns the claim that a lower-case condition key refers to: the part after the provider's
// URL, or after "saml". It reports false if the key does not belong to the provider.
func (w *WebIdentity) Key(name string) (claim string, ok bool) {
	if w.IsSAML() {
		return strings.CutPrefix(name, "saml:")
	}
	rest, ok := strings.CutPrefix(name, strings.ToLower(w.URL()))
	if !ok {
		return "", false
	}
	return strings.CutPrefix(rest, ":")
}

// IsServicePrefix reports whether an OpenID Connect provider's URL, without its scheme, is the prefix of a
// service's condition keys. Each of these is a valid host, but no provider may supply such keys.
func IsServicePrefix(url string) bool {
	return slices.Contains([]string{"aws", "iam", "kms", "kmsd", "saml", "secretsmanager", "ssm", "sts"}, strings.ToLower(url))
}

// Ambiguous reports whether a name that Key accepts could also be the condition key of a service, or of one of the
// providers with the other URLs. "h:8443:sub" belongs to the provider "h:8443" and not to the claim "8443:sub" of
// the provider "h". Providers that differ only in case have no key of their own.
func (w *WebIdentity) Ambiguous(name string, others []string) bool {
	if w.IsSAML() {
		return false
	}
	own := w.URL()
	return IsServicePrefix(own) || slices.ContainsFunc(others, func(other string) bool {
		return other != own && len(other) >= len(own) && strings.HasPrefix(name, strings.ToLower(other)+":")
	})
}

// Principal returns the principal of a caller who is authenticated only by the provider. The caller
// belongs to no account: account is the account that trusts the provider.
func (w *WebIdentity) Principal(account string) Principal {
	if w.IsSAML() {
		return Principal{Type: PrincipalSAML, Account: account, UniqueID: w.Qualifier + ":" + w.Subject, Web: w}
	}
	return Principal{Type: PrincipalWebIdentity, Account: account, UniqueID: w.Provider + ":" + w.Audience + ":" + w.Subject, Web: w}
}

// Kept returns the values of a claim that role sessions retain as a condition key. claim is a
// result of Key (AWS IAM: "IAM and AWS STS condition context keys").
func (w *WebIdentity) Kept(claim string) []string {
	var value string
	switch claim {
	case "amr":
		return w.Methods
	case "aud":
		value = w.Audience
	case "sub":
		value = w.Subject
	case "sub_type":
		value = w.SubjectType
	case "namequalifier":
		value = w.Qualifier
	}
	if value == "" {
		return nil
	}
	return []string{value}
}
