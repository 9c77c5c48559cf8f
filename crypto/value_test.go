package crypto_test

import (
	"bytes"
	"errors"
	"testing"

	"github.com/kmsd/kmsd/crypto"
)

func TestSealValue(t *testing.T) {
	t.Parallel()
	key := crypto.Random(32)
	sealed := crypto.SealValue(key, []byte("value"), "ab", "c")
	if got, err := crypto.OpenValue(key, sealed, "ab", "c"); err != nil || string(got) != "value" {
		t.Fatalf("got %q, %v", got, err)
	}
	refused := func(why string, key, sealed []byte, identity ...string) {
		if _, err := crypto.OpenValue(key, sealed, identity...); !errors.Is(err, crypto.ErrCiphertext) {
			t.Errorf("%s: got %v", why, err)
		}
	}
	refused("another identity", key, sealed, "a", "bc")
	refused("another key", crypto.Random(32), sealed, "ab", "c")
	refused("a short key", key[1:], sealed, "ab", "c")
	for i := range sealed {
		changed := bytes.Clone(sealed)
		changed[i] ^= 1
		refused("a changed byte", key, changed, "ab", "c")
		refused("a truncated value", key, sealed[:i], "ab", "c")
	}
}

// Stored values must always open. This one was made with Python's cryptography package.
func TestOpenStoredValue(t *testing.T) {
	t.Parallel()
	sealed := []byte("\x01twelve bytes\xfe\xb6\xdd\x4f\x7b\xe6\x60\x56\x65\x0f\xb3\x58\x05\x23\x21\x83\x82\x94\xe2\xd8\xf7")
	if got, err := crypto.OpenValue(bytes.Repeat([]byte{7}, 32), sealed, "ab", "c"); err != nil || string(got) != "value" {
		t.Errorf("got %q, %v", got, err)
	}
}
