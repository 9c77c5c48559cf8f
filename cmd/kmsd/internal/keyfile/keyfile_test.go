package keyfile

import (
	"bytes"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"encoding/pem"
	"slices"
	"testing"

	"golang.org/x/crypto/ssh"

	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// The files of the real tools are tested in test/adoption.
func FuzzFiles(f *testing.F) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	private, _ := x509.MarshalPKCS8PrivateKey(key)
	openSSH, _ := ssh.MarshalPrivateKey(key, "")
	authorized, _ := ssh.NewPublicKey(key.Public())
	secret, public, _ := crypto.GenerateKey(awstypes.ECCSecgP256K1)
	info, _ := parse[pkcs8](secret)
	for _, seed := range [][]byte{private, secret, public, info.Key, pem.EncodeToMemory(openSSH), ssh.MarshalAuthorizedKey(authorized), ed25519.Sign(key, nil)} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if spec, der, err := Private(bytes.Clone(data)); err == nil {
			if _, _, err := crypto.ImportKey(spec, der); err != nil {
				t.Errorf("the private key is not %s: %v", spec, err)
			}
		}
		if spec, der, err := Public(bytes.Clone(data)); err == nil {
			if _, err := crypto.ParsePublicKey(spec, der); err != nil {
				t.Errorf("the public key is not %s: %v", spec, err)
			}
		}
		if signature, err := Signature(data, awstypes.ECCNistEdwards25519); err == nil && len(signature) != ed25519.SignatureSize {
			t.Errorf("the signature has %d bytes", len(signature))
		}
	})
}

func TestDecodingsFindOnlyTheKey(t *testing.T) {
	t.Parallel()
	key := bytes.Repeat([]byte{0xfb}, 32)
	encoded := base64.StdEncoding.EncodeToString(key)
	id := hex.EncodeToString(make([]byte, 32))
	for text, want := range map[string][][]byte{
		"AAAA\tarn:aws:kms\t" + id + "\t" + encoded:                       {key},
		`{"KeyMaterialId": "` + id + `", "Plaintext": "` + encoded + `"}`: {key},
		"AAAA\tarn:aws:kms\t" + id:                                        nil,
		"Plaintext: " + encoded + "\nPlaintext: " + encoded:               nil,
	} {
		got := slices.DeleteFunc(Decodings([]byte(text), "Plaintext"), func(b []byte) bool { return len(b) != len(key) })
		if !slices.EqualFunc(got, want, bytes.Equal) {
			t.Errorf("%q: got %x, want %x", text, got, want)
		}
	}
}
