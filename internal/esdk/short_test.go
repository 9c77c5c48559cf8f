package esdk

import (
	"bytes"
	"strings"
	"testing"
)

// The streams are tested in package envelope, against messages of the AWS Encryption SDK.

func testKey(*Header) ([]byte, error) { return bytes.Repeat([]byte{7}, KeySize), nil }

func sealed(t testing.TB, plaintext string) (Header, []byte) {
	t.Helper()
	h := NewHeader(map[string]string{"purpose": "test"}, WrappedKey{ProviderKMS, "key", []byte("wrapped")})
	key, _ := testKey(nil)
	message, err := SealShort(h, key, []byte(plaintext))
	if err != nil {
		t.Fatal(err)
	}
	return h, message
}

func TestShortMessagesEqualStreams(t *testing.T) {
	t.Parallel()
	for _, plaintext := range []string{"", "x", strings.Repeat("y", 8192)} {
		h, message := sealed(t, plaintext)
		key, _ := testKey(nil)
		e, err := NewEncrypter(h, key)
		if err != nil {
			t.Fatal(err)
		}
		var stream bytes.Buffer
		if err := e.Encrypt(&stream, strings.NewReader(plaintext)); err != nil || !bytes.Equal(stream.Bytes(), message) {
			t.Errorf("%d bytes: the stream differs, error %v", len(plaintext), err)
		}
		if got, err := OpenShort(message, testKey); err != nil || string(got) != plaintext {
			t.Errorf("%d bytes: got %d bytes, error %v", len(plaintext), len(got), err)
		}
	}
}

func TestDamagedShortMessagesAreRefused(t *testing.T) {
	t.Parallel()
	_, message := sealed(t, "plaintext")
	for i := range message {
		flipped := bytes.Clone(message)
		flipped[i] ^= 1
		for _, damaged := range [][]byte{flipped, message[:i], append(bytes.Clone(message), message[i:]...)} {
			if got, err := OpenShort(damaged, testKey); err == nil || got != nil {
				t.Fatalf("damage at byte %d: got %q, error %v", i, got, err)
			}
		}
	}
}

func FuzzOpenShort(f *testing.F) {
	_, message := sealed(f, "plaintext")
	f.Add(message)
	f.Fuzz(func(t *testing.T, message []byte) {
		if got, err := OpenShort(message, testKey); err == nil && string(got) != "plaintext" {
			t.Errorf("a forged message opens as %q", got)
		}
	})
}
