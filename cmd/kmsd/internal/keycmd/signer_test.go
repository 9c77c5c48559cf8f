package keycmd

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"testing"

	"github.com/kmsd/kmsd/internal/awstypes"
)

func TestSignerHonorsItsOptions(t *testing.T) {
	rsaKey, ecKey, edKey := new(rsa.PublicKey), new(ecdsa.PublicKey), ed25519.PublicKey{}
	for i, c := range []struct {
		key  crypto.PublicKey
		opts crypto.SignerOpts
		want awstypes.SigningAlgorithm // empty if it is refused
	}{
		{rsaKey, crypto.SHA384, "RSASSA_PKCS1_V1_5_SHA_384"},
		{rsaKey, &rsa.PSSOptions{Hash: crypto.SHA256, SaltLength: 32}, "RSASSA_PSS_SHA_256"},
		{rsaKey, &rsa.PSSOptions{Hash: crypto.SHA512, SaltLength: rsa.PSSSaltLengthEqualsHash}, "RSASSA_PSS_SHA_512"},
		{rsaKey, &rsa.PSSOptions{Hash: crypto.SHA256, SaltLength: rsa.PSSSaltLengthAuto}, ""},
		{rsaKey, &rsa.PSSOptions{Hash: crypto.SHA256, SaltLength: 20}, ""},
		{rsaKey, crypto.SHA3_256, ""}, // it has the size of SHA-256
		{rsaKey, crypto.Hash(0), ""},
		{ecKey, crypto.SHA256, "ECDSA_SHA_256"},
		{ecKey, crypto.SHA1, ""},
		{edKey, crypto.Hash(0), "ED25519_SHA_512"},
		{edKey, crypto.SHA512, ""},
		{edKey, &ed25519.Options{Context: "a"}, ""},
	} {
		if m, err := messageFor(c.key, make([]byte, 32), c.opts); m.algorithm != c.want || (err != nil) != (c.want == "") {
			t.Errorf("case %d: got %q, %v, want %q", i, m.algorithm, err, c.want)
		}
	}
}
