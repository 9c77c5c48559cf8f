package commandtest

import (
	"bytes"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"hash"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

func TestRawCiphertextsAreThoseOfTheAPI(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		longest := strings.Repeat("x", 4096)
		const entries = " --context a=1 --context b=2"
		blob := s.line(0, longest, "encrypt --raw --key shop"+entries).out
		got, err := s.root.Decrypt(t.Context(), s.key, []byte(blob), map[string]string{"a": "1", "b": "2"})
		if err != nil || string(got.Plaintext) != longest {
			t.Errorf("Decrypt returned %d bytes, %v", len(got.Plaintext), err)
		}
		text := base64.StdEncoding.EncodeToString([]byte(blob))
		for _, form := range []string{blob, "\ufeff" + text[:64] + "\r\n" + text[64:] + "\r\n", `{"CiphertextBlob": "` + text + `"}`} {
			s.line(0, form, "decrypt --raw"+entries, "^"+longest+"$")
		}
		s.asUserDenied(`["kms:DescribeKey"]`, func() { s.line(0, blob, "decrypt --raw --key shop"+entries) })
		s.newKey("other", appInput{})
		s.line(1, blob, "decrypt --raw --key other"+entries, "alias may have moved")
		s.line(1, blob, "decrypt --raw --context a=1", "whole encryption context")
		s.line(1, blob, "decrypt", "--raw")
		s.line(2, s.line(0, "x", "encrypt --key shop").out, "decrypt --raw", "leave out --raw")
		s.line(2, blob+blob, "decrypt --raw", "too long")
		s.line(2, longest+"x", "encrypt --raw --key shop", "4,096")
		s.line(2, "", "encrypt --raw --key shop", "is empty")
		s.line(2, "x", "encrypt --raw --key shop --key other")
		s.line(2, "x", "encrypt --key shop --algorithm SYMMETRIC_DEFAULT", "needs --raw")
		for _, bad := range []string{"--key shop --key other", "--key=", "--account " + s.account, "--allow-format-1", "--algorithm RSAES_OAEP_SHA_1", "--algorithm DES"} {
			s.line(2, blob, "decrypt --raw "+bad)
		}
	})
}

// Applications that read from both AWS and kmsd rely on what docs/reference/compatibility.md says.
func TestCiphertextsHaveTheDocumentedLayout(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		for prefix, key := range map[string]string{"AQEB": s.key, "AQEC": s.newKey("multi", appInput{"MultiRegion": true})} {
			blob := []byte(s.line(0, strings.Repeat("x", 32), "encrypt --raw --key "+key).out)
			text := base64.StdEncoding.EncodeToString(blob)
			hasKeyID := strings.HasSuffix(strings.ReplaceAll(key, "-", ""), hex.EncodeToString(blob[3:19]))
			if len(blob) != 143 || !strings.HasPrefix(text, prefix) || !hasKeyID {
				t.Errorf("%s made %s", key, text)
			}
			s.line(1, text, "decrypt --raw --context a=1", "whole encryption context")
		}
	})
}

func TestRawDecryptsWhatAPublicKeyEncrypted(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		key := s.newKey("inbox", appInput{"KeySpec": "RSA_2048", "KeyUsage": "ENCRYPT_DECRYPT"})
		var out struct{ PublicKey []byte }
		s.do("kms:GetPublicKey", appInput{"KeyId": key}, &out)
		public, err := x509.ParsePKIXPublicKey(out.PublicKey)
		if err != nil {
			t.Fatal(err)
		}
		encrypt := func(h hash.Hash) string {
			ciphertext, err := rsa.EncryptOAEP(h, rand.Reader, public.(*rsa.PublicKey), []byte("hello"), nil)
			if err != nil {
				t.Fatal(err)
			}
			return string(ciphertext)
		}
		const decrypt = "decrypt --raw --key inbox"
		s.line(0, encrypt(sha256.New()), decrypt, "^hello$")
		s.line(1, encrypt(sha256.New()), "decrypt --raw", "pass --key")
		s.line(2, encrypt(sha256.New()), decrypt+" --context a=b", "no --context")
		s.line(1, encrypt(sha1.New()), decrypt, "--algorithm RSAES_OAEP_SHA_1")
		s.line(0, encrypt(sha1.New()), decrypt+" --algorithm RSAES_OAEP_SHA_1", "^hello$")
		s.line(0, s.line(0, strings.Repeat("x", 190), "encrypt --raw --key inbox").out, decrypt, "^x{190}$")
		s.line(1, strings.Repeat("x", 191), "encrypt --raw --key inbox", "190")
		s.line(1, "x", "encrypt --key inbox", "--raw")
	})
}

func TestRawNeverDefaultsToAWS(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	m.env = map[string]string{"AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "secret", "AWS_REGION": "us-east-1"}
	for _, command := range []string{"encrypt", "decrypt"} {
		var out testtext.Buffer
		p := m.process(&out, &out)
		p.Stdin = strings.NewReader("hello")
		p.Network = forbiddenNetwork{t: t}
		code := run(t.Context(), []string{command, "--raw", "--key", "shop"}, p)
		if code != cli.ExitUsage || !bytes.Contains(out.Bytes(), []byte("no endpoint is set")) {
			t.Errorf("%s: got exit code %d and %s", command, code, out.Bytes())
		}
	}
}

func TestRawCiphertextIsNotEncryptedInPlaceAgain(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		path := filepath.Join(t.TempDir(), "password")
		s.line(0, "hello", "encrypt --raw --key shop -o "+path)
		for _, flag := range []string{"--raw", ""} {
			s.line(2, "", "encrypt --key shop "+flag+" -o "+path+" "+path, "already encrypted", "kmsd decrypt --raw")
		}
		s.line(0, "", "decrypt --raw "+path, "^hello$")
	})
}
