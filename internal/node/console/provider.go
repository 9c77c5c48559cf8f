package console

import (
	"net"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// Provider is the OpenID Connect provider that users sign in with. None of its fields is secret.
type Provider struct {
	Issuer   string   `json:"issuer"`
	ClientID string   `json:"clientId"`
	Scopes   []string `json:"scopes"`
	// Roles are the ARNs of the roles that the sign-in page offers.
	Roles []string `json:"roles"`
	// Origins are those of the provider's endpoints that are not at the issuer's origin.
	Origins []string `json:"-"`
}

// origins returns the origins that the page may connect to. p may be nil.
func (p *Provider) origins() (all []string) {
	if p == nil {
		return nil
	}
	for _, address := range slices.Concat([]string{p.Issuer}, p.Origins) {
		if origin, ok := Origin(address); ok && !slices.Contains(all, origin) {
			all = append(all, origin)
		}
	}
	return all
}

// policyHost matches a host and port that a content security policy can name, without wildcards
// (CSP Level 3, §2.3.1).
var policyHost = regexp.MustCompile(`^[A-Za-z0-9-]+(\.[A-Za-z0-9-]+)*(:[0-9]{1,5})?$`)

// Origin returns the origin of a provider's URL. It reports false unless the URL uses HTTPS, or
// HTTP on the loopback interface, and has no user, query or fragment.
func Origin(address string) (string, bool) {
	u, err := url.Parse(address)
	if err != nil || u.User != nil || strings.ContainsAny(address, "?#") || !policyHost.MatchString(u.Host) {
		return "", false
	}
	loopback := u.Hostname() == "localhost" || net.ParseIP(u.Hostname()).IsLoopback()
	if u.Scheme != "https" && (u.Scheme != "http" || !loopback) {
		return "", false
	}
	return u.Scheme + "://" + u.Host, true
}
