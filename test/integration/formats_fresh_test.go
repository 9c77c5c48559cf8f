package integration_test

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"
)

// An encrypter makes the ciphertexts for read_backup.py.
type encrypter struct {
	t           *testing.T
	client      *kms.Client
	ciphertexts map[string][]byte // by their plaintext
}

// freshContext has keys whose order differs between UTF-8 and UTF-16, and an unusual value.
var freshContext = map[string]string{"b": "x=y", "B": "größe", "\uff5e": "1", "\U0001f511": "2"}

func (e *encrypter) newKey(in kms.CreateKeyInput) *string {
	out, err := e.client.CreateKey(e.t.Context(), &in)
	must(e.t, "CreateKey", out, err)
	return out.KeyMetadata.KeyId
}

func (e *encrypter) encrypt(key *string, plaintext string, options ...func(*kms.Options)) {
	in := &kms.EncryptInput{KeyId: key, Plaintext: []byte(plaintext), EncryptionContext: freshContext}
	out, err := e.client.Encrypt(e.t.Context(), in, options...)
	must(e.t, "Encrypt", out, err)
	e.ciphertexts[plaintext] = out.CiphertextBlob
}

func (e *encrypter) rotate(key *string) {
	out, err := e.client.RotateKeyOnDemand(e.t.Context(), &kms.RotateKeyOnDemandInput{KeyId: key})
	must(e.t, "RotateKeyOnDemand", out, err)
	poll(e.t, pollInterval, "the rotation", func() bool {
		list, err := e.client.ListKeyRotations(e.t.Context(), &kms.ListKeyRotationsInput{KeyId: key})
		return err == nil && len(list.Rotations) > 0
	})
}

// replicate returns the option that sends a call to the replica's Region.
func (e *encrypter) replicate(key *string) func(*kms.Options) {
	region := newRegion()
	out, err := e.client.ReplicateKey(e.t.Context(), &kms.ReplicateKeyInput{KeyId: key, ReplicaRegion: &region})
	must(e.t, "ReplicateKey", out, err)
	return func(o *kms.Options) { o.Region = region }
}

func (e *encrypter) importMaterial(key *string, options ...func(*kms.Options)) {
	params, err := e.client.GetParametersForImport(e.t.Context(), &kms.GetParametersForImportInput{
		KeyId: key, WrappingAlgorithm: types.AlgorithmSpecRsaesOaepSha256, WrappingKeySpec: types.WrappingKeySpecRsa2048,
	}, options...)
	must(e.t, "GetParametersForImport", params, err)
	public, err := x509.ParsePKIXPublicKey(params.PublicKey)
	must(e.t, "reading the wrapping key", public, err)
	material := sha256.Sum256([]byte(*key))
	wrapped, err := rsa.EncryptOAEP(sha256.New(), rand.Reader, public.(*rsa.PublicKey), material[:], nil)
	must(e.t, "wrapping", wrapped, err)
	out, err := e.client.ImportKeyMaterial(e.t.Context(), &kms.ImportKeyMaterialInput{
		KeyId: key, ImportToken: params.ImportToken, EncryptedKeyMaterial: wrapped,
		ExpirationModel: types.ExpirationModelTypeKeyMaterialDoesNotExpire,
	}, options...)
	must(e.t, "ImportKeyMaterial", out, err)
}

func (e *encrypter) deleteMaterial(key *string, options ...func(*kms.Options)) {
	out, err := e.client.DeleteImportedKeyMaterial(e.t.Context(), &kms.DeleteImportedKeyMaterialInput{KeyId: key}, options...)
	must(e.t, "DeleteImportedKeyMaterial", out, err)
}

const deletedMaterial = "under deleted material"

// fill encrypts under each kind of material. The reader must find all of them but deletedMaterial.
func (e *encrypter) fill(f *deployment) {
	key := e.newKey(kms.CreateKeyInput{})
	e.encrypt(key, "before a rotation")
	e.rotate(key)
	e.encrypt(key, "after a rotation")
	f.rotateRoot()
	e.encrypt(e.newKey(kms.CreateKeyInput{}), "after rotate-root, with bytes that are no text: \x00\xff")

	key = e.newKey(kms.CreateKeyInput{MultiRegion: aws.Bool(true)})
	e.encrypt(key, "under a replica", e.replicate(key))

	key = e.newKey(kms.CreateKeyInput{MultiRegion: aws.Bool(true), Origin: types.OriginTypeExternal})
	e.importMaterial(key)
	e.encrypt(key, "under imported material that only a replica still has")
	e.importMaterial(key, e.replicate(key))
	e.deleteMaterial(key)

	key = e.newKey(kms.CreateKeyInput{Origin: types.OriginTypeExternal})
	e.importMaterial(key)
	e.encrypt(key, deletedMaterial)
	e.deleteMaterial(key)
}

// splitRecovery gives the cluster a recovery identity for two of three holders, and returns their shares.
func (f *deployment) splitRecovery() (shares [][]byte) {
	t, dir := f.t, f.t.TempDir()
	output := func(program string, args ...string) []byte {
		command := exec.CommandContext(t.Context(), program, args...)
		command.Dir = dir
		out, err := command.Output()
		must(t, program, out, err)
		return out
	}
	holders := []string{"ada", "bo", "cy"}
	args := []string{"rotate-recovery", "--keep-root", "--threshold", "2", "--shares-dir", filepath.Join(dir, "shares")}
	for _, holder := range holders {
		output("age-keygen", "-o", holder+".key")
		public := filepath.Join(dir, holder+".pub")
		must(t, "writing a public key", 0, os.WriteFile(public, output("age-keygen", "-y", holder+".key"), 0o600))
		args = append(args, "--holder", public)
	}
	f.ok(f.members[0].local(args...))
	for _, holder := range holders {
		shares = append(shares, output("age", "-d", "-i", holder+".key", "shares/"+holder+".age"))
	}
	return shares
}

func (f *deployment) backupContent(name string) []byte {
	path := filepath.Join(f.dir, name)
	f.ok(f.members[0].local("backup", "create", "-o", path))
	return contentOf(f.t, path)
}

func TestReaderDecryptsFreshBackup(t *testing.T) {
	needReader(t)
	t.Parallel()
	f := startOne(t)
	e := &encrypter{t, f.kms(f.members[0]), map[string][]byte{}}
	e.fill(f)
	withIdentity := reading{backup: f.backupContent("whole"), identity: contentOf(t, f.identity()), context: freshContext}
	shares := f.splitRecovery()
	withShares := reading{backup: f.backupContent("split"), identity: slices.Concat(shares[2], shares[0]), context: freshContext}
	for _, r := range []reading{withIdentity, withShares} {
		for plaintext, ciphertext := range e.ciphertexts {
			r.ciphertext = ciphertext
			if plaintext == deletedMaterial {
				r.wantRefusal(t, "material")
			} else {
				r.wantPlaintext(t, plaintext)
			}
		}
	}
	withShares.ciphertext = e.ciphertexts["after a rotation"]
	withShares.identity = slices.Concat(shares[1], sampleShares(t)[0])
	withShares.wantRefusal(t, "sets")
	withShares.identity = withIdentity.identity
	withShares.wantRefusal(t, "identity")
}
