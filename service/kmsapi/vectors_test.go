package kmsapi_test

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/hex"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service/kmsapi"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// vectorsDir downloads the Wycheproof module, at the version and checksum that go.mod and
// go.sum pin, unless it is in the module cache.
var vectorsDir = sync.OnceValues(func() (string, error) {
	out, err := exec.Command("go", "mod", "download", "-json", "github.com/c2sp/wycheproof").Output()
	if err != nil {
		return "", err
	}
	var module struct{ Dir string }
	err = json.Unmarshal(out, &module)
	return filepath.Join(module.Dir, "testvectors_v1"), err
})

// hexBytes is a hexadecimal JSON string.
type hexBytes []byte

func (h *hexBytes) UnmarshalText(text []byte) (err error) {
	*h, err = hex.DecodeString(string(text))
	return err
}

// vector is one of Wycheproof's. Which members it has depends on the file. The keys of
// signatures and of RSA are in the vector's group.
type vector struct {
	ID                            int `json:"tcId"`
	Result                        string
	Msg, Sig                      hexBytes // signatures
	Key, Tag                      hexBytes // HMAC
	CT                            hexBytes // RSAES-OAEP
	Public, Private, Shared       hexBytes // ECDH
	Seed, EK, C, K                hexBytes // ML-KEM
	PublicKeyDER, PrivateKeyPKCS8 hexBytes `json:"-"`
}

// chosenVectors returns the first vector of a file that is valid and the first that is
// not, of those that can be asked.
func chosenVectors(t *testing.T, c *vectorCase) (chosen []vector) {
	t.Helper()
	dir, err := vectorsDir()
	if err != nil {
		t.Fatalf("finding the Wycheproof vectors: %v", err)
	}
	text, err := os.ReadFile(filepath.Join(dir, c.file+"_test.json"))
	if err != nil {
		t.Fatal(err)
	}
	var file struct {
		TestGroups []struct {
			PublicKeyDER    hexBytes `json:"publicKeyDer"`
			PrivateKeyPKCS8 hexBytes
			Tests           []vector
		}
	}
	if err := json.Unmarshal(text, &file); err != nil {
		t.Fatalf("%s: %v", c.file, err)
	}
	for _, result := range []string{"valid", "invalid"} {
		found := false
		for _, group := range file.TestGroups {
			for _, v := range group.Tests {
				v.PublicKeyDER, v.PrivateKeyPKCS8 = group.PublicKeyDER, group.PrivateKeyPKCS8
				if !found && v.Result == result && c.asks(&v) {
					chosen, found = append(chosen, v), true
				}
			}
		}
		if !found {
			t.Fatalf("%s has no vector that is %s", c.file, result)
		}
	}
	return chosen
}

// vectorCase is how the vectors of a file are asked of an operation.
type vectorCase struct {
	file, kind, op string
	body           func(*vector) obj
	key            func(*testing.T, *vector) (secret, public []byte)
	want           func(*vector) (member string, value any) // of the answer to a valid one
	refusal        outcome                                  // of one that is not
}

// asks reports whether a vector can be asked: the model refuses empty members, and a key of
// ML-KEM has a seed of 64 bytes.
func (c *vectorCase) asks(v *vector) bool {
	for _, member := range c.body(v) {
		if member == "" {
			return false
		}
	}
	return v.Seed == nil || len(v.Seed) == 64
}

func verifyCase(file, spec, algorithm string) vectorCase {
	return vectorCase{file, spec + " SIGN_VERIFY", "Verify",
		func(v *vector) obj {
			return obj{"Message": b64(v.Msg), "Signature": b64(v.Sig), "SigningAlgorithm": algorithm}
		},
		// Verify opens no secret: the placeholder is never read.
		func(_ *testing.T, v *vector) (secret, public []byte) { return v.PublicKeyDER, v.PublicKeyDER },
		func(*vector) (string, any) { return "SignatureValid", true }, badSignature}
}

// oidMLKEM512 is id-alg-ml-kem-512 (RFC 9935, section 3).
var oidMLKEM512 = asn1.ObjectIdentifier{2, 16, 840, 1, 101, 3, 4, 4, 1}

var vectorCases = []vectorCase{
	verifyCase("rsa_signature_2048_sha256", "RSA_2048", "RSASSA_PKCS1_V1_5_SHA_256"),
	verifyCase("rsa_pss_3072_sha256_mgf1_32", "RSA_3072", "RSASSA_PSS_SHA_256"),
	verifyCase("ecdsa_secp384r1_sha384", "ECC_NIST_P384", "ECDSA_SHA_384"),
	verifyCase("ecdsa_secp256k1_sha256", "ECC_SECG_P256K1", "ECDSA_SHA_256"),
	verifyCase("ed25519", "ECC_NIST_EDWARDS25519", "ED25519_SHA_512"),
	verifyCase("mldsa_65_verify", "ML_DSA_65", "ML_DSA_SHAKE_256"),
	{"hmac_sha256", "HMAC_256 GENERATE_VERIFY_MAC", "VerifyMac",
		func(v *vector) obj {
			return obj{"Message": b64(v.Msg), "Mac": b64(v.Tag), "MacAlgorithm": "HMAC_SHA_256"}
		},
		func(_ *testing.T, v *vector) (secret, public []byte) { return v.Key, nil },
		func(*vector) (string, any) { return "MacValid", true }, badMac},
	{"rsa_oaep_2048_sha256_mgf1sha256", "RSA_2048 ENCRYPT_DECRYPT", "Decrypt",
		func(v *vector) obj {
			return obj{"CiphertextBlob": b64(v.CT), "EncryptionAlgorithm": "RSAES_OAEP_SHA_256"}
		},
		func(t *testing.T, v *vector) (secret, public []byte) {
			key, err := x509.ParsePKCS8PrivateKey(v.PrivateKeyPKCS8)
			if err != nil {
				t.Fatal(err)
			}
			return v.PrivateKeyPKCS8, marshalPublic(t, key.(*rsa.PrivateKey).Public())
		},
		func(v *vector) (string, any) { return "Plaintext", b64(v.Msg) }, invalidCiphertext},
	{"ecdh_secp256r1", "ECC_NIST_P256 KEY_AGREEMENT", "DeriveSharedSecret",
		func(v *vector) obj { return obj{"PublicKey": b64(v.Public), "KeyAgreementAlgorithm": "ECDH"} },
		keyOfScalar,
		func(v *vector) (string, any) { return "SharedSecret", b64(v.Shared) }, badPublicKey},
	{"mlkem_512", "ML_KEM_512 ENCAPSULATE_DECAPSULATE", "Decapsulate",
		func(v *vector) obj {
			return obj{"SharedSecretCiphertextBlob": b64(v.C), "EncapsulationAlgorithm": "ML_KEM"}
		},
		func(t *testing.T, v *vector) (secret, public []byte) {
			info := struct {
				Algorithm pkix.AlgorithmIdentifier
				Key       asn1.BitString
			}{pkix.AlgorithmIdentifier{Algorithm: oidMLKEM512}, asn1.BitString{Bytes: v.EK, BitLength: 8 * len(v.EK)}}
			public, err := asn1.Marshal(info)
			if err != nil {
				t.Fatal(err)
			}
			return v.Seed, public
		},
		func(v *vector) (string, any) { return "SharedSecret", b64(v.K) }, invalidCiphertext},
}

func marshalPublic(t *testing.T, key any) []byte {
	t.Helper()
	public, err := x509.MarshalPKIXPublicKey(key)
	if err != nil {
		t.Fatal(err)
	}
	return public
}

// keyOfScalar is a private key of P-256 that is given as a number, big endian, with or
// without zeros in front.
func keyOfScalar(t *testing.T, v *vector) (secret, public []byte) {
	t.Helper()
	scalar := bytes.TrimLeft(v.Private, "\x00")
	key, err := ecdsa.ParseRawPrivateKey(elliptic.P256(), append(make([]byte, 32-len(scalar)), scalar...))
	if err != nil {
		t.Fatal(err)
	}
	secret, err = x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	return secret, marshalPublic(t, key.Public())
}

// insertKey puts a key with a given secret into the state and returns its id. Everything but
// the material, the spec and the usage is that of a symmetric key.
func insertKey(t *testing.T, s *testkit.Solo, kind string, secret, public []byte) string {
	t.Helper()
	symmetric := s.NewKey(t)
	made, ok := s.Machine.View().Key(testkit.Region, symmetric)
	if !ok {
		t.Fatal("the key is not there")
	}
	key := *made
	spec, usage, _ := strings.Cut(kind, " ")
	key.ID, key.ModIndex, key.Spec, key.Usage = "1234abcd-12ab-34cd-56ef-1234567890ab", 0, awstypes.KeySpec(spec), awstypes.KeyUsage(usage)
	key.CurrentMaterial = crypto.MaterialID(key.ID, secret)
	sealed, err := s.Keyring.Seal(kmsapi.MaterialPurpose, key.ID+"/"+key.CurrentMaterial, secret)
	if err != nil {
		t.Fatal(err)
	}
	policy, _ := s.Machine.View().PolicyText(key.PolicyHash)
	s.Apply(t, fsm.CreateKey{Key: key, Policy: policy, Material: &fsm.Material{
		KeyID: key.ID, ID: key.CurrentMaterial, Created: key.Created, Sealed: sealed, Public: public,
	}})
	return key.ID
}

// Published keys and inputs also give the published results through the public operations. Package
// crypto runs all vectors. Here, one valid and one invalid vector for each kind of algorithm show
// that the operation passes on the bytes and the algorithm unchanged, and responds as AWS does.
func TestPublishedVectors(t *testing.T) {
	t.Parallel()
	for _, c := range vectorCases {
		t.Run(c.file, func(t *testing.T) {
			t.Parallel()
			for _, v := range chosenVectors(t, &c) {
				s := testkit.Start(t)
				secret, public := c.key(t, &v)
				a := s.Call(t, testkit.Root, c.op, with(c.body(&v), obj{"KeyId": insertKey(t, s, c.kind, secret, public)}))
				if v.Result != "valid" {
					wantOutcome(t, a, c.refusal)
					continue
				}
				wantOutcome(t, a, success)
				if member, want := c.want(&v); a.Body[member] != want {
					t.Errorf("vector %d: got %v, want %s %v", v.ID, a.Body, member, want)
				}
			}
		})
	}
}
