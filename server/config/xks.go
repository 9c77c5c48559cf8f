package config

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"

	"github.com/kmsd/kmsd/internal/apitls"
	"github.com/kmsd/kmsd/internal/sys/bounded"
	"github.com/kmsd/kmsd/internal/text/textfile"
)

// XKS configures the dedicated port on which AWS KMS reaches external key stores.
type XKS struct {
	Listen      string   `env:"LISTEN" placeholder:"HOST:PORT" help:"Address of a dedicated TLS listener for AWS KMS, which connects to port 443. It serves only the key stores of kmsd xks, /livez and /readyz. Default: none; key stores are served only on the API addresses."`
	Cert        string   `env:"CERT" placeholder:"FILE" help:"PEM certificate chain for --xks-listen, leaf first, issued by a public CA for the host name that AWS KMS connects to. It is reloaded when it changes and on SIGHUP. Default: the API certificate."`
	Key         string   `env:"KEY" placeholder:"FILE" help:"PEM private key for --xks-cert."`
	ClientRoots string   `env:"CLIENT_ROOTS" placeholder:"FILE" help:"Require client certificates (mutual TLS) on --xks-listen that chain to a CA in this PEM file; for AWS KMS, use the Amazon Trust Services roots. The file is read at startup."`
	ClientName  []string `env:"CLIENT_NAME" placeholder:"NAME" help:"Common names allowed in client certificates; for AWS KMS, cks.kms.REGION.amazonaws.com. Must be set together with --xks-client-roots."`
}

func (c *Config) validateXKS() error {
	x := &c.XKS
	switch {
	case (x.Cert == "") != (x.Key == ""):
		return errors.New("--xks-cert and --xks-key must be set together")
	case (x.ClientRoots == "") != (len(x.ClientName) == 0):
		return errors.New("--xks-client-roots and --xks-client-name must be set together")
	case x.Listen != "":
		_, _, err := hostPort("--xks-listen", x.Listen)
		return err
	case x.Cert != "" || x.ClientRoots != "":
		return errors.New("--xks-cert and --xks-client-roots require --xks-listen")
	}
	return nil
}

// CheckRoots loads the CAs for client certificates.
func (c *XKS) CheckRoots() error {
	_, err := c.roots()
	return err
}

// roots returns the CAs that client certificates must chain to, or nil if no client certificate is
// required.
func (c *XKS) roots() (*x509.CertPool, error) {
	if c.ClientRoots == "" {
		return nil, nil
	}
	text, err := bounded.ReadFile(c.ClientRoots, bounded.DefaultLimit)
	if err != nil {
		return nil, fmt.Errorf("--xks-client-roots: %w", err)
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(textfile.PEM(text)) {
		return nil, fmt.Errorf("--xks-client-roots: %s: %w", c.ClientRoots, cmp.Or(textfile.WhyNoPEM(text), errors.New("it contains no certificate")))
	}
	return pool, nil
}

// ServerTLS returns a TLS configuration that serves the certificates of source, and verifies client
// certificates if the settings require them.
func (c *XKS) ServerTLS(source *apitls.Source) (*tls.Config, error) {
	out := source.TLS()
	roots, err := c.roots()
	if roots == nil {
		return out, err
	}
	out.ClientCAs, out.ClientAuth = roots, tls.RequireAndVerifyClientCert
	out.VerifyConnection = func(s tls.ConnectionState) error {
		if name := s.PeerCertificates[0].Subject.CommonName; !slices.Contains(c.ClientName, name) {
			err := fmt.Errorf("the client's certificate is for %q, which is not listed in --xks-client-name", name)
			return &tls.CertificateVerificationError{UnverifiedCertificates: s.PeerCertificates, Err: err}
		}
		return nil
	}
	return out, nil
}
