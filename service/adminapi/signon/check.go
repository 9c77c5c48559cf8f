package signon

import (
	"net"
	"net/url"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/internal/text/lazyre"
	"github.com/kmsd/kmsd/wire/admin"
)

// Limits of the lists of scopes and origins.
const (
	maxItems     = 16
	maxItemBytes = 255
)

var (
	errIssuer = invalid("The issuer must be a URL such as https://login.example.com.")
	// literal matches printable ASCII without spaces, quotes, backslashes, wildcards and policy variables.
	literal = lazyre.New(`^[^\x00-\x20\x7f-\x{10ffff}"\\*?$]+$`)
)

// Check validates new settings, without looking at the state.
func Check(in *admin.SetSignOnRequest) error {
	if _, ok := Origin(in.Issuer); !ok {
		return errIssuer
	}
	words := append([]string{in.ClientID, in.CLIClientID, in.GroupsClaim}, in.Scopes...)
	switch {
	case len(in.Scopes) > maxItems || len(in.Origins) > maxItems:
		return invalid("There can be at most 16 scopes and 16 origins.")
	case slices.ContainsFunc(words, func(s string) bool { return len(s) > maxItemBytes || !literal.MatchString(s) }):
		return invalid(`Client IDs, scopes and the claim must have 1 to 255 ASCII characters, without spaces and " \ * ? $.`)
	case !slices.Contains(in.Scopes, "openid"):
		return invalid("The scopes must include openid.")
	case slices.ContainsFunc(in.Origins, func(s string) bool { return !IsOrigin(s) || len(s) > maxItemBytes }):
		return invalid("Origins must be URLs without a path, such as https://tokens.example.com.")
	}
	return nil
}

// IsOrigin reports whether text is a URL that Origin accepts, and has no path.
func IsOrigin(text string) bool {
	origin, ok := Origin(text)
	return ok && origin == strings.TrimSuffix(text, "/")
}

// policyHost matches a host and port that a content security policy can name, without wildcards
// (CSP Level 3, §2.3.1).
var policyHost = lazyre.New(`^[A-Za-z0-9-]+(\.[A-Za-z0-9-]+)*(:[0-9]{1,5})?$`)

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
