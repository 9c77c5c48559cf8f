package keycmd

import (
	"context"
	"crypto/rand"
	"crypto/x509"
	"encoding/asn1"
	"encoding/pem"
	"fmt"
	"net"
	"net/url"
	"regexp"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
)

// CSR is "kmsd csr".
type CSR struct {
	Key     string   `required:"" placeholder:"KEY" help:"The signing key's name, alias, ID or ARN."`
	Subject string   `required:"" placeholder:"NAME" help:"The subject, as for OpenSSL: /O=Example/CN=shop. Attributes have OpenSSL's usual names, or OIDs."`
	SAN     []string `name:"san" sep:"none" placeholder:"NAME" help:"A subject alternative name: a host name, IP address, email address or URI. Repeatable."`
	target.KmsdOnly
}

// Run prints the request as PEM.
func (c *CSR) Run(ctx context.Context, std *cli.Streams) error {
	subject, skipped, err := parseSubject(c.Subject)
	if err != nil {
		return cli.Usagef("--subject is invalid: %w", err)
	}
	if len(subject) == 0 && len(c.SAN) == 0 {
		return cli.Usagef("--subject is empty: give it a value, or add --san")
	}
	for _, name := range skipped {
		fmt.Fprintf(std.Err, "kmsd: warning: the subject's %s is empty and is left out: give it a value, or remove it\n", name)
	}
	var request x509.CertificateRequest
	request.RawSubject, err = asn1.Marshal(subject)
	if err != nil {
		return err
	}
	for _, name := range c.SAN {
		if !addAlternativeName(&request, name) {
			return cli.Usagef("--san %q is no host name, IP address, email address or URI: give one for each flag, in ASCII and without DNS: or IP:", name)
		}
	}
	client, err := c.Connect(ctx, std)
	if err != nil {
		return err
	}
	key, err := newSigner(ctx, client, c.Key)
	if err != nil {
		return err
	}
	der, err := x509.CreateCertificateRequest(rand.Reader, &request, key)
	if err != nil {
		return err
	}
	return pem.Encode(std.Out, &pem.Block{Type: "CERTIFICATE REQUEST", Bytes: der})
}

func addAlternativeName(r *x509.CertificateRequest, name string) bool {
	const host = `[\w-]+(\.[\w-]+)*`
	matches := func(pattern string) bool { return regexp.MustCompile("^" + pattern + "$").MatchString(name) }
	switch uri, err := url.Parse(name); {
	case net.ParseIP(name) != nil:
		r.IPAddresses = append(r.IPAddresses, net.ParseIP(name))
	case matches(`(\*\.)?` + host):
		r.DNSNames = append(r.DNSNames, name)
	case matches(`[\w.+-]+@` + host):
		r.EmailAddresses = append(r.EmailAddresses, name)
	case err == nil && matches(`(urn:|[\w+.-]+://)[!-~]+`):
		r.URIs = append(r.URIs, uri)
	default:
		return false
	}
	return true
}
