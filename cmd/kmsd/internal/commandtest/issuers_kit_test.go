package commandtest

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"os"
	"path/filepath"
	"testing"

	"github.com/kmsd/kmsd/test/kit/fakeissuer"
)

const gitHubIssuer = "https://token.actions.githubusercontent.com"

// appIssuers are the issuers that tests may give to kmsd app, which makes the node get their keys.
var appIssuers = []string{gitHubIssuer, "https://a.invalid", "https://k8s.invalid:443", "https://shared.invalid", "https://new.invalid"}

// offlineIssuers returns the signing key of appIssuers, and the flags with which a node reads their keys from a
// file. Even a simulated node would otherwise use the real network. A proxy that cannot exist stops all other fetches.
func offlineIssuers(t *testing.T) (key *ecdsa.PrivateKey, flags []string) {
	key = fakeissuer.NewECKey(t, elliptic.P256())
	file := filepath.Join(t.TempDir(), "keys.json")
	mustWork(t, os.WriteFile(file, fakeissuer.JWKS(map[string]crypto.PublicKey{"one": key.Public()}), 0o600))
	for _, issuer := range appIssuers {
		flags = append(flags, "--oidc-keys", issuer+"="+file)
	}
	return key, append(flags, "--oidc-proxy", "http://127.0.0.1:0")
}
