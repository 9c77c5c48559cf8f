package chunkseal_test

import (
	"bytes"
	"encoding/binary"
	"slices"
	"testing"

	"github.com/kmsd/kmsd/crypto/chunkseal"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

func FuzzOpen(f *testing.F) {
	keyring := testkit.Start(f).Keyring
	seal := func(id string, size int) []byte {
		text := bytes.Repeat([]byte{7}, size)
		sealed, _ := chunkseal.Seal(keyring, "test", id, text)
		if got, err := chunkseal.Open(keyring, "test", id, sealed); err != nil || !bytes.Equal(got, text) {
			f.Fatalf("%d bytes do not survive: %v", size, err)
		}
		return sealed
	}
	a, b := seal("id", 128<<10), seal("id", 130<<10)
	cut := 4 + binary.BigEndian.Uint32(a)
	for _, bad := range [][]byte{nil, a[:cut], a[cut:], a[:cut+9], slices.Concat(a[:cut], b[cut:]), slices.Concat(a, a), seal("other", 1)} {
		f.Add(bad)
	}
	f.Fuzz(func(t *testing.T, sealed []byte) {
		if _, err := chunkseal.Open(keyring, "test", "id", sealed); err == nil && !bytes.Equal(sealed, a) && !bytes.Equal(sealed, b) {
			t.Error("opened a text that was never sealed")
		}
	})
}
