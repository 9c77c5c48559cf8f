package main

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/kmsd/kmsd/test/kit/testport"
)

// vaultConfiguration has no telemetry stanza, so Vault sends nothing anywhere.
const vaultConfiguration = `disable_mlock = true
api_addr      = "https://%[1]s"
cluster_addr  = "https://%[2]s"
storage "raft" {
  path = %[3]q
  performance_multiplier = %[5]d
}
listener "tcp" {
  address         = %[1]q
  cluster_address = %[2]q
  tls_cert_file   = %[4]q
  tls_key_file    = %[4]q
}
`

// vaultEnvironment keeps a library in Vault from starting a D-Bus daemon.
var vaultEnvironment = []string{"DBUS_SESSION_BUS_ADDRESS=/dev/null"}

// vaultName returns the product's name and version, such as "Vault 2.0.1".
func vaultName(ctx context.Context, path string) (string, error) {
	if _, err := exec.LookPath(path); err != nil {
		return "", fmt.Errorf("%w; install Vault, or name its binary with -vault", err)
	}
	out, err := output(ctx, vaultEnvironment, path, "version")
	words := strings.Fields(string(out))
	if err != nil || len(words) < 2 {
		return "", errors.Join(fmt.Errorf("%s does not tell its version", path), err)
	}
	return words[0] + " " + strings.Trim(words[1], "v,"), nil
}

// A vault is a running Vault cluster. All calls go to its first node, which is the active one: a
// standby would only forward them.
type vault struct {
	*subject
	addresses   []string
	ca          []byte // the certificate of all nodes, as PEM
	tls         *tls.Config
	root, token string
}

// vaultStarter runs Vault as it runs in production: with integrated storage, TLS and a file audit
// device. The caller has a token whose policy allows the calls. goClient is test/bench/vaultclient's binary.
func vaultStarter(p program, goClient string) starter {
	return func(ctx context.Context, dir string) (*subject, error) {
		v := &vault{subject: &subject{name: p.name}}
		v.prepare = func(w work) (newCaller, error) { return v.callers(ctx, w) }
		if p.client == sdkClient {
			v.prepareExternal = func(w work) (runner, error) { return v.goClientRunner(ctx, goClient, w) }
		}
		identity := filepath.Join(dir, "tls.pem")
		if err := errors.Join(os.MkdirAll(dir, 0o700), v.writeIdentity(identity)); err != nil {
			return v.subject, err
		}
		for i := range p.nodes {
			if err := v.startNode(ctx, p, filepath.Join(dir, fmt.Sprint("n", i)), identity); err != nil {
				return v.subject, err
			}
		}
		if err := v.setUp(ctx, filepath.Join(dir, "audit.log")); err != nil {
			return v.subject, err
		}
		return v.subject, v.logIn(ctx, p.client)
	}
}

func (v *vault) startNode(ctx context.Context, p program, dir, identity string) error {
	timeoutFactor := 5 // the default
	if p.nodes == 1 {
		timeoutFactor = 1 // shortens the wait for the only election
	}
	address, err := testport.Reserve()
	cluster, other := testport.Reserve()
	file := filepath.Join(dir, "server.hcl")
	text := fmt.Appendf(nil, vaultConfiguration, address, cluster, dir, identity, timeoutFactor)
	if err := errors.Join(err, other, os.Mkdir(dir, 0o700), os.WriteFile(file, text, 0o600)); err != nil {
		return err
	}
	v.addresses = append(v.addresses, address)
	env := append([]string{"HOME=" + dir}, vaultEnvironment...)
	return v.run(ctx, env, p.path, "server", "-config", file, "-log-level", "error")
}

// writeIdentity writes a new P-256 key and its certificate into one file, and trusts the certificate.
func (v *vault) writeIdentity(path string) error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	cert, err := ownCertificate(key)
	der, other := x509.MarshalECPrivateKey(key)
	if err := errors.Join(err, other); err != nil {
		return err
	}
	v.ca = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Certificate[0]})
	v.tls = &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "127.0.0.1"}
	v.tls.RootCAs.AppendCertsFromPEM(v.ca)
	text := pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der})
	return os.WriteFile(path, append(text, v.ca...), 0o600)
}
