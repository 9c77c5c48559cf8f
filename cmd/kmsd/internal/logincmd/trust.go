package logincmd

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/client/transport"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/sys/tlserror"
)

// maxCAs is how many of a server's CAs are tried. A cluster has two while it rotates them.
const maxCAs = 4

// trust returns the CA certificates that the profile needs, or nil if it needs none. saved is the
// profile's current bundle.
func (c *Login) trust(ctx context.Context, std *cli.Streams, saved string) ([]byte, error) {
	if !c.usesTLS() {
		fmt.Fprintln(std.Err, "kmsd: warning: with http://, secrets cross the network unencrypted")
		return nil, nil
	}
	if c.Fingerprint != "" {
		return c.confirmCA(ctx, std)
	}
	var known [][]byte
	for _, path := range []string{c.CABundle, saved} {
		if ca, err := kmsclient.ReadCABundle(path); err == nil {
			known = append(known, certificatesOf(ca))
		} else if path != saved && path != "" {
			return nil, cli.Usagef("%w", err)
		}
	}
	for _, ca := range append(known, nil) {
		current, err := c.fetchCA(ctx, std, trusting(ca))
		if tlserror.UnknownCA(err) {
			continue
		}
		if _, invalid := errors.AsType[*tls.CertificateVerificationError](err); invalid {
			return nil, err
		}
		if ca != nil && err == nil && c.verifies(ctx, std, current) {
			return current, nil // during a rotation, it includes the next CA
		}
		return ca, nil // the signed call reports any other failure
	}
	return c.confirmCA(ctx, std)
}

// confirmCA finds the CA of the server's certificate and has its fingerprint confirmed. The result comes
// over a connection that this CA has authenticated, so nobody can have added a certificate.
func (c *Login) confirmCA(ctx context.Context, std *cli.Streams) ([]byte, error) {
	offered, err := c.fetchCA(ctx, std, &tls.Config{InsecureSkipVerify: true})
	for range maxCAs {
		var block *pem.Block
		if block, offered = pem.Decode(offered); block == nil {
			break
		}
		var ca []byte
		if ca, err = c.fetchCA(ctx, std, trusting(pem.EncodeToMemory(block))); err == nil {
			return ca, c.confirm(ctx, std, adminclient.Fingerprint(block.Bytes))
		}
	}
	if transport.ProxyFailed(err) {
		return nil, err
	}
	return nil, errors.Join(errors.New("the server's certificate cannot be verified: check the URL, or pass its CA with --ca-bundle"), err)
}

func (c *Login) confirm(ctx context.Context, std *cli.Streams, fingerprint string) (err error) {
	answer := c.Fingerprint
	if answer == "" && c.invitation != nil && len(c.invitation.Fingerprints) > 0 {
		if slices.Contains(c.invitation.Fingerprints, fingerprint) {
			return nil
		}
		return fmt.Errorf("nothing was saved: the server's CA has the fingerprint %s, which is not the invitation's. "+
			"Check the URL. If the CA was rotated, ask for a new invitation", fingerprint)
	}
	if answer == "" {
		text := "the server's CA is unknown. Its SHA-256 fingerprint is\n" + fingerprint + "\nCompare it with what kmsd ca --fingerprint prints on a node"
		terminal, release := c.terminal(std)
		defer release()
		if !terminal.Interactive() {
			return cli.Usagef("%s, and pass that with --fingerprint.", text)
		}
		answer, err = terminal.Prompt(ctx, "kmsd: "+text+".\nType yes if they are the same: ")
		if err != nil || answer == "yes" {
			return err
		}
		if len(answer) < len(fingerprint) {
			return errors.New("not confirmed, nothing was saved: type the whole word yes, or paste the fingerprint")
		}
	}
	if strings.TrimPrefix(strings.ReplaceAll(strings.ToLower(answer), ":", ""), "sha256") != fingerprint {
		return fmt.Errorf("nothing was saved: the server's CA has the fingerprint %s, which is not the confirmed one", fingerprint)
	}
	return nil
}

func (c *Login) verifies(ctx context.Context, std *cli.Streams, ca []byte) bool {
	_, err := c.fetchCA(ctx, std, trusting(ca))
	return err == nil
}

// fetchCA sends no credentials.
func (c *Login) fetchCA(ctx context.Context, std *cli.Streams, config *tls.Config) ([]byte, error) {
	client, err := adminclient.New(adminclient.Config{Endpoint: c.urls[0], Fallbacks: c.urls[1:], TLS: config, Dial: std.Dial, NoWait: true})
	if err != nil {
		return nil, err
	}
	text, err := client.Authority(ctx)
	return certificatesOf([]byte(text)), err
}

// certificatesOf drops everything else from PEM text, such as a private key. It never returns nil.
func certificatesOf(text []byte) []byte {
	certificates := []byte{}
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			certificates = append(certificates, pem.EncodeToMemory(block)...)
		}
	}
	return certificates
}

// trusting returns a configuration with only the given CAs, or with the system's for nil.
func trusting(ca []byte) *tls.Config {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if ca != nil {
		config.RootCAs = x509.NewCertPool()
		config.RootCAs.AppendCertsFromPEM(ca)
	}
	return config
}
