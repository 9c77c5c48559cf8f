package keycmd

import (
	"context"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"net"
	"net/url"
	"regexp"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

// CSR is "kmsd csr".
type CSR struct {
	Key     string   `required:"" placeholder:"KEY" help:"The signing key's name, alias, ID or ARN."`
	Subject string   `required:"" placeholder:"NAME" help:"The subject, as for OpenSSL: /O=Example/CN=shop. It can have C, ST, L, O, OU, CN and serialNumber."`
	SAN     []string `name:"san" sep:"none" placeholder:"NAME" help:"A subject alternative name: a host name, IP address, email address or URI. Repeatable."`
	cli.Remote
}

// Run prints the request as PEM.
func (c *CSR) Run(ctx context.Context, std *cli.Streams) (err error) {
	var request x509.CertificateRequest
	if request.Subject, err = parseSubject(c.Subject); err != nil {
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

// attributeTypes has the last arc of each OID below 2.5.4 (RFC 5280, appendix A.1).
var attributeTypes = map[string]int{"CN": 3, "serialNumber": 5, "C": 6, "L": 7, "ST": 8, "O": 10, "OU": 11}

// parseSubject keeps the attributes' order. A backslash escapes the next character.
func parseSubject(text string) (name pkix.Name, err error) {
	attribute, escape := regexp.MustCompile(`^/(\w+)=((?:\\\PC|[^/\\\pC])+)`), regexp.MustCompile(`\\(.)`)
	for rest := text; rest != "" || name.ExtraNames == nil; {
		match := attribute.FindStringSubmatch(rest)
		if match == nil || attributeTypes[match[1]] == 0 || match[1] == "C" && len(match[2]) != 2 {
			return name, cli.Usagef("--subject is invalid at %.40q: write it like /C=DE/O=Example/CN=shop, with only C (two letters), ST, L, O, OU, CN and serialNumber", rest)
		}
		name.ExtraNames = append(name.ExtraNames, pkix.AttributeTypeAndValue{
			Type: asn1.ObjectIdentifier{2, 5, 4, attributeTypes[match[1]]}, Value: escape.ReplaceAllString(match[2], "$1"),
		})
		rest = rest[len(match[0]):]
	}
	return name, nil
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
