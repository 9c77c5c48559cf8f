//go:build slow

package crypto_test

import (
	"bytes"
	"encoding/hex"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// opensslCommands are the commands that make a private key of a spec; those of the others
// are random bytes.
var opensslCommands = map[awstypes.KeySpec]string{
	awstypes.RSA2048:             "genpkey -algorithm RSA -pkeyopt rsa_keygen_bits:2048",
	awstypes.RSA3072:             "genpkey -algorithm RSA -pkeyopt rsa_keygen_bits:3072",
	awstypes.RSA4096:             "genpkey -algorithm RSA -pkeyopt rsa_keygen_bits:4096",
	awstypes.ECCNistP256:         "genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256",
	awstypes.ECCNistP384:         "genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-384",
	awstypes.ECCNistP521:         "genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-521",
	awstypes.ECCSecgP256K1:       "genpkey -algorithm EC -pkeyopt ec_paramgen_curve:secp256k1",
	awstypes.ECCNistEdwards25519: "genpkey -algorithm ED25519",
	awstypes.SymmetricDefault:    "rand 32",
	awstypes.HMAC224:             "rand 28",
	awstypes.HMAC256:             "rand 32",
	awstypes.HMAC384:             "rand 48",
	awstypes.HMAC512:             "rand 128",
}

// TestOpenSSLWraps lets OpenSSL make and wrap material of every spec with every wrapping
// algorithm and key (AWS: "Encrypting key material").
func TestOpenSSLWraps(t *testing.T) {
	t.Parallel()
	for _, wrapping := range []awstypes.KeySpec{awstypes.RSA2048, awstypes.RSA3072, awstypes.RSA4096} {
		private, public, err := crypto.GenerateKey(wrapping)
		if err != nil {
			t.Fatal(err)
		}
		for spec, command := range opensslCommands {
			material := openssl(t, nil, strings.Fields(command)...)
			if strings.HasPrefix(command, "genpkey") {
				material = openssl(t, material, "pkcs8", "-topk8", "-outform", "DER", "-nocrypt")
			}
			for _, alg := range []awstypes.WrappingAlgorithm{awstypes.WrapOAEPSHA1, awstypes.WrapOAEPSHA256, awstypes.WrapAESSHA1, awstypes.WrapAESSHA256} {
				if direct := alg == awstypes.WrapOAEPSHA1 || alg == awstypes.WrapOAEPSHA256; direct &&
					(strings.HasPrefix(string(spec), "RSA_") || spec == awstypes.ECCNistP521 && wrapping == awstypes.RSA2048) {
					continue // too long, which AWS's table says, too
				}
				got, err := crypto.UnwrapMaterial(wrapping, private, alg, opensslWrap(t, public, alg, material))
				if err != nil || !bytes.Equal(got, material) {
					t.Errorf("%s with %s under %s: error %v, or other bytes", spec, alg, wrapping, err)
					continue
				}
				if _, _, err := crypto.ImportKey(spec, got); err != nil {
					t.Errorf("importing OpenSSL's %s: %v", spec, err)
				}
			}
		}
	}
}

// opensslWrap encrypts as AWS's guide shows.
func opensslWrap(t *testing.T, public []byte, alg awstypes.WrappingAlgorithm, material []byte) []byte {
	t.Helper()
	digest := "sha256"
	if strings.HasSuffix(string(alg), "_SHA_1") {
		digest = "sha1"
	}
	if !strings.HasPrefix(string(alg), "RSA_AES") {
		return opensslEncrypt(t, public, digest, material)
	}
	key := openssl(t, nil, "rand", "32")
	wrapped := openssl(t, material, "enc", "-id-aes256-wrap-pad", "-K", hex.EncodeToString(key), "-iv", "A65959A6")
	return append(opensslEncrypt(t, public, digest, key), wrapped...)
}

func opensslEncrypt(t *testing.T, public []byte, digest string, plaintext []byte) []byte {
	t.Helper()
	path := filepath.Join(t.TempDir(), "public.der")
	if err := os.WriteFile(path, public, 0o600); err != nil {
		t.Fatal(err)
	}
	return openssl(t, plaintext, "pkeyutl", "-encrypt", "-pubin", "-keyform", "DER", "-inkey", path,
		"-pkeyopt", "rsa_padding_mode:oaep", "-pkeyopt", "rsa_oaep_md:"+digest, "-pkeyopt", "rsa_mgf1_md:"+digest)
}

func openssl(t *testing.T, stdin []byte, args ...string) []byte {
	t.Helper()
	cmd := exec.Command("openssl", args...)
	var out, problem bytes.Buffer
	cmd.Stdin, cmd.Stdout, cmd.Stderr = bytes.NewReader(stdin), &out, &problem
	if err := cmd.Run(); err != nil {
		t.Fatalf("openssl %s: %v: %s", args[0], err, problem.String())
	}
	return out.Bytes()
}
