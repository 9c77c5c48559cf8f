package commandtest

import (
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"os"
	"path"
	"testing"

	"github.com/go-jose/go-jose/v4"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

// wantKeySet checks that a text has exactly the public keys of some ARNs, under their IDs.
func (s *appSite) wantKeySet(text string, arns ...string) {
	s.t.Helper()
	var set struct{ Keys *[]jose.JSONWebKey }
	if err := json.Unmarshal([]byte(text), &set); err != nil || set.Keys == nil || len(*set.Keys) != len(arns) {
		s.t.Fatalf("got %s, %v, want %d keys", text, err, len(arns))
	}
	for i, key := range *set.Keys {
		der, _ := x509.MarshalPKIXPublicKey(key.Key)
		public := string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))
		if key.KeyID != path.Base(arns[i]) || key.Use != "sig" || public != s.line(0, "", "key public "+arns[i]).out {
			s.t.Errorf("key %d of %s is not %s", i, text, arns[i])
		}
	}
}

func (s *appSite) newSigningKey(name, spec string) string {
	return s.newKey(name, appInput{"KeySpec": spec, "KeyUsage": "SIGN_VERIFY"})
}

func TestKeySet(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		ec, rsa, ed := s.newSigningKey("ec", "ECC_NIST_P521"), s.newSigningKey("rsa", "RSA_2048"), s.newSigningKey("ed/", "ECC_NIST_EDWARDS25519")
		s.line(0, "", "key alias ec current")
		s.wantKeySet(s.line(0, "", "key public --jwks ec current rsa alias/ed/ "+ec).out, ec, rsa, ed)

		file := testtext.WriteFile(t, "")
		wantFile := func(arns ...string) {
			t.Helper()
			text, _ := os.ReadFile(file)
			s.wantKeySet(string(text), arns...)
		}
		s.line(0, "", "key disable ec --yes")
		s.line(0, "", "key public --jwks ec rsa -o "+file, `"ec" is in the state "Disabled"`)
		wantFile(rsa)

		s.newSigningKey("coin", "ECC_SECG_P256K1")
		s.newKey("wrap", appInput{"KeySpec": "ECC_NIST_P256", "KeyUsage": "KEY_AGREEMENT"})
		for name, code := range map[string]int{"typo": cli.ExitRefused, "shop": cli.ExitRefused, "wrap": cli.ExitRefused, "coin": cli.ExitFailed, "ed/": cli.ExitUsage} {
			s.line(code, "", "key public --jwks -o "+file+" alias/ed/ "+name)
			if got := s.line(code, "", "key public --jwks alias/ed/ "+name); got.out != "" {
				t.Errorf("%s: printed %s", name, got.out)
			}
		}
		s.asUserDenied(`["kms:DescribeKey"]`, func() { s.line(cli.ExitRefused, "", "key public --jwks ec -o "+file, "kms:DescribeKey") })
		wantFile(rsa)

		s.line(0, "", "key delete rsa --yes")
		s.line(1, "", "key public --jwks ec rsa -o "+file, "the set is empty")
		wantFile()
		s.line(cli.ExitUsage, "", "key public ec rsa", "only --jwks")
		s.line(cli.ExitRefused, "", "key rotate alias/ed/", "both public keys.*\n.*Only then move the name", "Rotate a signing key")
	})
}

func TestPKCS11AgentRefusesToStart(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		ec := s.newSigningKey("ec", "ECC_NIST_P256")
		for name, spec := range map[string]string{"ed": "ECC_NIST_EDWARDS25519", "coin": "ECC_SECG_P256K1", "pq": "ML_DSA_44"} {
			s.newSigningKey(name, spec)
			s.line(1, "", "pkcs11-agent --socket /none/s --key ec --key "+name, `"`+name+`" is .*(`+spec+`|Ed25519 key)`, "--type signing")
		}
		const agent = "pkcs11-agent --socket /none/s --key ec "
		s.line(cli.ExitRefused, "", agent+"--key shop", "is a symmetric key")
		s.line(cli.ExitUsage, "", agent+"--key "+ec, "the same key")
		s.line(cli.ExitUsage, "", agent+"--cert "+testtext.WriteFile(t, s.line(0, "", "key public ec").out), "no certificate in PEM")
	})
}
