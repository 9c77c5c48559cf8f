package luks

import (
	"bytes"
	"errors"
	"io"
	"strings"

	"github.com/kmsd/kmsd/crypto/seal/secretfile"
	"github.com/kmsd/kmsd/internal/sys/bounded"
)

// maxPassphrase is cryptsetup's default limit for a key file.
const maxPassphrase = 8 << 20

// ReadPassphrase returns the passphrases that a file may stand for: its exact contents, which is how
// cryptsetup reads a key file, and its first line as text, which is what one would type.
func ReadPassphrase(r io.Reader) ([][]byte, error) {
	exact, err := bounded.ReadAll(r, maxPassphrase)
	switch {
	case err != nil:
		return nil, err
	case len(exact) == 0:
		return nil, errors.New("it is empty")
	}
	first, _, _ := strings.Cut(secretfile.Decode(exact), "\n")
	line := []byte(strings.TrimSuffix(first, "\r"))
	if len(line) == 0 || bytes.Equal(line, exact) {
		return [][]byte{exact}, nil
	}
	return [][]byte{line, exact}, nil
}
