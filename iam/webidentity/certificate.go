package webidentity

import (
	"crypto/fips140"
	"crypto/sha1"
	"crypto/x509"
	"encoding/hex"
	"slices"
	"strings"
	"time"
)

// verifyServer verifies the certificate chain of a provider's server. If no system CA trusts it, a
// thumbprint can: that of the last certificate sent, or of any CA certificate sent (AWS IAM:
// "Obtain the thumbprint for an OpenID Connect identity provider"). The leaf must chain to the
// certificate with the thumbprint, because anyone can include that certificate. pinned reports that
// a thumbprint was needed.
func verifyServer(sent []*x509.Certificate, host string, thumbprints []string, now time.Time) (pinned bool, err error) {
	if len(sent) == 0 {
		return false, errThumbprint
	}
	options := verifyOptions(sent, host, now)
	if _, err := sent[0].Verify(options); err == nil {
		return false, nil
	}
	options.Roots = x509.NewCertPool()
	for i, c := range sent {
		if (i == len(sent)-1 || c.IsCA) && hasThumbprint(c, thumbprints) {
			options.Roots.AddCert(c)
		}
	}
	if _, err := sent[0].Verify(options); err != nil {
		return false, errThumbprint
	}
	return true, nil
}

func verifyOptions(sent []*x509.Certificate, host string, now time.Time) x509.VerifyOptions {
	options := x509.VerifyOptions{DNSName: host, CurrentTime: now, Intermediates: x509.NewCertPool()}
	for _, c := range sent[1:] {
		options.Intermediates.AddCert(c)
	}
	return options
}

var errThumbprint = invalid("OpenIDConnect provider's HTTPS certificate doesn't match configured thumbprint")

func hasThumbprint(c *x509.Certificate, thumbprints []string) bool {
	if fips140.Enforced() { // SHA-1 would panic
		return false
	}
	text := thumbprint(c)
	return slices.ContainsFunc(thumbprints, func(t string) bool { return strings.EqualFold(t, text) })
}

func thumbprint(c *x509.Certificate) string {
	sum := sha1.Sum(c.Raw)
	return hex.EncodeToString(sum[:])
}
