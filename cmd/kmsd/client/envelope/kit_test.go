package envelope_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"io"
	"os"
	"path/filepath"
	"testing"

	"go.uber.org/goleak"

	"github.com/kmsd/kmsd/cmd/kmsd/client/envelope"
	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/internal/esdk"
	"github.com/kmsd/kmsd/test/kit/fakekms"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// goldenSizes has the plaintext size of each message that testdata/golden.mjs writes.
var goldenSizes = map[string]int{"unsigned-100": 100, "unsigned-0": 0, "signed-100": 100, "signed-64": 64, "unframed-100": 100}

func golden(t testing.TB, name string) []byte {
	t.Helper()
	message, err := os.ReadFile(filepath.Join("testdata", name+".enc"))
	must(t, err)
	return message
}

// pattern returns the plaintext of the tests. Its first 32 bytes are also the data key.
func pattern(size int) []byte {
	b := make([]byte, size)
	for i := range min(size, 251) {
		b[i] = byte(i)
	}
	for done := 251; done < size; done *= 2 {
		copy(b[done:], b[:done])
	}
	return b
}

// gullibleKMS unwraps anything to the same data key, so that only the format can refuse a message.
type gullibleKMS struct{ envelope.KMS }

func (gullibleKMS) Region() string { return fakekms.Region }

func (gullibleKMS) Decrypt(_ context.Context, key string, _ []byte, _ map[string]string) (kmsclient.DataKey, error) {
	return kmsclient.DataKey{Plaintext: pattern(32), KeyARN: key}, nil
}

func testHeader(frameLength int) envelope.Header {
	key := envelope.WrappedKey{Provider: envelope.ProviderKMS, Info: fakekms.ARN("golden"), Ciphertext: []byte("wrapped")}
	return envelope.Header{Suite: envelope.Unsigned, MessageID: []byte(rand.Text() + rand.Text())[:32], Keys: []envelope.WrappedKey{key}, FrameLength: uint32(frameLength)}
}

func encrypterFor(t testing.TB, h envelope.Header) *envelope.Encrypter {
	t.Helper()
	e, err := esdk.NewEncrypter(h, pattern(32))
	must(t, err)
	return e
}

func encrypt(t testing.TB, e *envelope.Encrypter, size int) []byte {
	t.Helper()
	var message bytes.Buffer
	must(t, e.Encrypt(&message, bytes.NewReader(pattern(size))))
	return message.Bytes()
}

func decryptStream(dst io.Writer, src io.Reader, kms envelope.KMS, policy envelope.Policy) error {
	m, err := envelope.Open(src)
	if err != nil {
		return err
	}
	if err := m.Unlock(context.Background(), kms, policy); err != nil {
		return err
	}
	return m.Decrypt(dst)
}

// decrypt returns what was written, also after an error.
func decrypt(message []byte) ([]byte, error) {
	var plaintext bytes.Buffer
	// After an error a read may still be pending, so it gets a copy that the caller cannot change.
	err := decryptStream(&plaintext, bytes.NewReader(bytes.Clone(message)), gullibleKMS{}, envelope.Policy{})
	return plaintext.Bytes(), err
}

// wantRefused checks that a damaged message of size bytes fails, and yields at most a proper prefix.
func wantRefused(t *testing.T, message []byte, size int, format string, args ...any) error {
	t.Helper()
	got, err := decrypt(message)
	if err == nil || !bytes.Equal(got, pattern(len(got))) || len(got) >= max(size, 1) {
		t.Fatalf(format+": error %v after %d of %d bytes", append(args, err, len(got), size)...)
	}
	return err
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
