package commandtest

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha512"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

var allBase64 = []*base64.Encoding{base64.StdEncoding, base64.RawStdEncoding, base64.URLEncoding, base64.RawURLEncoding}

func TestCiphertextsAndKeysInEveryBase64(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		ciphertext := []byte(s.line(0, "hello", "encrypt --raw --key shop").out)
		material := bytes.Repeat([]byte{0xfb}, 32)
		s.line(0, string(material), "key import legacy -")
		for _, encoding := range allBase64 {
			s.line(0, encoding.EncodeToString(ciphertext)+"\r\n", "decrypt --raw", "^hello$")
			s.line(0, encoding.EncodeToString(material), "key import legacy -") // it refuses other material
		}
		s.line(0, `{"kty":"oct","k":"`+base64.RawURLEncoding.EncodeToString(material)+`"}`, "key import legacy -")
		hmacJWK := `{"kty":"oct","alg":"HS256","k":"` + base64.RawURLEncoding.EncodeToString(material) + `"}`
		s.line(2, hmacJWK, "key import mac -", "JWK of an HMAC key")
		s.line(2, hmacJWK, "key import mac - --type hmac", "looks like a JWK")
		s.line(0, hmacJWK, "key import mac - --type hmac --exact")
		s.line(2, "%2B"+base64.StdEncoding.EncodeToString(ciphertext), "decrypt --raw", "it is text, but not")
		s.line(2, "vault:v1:"+base64.StdEncoding.EncodeToString(ciphertext), "decrypt --raw", "Vault")
		s.as(s.app(0, "create job --no-rights"), func() { s.line(1, string(ciphertext), "decrypt --raw", "kms:Decrypt KEY\n") })
	})
}

func TestPoliciesInTheOutputOfTheAWSCLI(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		policy := keyPolicyFor(s.account)
		quoted, _ := json.Marshal(policy)
		for _, text := range []string{
			`{"Policy": ` + string(quoted) + `, "PolicyName": "default"}`, string(quoted) + "\n", policy + "\tdefault\n",
			`{"PolicyVersion": {"Document": ` + policy + `, "VersionId": "v1"}}`,
		} {
			file := testtext.WriteFile(t, text)
			s.do("kms:PutKeyPolicy", appInput{"KeyId": s.key, "Policy": keyPolicyFor(s.account, "*")}, nil)
			s.line(0, "", "policy check "+file, "valid key policy")
			s.line(0, "", "key policy shop --yes --set "+file)
			s.wantAbsent(s.line(0, "", "key policy shop", s.account), `"*",`, "PolicyName")
		}
		s.line(1, `{"Policy": "none", "Statement": []}`, "policy check --kind key -")
	})
}

func TestVerifyReadsWebCryptoSignatures(t *testing.T) {
	t.Parallel()
	digest := sha512.Sum512([]byte("hello"))
	file := testtext.WriteFile(t, "hello")
	for _, curve := range []elliptic.Curve{elliptic.P256(), elliptic.P384(), elliptic.P521()} {
		key, err := ecdsa.GenerateKey(curve, rand.Reader)
		mustWork(t, err)
		r, s, err := ecdsa.Sign(rand.Reader, key, digest[:])
		mustWork(t, err)
		size := (curve.Params().BitSize + 7) / 8
		signature := append(r.FillBytes(make([]byte, size)), s.FillBytes(make([]byte, size))...)
		public, _ := x509.MarshalPKIXPublicKey(key.Public())
		verify := func(signature string) int {
			return runCLI(t, "verify", "--public-key", testtext.WriteFile(t, string(public)), "--signature", testtext.WriteFile(t, signature), file).code
		}
		for _, form := range []string{string(signature), base64.RawURLEncoding.EncodeToString(signature), hex.EncodeToString(signature)} {
			if verify(form) != 0 {
				t.Errorf("%s: %q is refused", curve.Params().Name, form)
			}
		}
		signature[size-1] ^= 1
		if verify(string(signature)) == 0 {
			t.Errorf("%s: a changed signature is accepted", curve.Params().Name)
		}
	}
}
