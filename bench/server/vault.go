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

	"github.com/kmsd/kmsd/internal/test/testport"
)

// vaultConfiguration has no telemetry stanza, so Vault sends nothing anywhere.
const vaultConfiguration = `disable_mlock = true
api_addr      = "https://%[1]s"
cluster_addr  = "https://%[2]s"
storage "raft" {
  path = %[3]q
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

// vaultStarter runs one Vault node as it runs in production: with integrated storage, TLS and a file
// audit device. The caller has a token whose policy allows the calls.
func vaultStarter(name, path string) starter {
	return func(ctx context.Context, dir string) (*subject, error) {
		s := &subject{name: name}
		address, file, err := configureVault(dir)
		if err != nil {
			return s, err
		}
		env := append([]string{"HOME=" + dir}, vaultEnvironment...)
		if err := s.run(ctx, env, path, "server", "-config", file, "-log-level", "error"); err != nil {
			return s, err
		}
		t := &transit{server: s, address: address, tls: &tls.Config{InsecureSkipVerify: true}} // its certificate is generated at startup
		s.prepare = func(w work) (newCaller, error) { return t.prepare(ctx, w) }
		return s, t.setUp(ctx, filepath.Join(dir, "audit.log"))
	}
}

// configureVault writes a configuration file, and returns it with the API's address.
func configureVault(dir string) (address, file string, err error) {
	address, err = testport.Reserve()
	cluster, other := testport.Reserve()
	identity, file := filepath.Join(dir, "tls.pem"), filepath.Join(dir, "server.hcl")
	text := fmt.Appendf(nil, vaultConfiguration, address, cluster, dir, identity)
	return address, file, errors.Join(err, other, os.MkdirAll(dir, 0o700), writeIdentity(identity), os.WriteFile(file, text, 0o600))
}

// writeIdentity writes a new P-256 key and its certificate into one file.
func writeIdentity(path string) error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	cert, err := ownCertificate(key)
	der, other := x509.MarshalECPrivateKey(key)
	if err := errors.Join(err, other); err != nil {
		return err
	}
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Certificate[0]})
	text = append(text, pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der})...)
	return os.WriteFile(path, text, 0o600)
}
