package console

import (
	"net/http"
	"strings"

	"github.com/kmsd/kmsd/wire/admin"
)

// securityHeaders returns the headers of every response. They let the page run only the bundle's
// scripts, and connect only to this node and the provider.
func securityHeaders(provider *admin.SignOn) http.Header {
	policy := []string{
		"default-src 'none'",
		"script-src 'self'",
		"style-src 'self'",
		"img-src 'self' data:",
		"font-src 'self'",
		strings.Join(append([]string{"connect-src 'self'"}, origins(provider)...), " "),
		"base-uri 'none'",
		"form-action 'none'",
		"frame-ancestors 'none'",
		"require-trusted-types-for 'script'",
		"trusted-types 'none'",
	}
	return http.Header{
		"Content-Security-Policy":      {strings.Join(policy, "; ")},
		"Cross-Origin-Opener-Policy":   {"same-origin"},
		"Cross-Origin-Resource-Policy": {"same-origin"},
		"Referrer-Policy":              {"no-referrer"},
		"X-Content-Type-Options":       {"nosniff"},
		"X-Frame-Options":              {"DENY"},
	}
}
