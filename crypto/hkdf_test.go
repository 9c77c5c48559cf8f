package crypto

import (
	"bytes"
	"encoding/hex"
	"math/rand/v2"
	"testing"
)

// TestMessageKeysFollowRFC5869 uses test case 1, whose output has 42 bytes.
func TestMessageKeysFollowRFC5869(t *testing.T) {
	t.Parallel()
	const want = "3cb25f25faacd57a90434f64d0362f2a2d2d0a90cf1a5a4c5db02d56ecc4c5bf34007208d5b887185865"
	var keys messageKeys
	keys.derive(bytes.Repeat([]byte{0x0b}, 22), []byte{0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12}, "\xf0\xf1\xf2\xf3\xf4\xf5\xf6\xf7\xf8\xf9")
	if got := hex.EncodeToString(keys[:42]); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// TestMessageKeysMatchTheStandardLibrary checks that nodes in and outside FIPS mode derive the same keys.
func TestMessageKeysMatchTheStandardLibrary(t *testing.T) {
	t.Parallel()
	random := rand.NewChaCha8([32]byte{})
	for size := range 200 {
		secret, salt, info := make([]byte, MaterialSize), make([]byte, size%65), make([]byte, size)
		random.Read(secret)
		random.Read(salt)
		random.Read(info)
		var keys messageKeys
		keys.derive(secret, salt, string(info))
		if want := deriveKey(secret, salt, string(info), len(keys)); !bytes.Equal(keys[:], want) {
			t.Fatalf("with %d bytes of info: got %x, want %x", size, keys, want)
		}
	}
}

func BenchmarkMessageKeys(b *testing.B) {
	secret, salt, info := Random(MaterialSize), Random(saltSize), blobInfo+string(Random(saltAt-keyIDAt))
	var keys messageKeys
	b.Run("own", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			keys.derive(secret, salt, info)
		}
	})
	b.Run("module", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			deriveKey(secret, salt, info, len(keys))
		}
	})
}
