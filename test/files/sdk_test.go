package files_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"testing"

	mpl "github.com/aws/aws-cryptographic-material-providers-library/releases/go/mpl/awscryptographymaterialproviderssmithygenerated"
	mpltypes "github.com/aws/aws-cryptographic-material-providers-library/releases/go/mpl/awscryptographymaterialproviderssmithygeneratedtypes"
	esdk "github.com/aws/aws-encryption-sdk/releases/go/encryption-sdk/awscryptographyencryptionsdksmithygenerated"
	esdktypes "github.com/aws/aws-encryption-sdk/releases/go/encryption-sdk/awscryptographyencryptionsdksmithygeneratedtypes"
)

const (
	unsignedSuite = 0x0478
	signedSuite   = 0x0578
	// kmsdFrame is the length of the frames that kmsd writes.
	kmsdFrame = 256 << 10
)

// sample is a message that kmsd or an SDK writes for the other. The fields are those of sdk.mjs.
type sample struct {
	Keys    []string
	Context map[string]string
	// Suite and FrameLength are set if the SDK writes.
	Suite, FrameLength int
	In, Out            string

	size int
}

func (s sample) String() string {
	return fmt.Sprintf("%d bytes, suite %#x, frames of %d, %d keys", s.size, s.Suite, s.FrameLength, len(s.Keys))
}

// samples returns what kmsd writes and what an SDK writes, with sizes around the frame boundaries.
func samples(first, second string) (fromKmsd, fromSDK []sample) {
	// The keys sort differently by byte and by locale.
	context := map[string]string{"app": "a=b; c,d", "Zone": "süd", "ärger": "日本"}
	for _, size := range []int{0, 1, kmsdFrame - 1, kmsdFrame, kmsdFrame + 1, 3 * kmsdFrame} {
		fromKmsd = append(fromKmsd, sample{Keys: []string{first}, Context: map[string]string{}, size: size})
	}
	fromKmsd = append(fromKmsd, sample{Keys: []string{first, second}, Context: context, size: 1000})
	for _, suite := range []int{unsignedSuite, signedSuite} {
		for _, size := range []int{0, 4095, 4096, 4097, 2*kmsdFrame + 4096} {
			fromSDK = append(fromSDK, sample{Keys: []string{first}, Context: map[string]string{}, Suite: suite, FrameLength: 4096, size: size})
		}
		for _, frameLength := range []int{1, 1 << 24} {
			fromSDK = append(fromSDK, sample{Keys: []string{first, second}, Context: context, Suite: suite, FrameLength: frameLength, size: 100})
		}
	}
	return fromKmsd, fromSDK
}

// lastKey is the key with which a sample is decrypted.
func (s sample) lastKey() string { return s.Keys[len(s.Keys)-1] }

func (s sample) contextFlags() (flags []string) {
	for key, value := range s.Context {
		flags = append(flags, "--context", key+"="+value)
	}
	return flags
}

func (c cluster) encryptSample(t *testing.T, s sample) []byte {
	t.Helper()
	args := append([]string{"encrypt"}, s.contextFlags()...)
	for _, key := range s.Keys {
		args = append(args, "--key", key)
	}
	return succeed(t, c.Command("kmsd", args...), randomBytes(s.size))
}

func (c cluster) decryptSample(t *testing.T, s sample, message []byte) {
	t.Helper()
	args := append([]string{"decrypt", "--key", s.lastKey()}, s.contextFlags()...)
	wantBytes(t, s.String(), succeed(t, c.Command("kmsd", args...), message), randomBytes(s.size))
}

func (c cluster) javaScriptSDK(t *testing.T) {
	fromKmsd, fromSDK := samples(c.NewKey("alias/js-1"), c.NewKey("alias/js-2"))
	var jobs []sample
	for _, s := range fromKmsd {
		s.In, s.Keys = writeFile(t, c.encryptSample(t, s)), []string{s.lastKey()}
		s.Out = s.In + ".out"
		jobs = append(jobs, s)
	}
	for _, s := range fromSDK {
		s.In = writeFile(t, randomBytes(s.size))
		s.Out = s.In + ".out"
		jobs = append(jobs, s)
	}
	input, err := json.Marshal(jobs)
	must(t, err)
	succeed(t, c.Command("node", "testdata/sdk.mjs"), input)
	for _, s := range jobs {
		if s.Suite == 0 {
			wantBytes(t, s.String(), readFile(t, s.Out), randomBytes(s.size))
		} else {
			c.decryptSample(t, s, readFile(t, s.Out))
		}
	}
}

func (c cluster) goSDK(t *testing.T) {
	first, second := c.NewKey("alias/go-1"), c.NewKey("alias/go-2")
	fromKmsd, fromSDK := samples(first, second)
	sdk := c.newGoSDK(t)
	for _, s := range fromKmsd {
		sdk.decrypt(t, s, c.encryptSample(t, s))
	}
	for _, s := range fromSDK {
		c.decryptSample(t, s, sdk.encrypt(t, s))
	}

	signed := fromSDK[len(fromSDK)-1]
	path := writeFile(t, sdk.encrypt(t, signed))
	signed.Keys = []string{c.NewKey("alias/go-3")}
	succeed(t, c.Command("kmsd", "rewrap", "--drop-other-keys", "--key", "alias/go-3", path), nil)
	sdk.decrypt(t, signed, readFile(t, path))
}

type goSDK struct {
	cluster   cluster
	client    *esdk.Client
	providers *mpl.Client
}

func (c cluster) newGoSDK(t *testing.T) goSDK {
	client, err := esdk.NewClient(esdktypes.AwsEncryptionSdkConfig{})
	must(t, err)
	providers, err := mpl.NewClient(mpltypes.MaterialProvidersConfig{})
	must(t, err)
	return goSDK{c, client, providers}
}

func (g goSDK) keyring(t *testing.T, keys ...string) mpltypes.IKeyring {
	t.Helper()
	var keyrings []mpltypes.IKeyring
	for _, key := range keys {
		keyring, err := g.providers.CreateAwsKmsKeyring(t.Context(), mpltypes.CreateAwsKmsKeyringInput{KmsClient: g.cluster.KMS(), KmsKeyId: key})
		must(t, err)
		keyrings = append(keyrings, keyring)
	}
	all, err := g.providers.CreateMultiKeyring(t.Context(), mpltypes.CreateMultiKeyringInput{Generator: keyrings[0], ChildKeyrings: keyrings[1:]})
	must(t, err)
	return all
}

func (g goSDK) encrypt(t *testing.T, s sample) []byte {
	t.Helper()
	suite := mpltypes.ESDKAlgorithmSuiteIdAlgAes256GcmHkdfSha512CommitKey
	if s.Suite == signedSuite {
		suite = mpltypes.ESDKAlgorithmSuiteIdAlgAes256GcmHkdfSha512CommitKeyEcdsaP384
	}
	out, err := g.client.Encrypt(t.Context(), esdktypes.EncryptInput{
		Plaintext: randomBytes(s.size), EncryptionContext: s.Context, Keyring: g.keyring(t, s.Keys...),
		AlgorithmSuiteId: &suite, FrameLength: new(int64(s.FrameLength)),
	})
	if err != nil {
		t.Fatalf("%s: %v", s, err)
	}
	return out.Ciphertext
}

func (g goSDK) decrypt(t *testing.T, s sample, message []byte) {
	t.Helper()
	out, err := g.client.Decrypt(t.Context(), esdktypes.DecryptInput{Ciphertext: message, Keyring: g.keyring(t, s.lastKey())})
	if err != nil {
		t.Fatalf("%s: %v", s, err)
	}
	wantBytes(t, s.String(), out.Plaintext, randomBytes(s.size))
	if !maps.Equal(out.EncryptionContext, s.Context) {
		t.Errorf("%s: the context is %v, want %v", s, out.EncryptionContext, s.Context)
	}
}
