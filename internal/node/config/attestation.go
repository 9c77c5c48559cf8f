package config

import (
	"cmp"
	"fmt"
	"io"
	"os"

	"github.com/kmsd/kmsd/crypto/attestation"
	"github.com/kmsd/kmsd/internal/text/textfile"
)

// Attestation configures which attestation documents are trusted.
type Attestation struct {
	Roots string `env:"ROOTS" placeholder:"FILE" help:"PEM file with the root CA certificates for verifying the attestation document in a request's Recipient. Use the same roots on every node, because each node verifies the requests that it receives. The file is read at startup. Without it, all attestation documents are rejected."`
}

// maxRootsFile bounds the file, in bytes.
const maxRootsFile = 1 << 20

// Read loads the root certificates. It returns nil if none are configured.
func (c *Attestation) Read() (*attestation.Roots, error) {
	if c.Roots == "" {
		return nil, nil
	}
	f, err := os.Open(c.Roots)
	if err != nil {
		return nil, fmt.Errorf("--attestation-roots: %w", err)
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxRootsFile+1))
	if err == nil && len(text) > maxRootsFile {
		err = fmt.Errorf("the file is larger than %d bytes", maxRootsFile)
	}
	var roots *attestation.Roots
	if err == nil {
		if roots, err = attestation.ParseRoots(textfile.PEM(text)); err != nil {
			err = cmp.Or(textfile.WhyNoPEM(text), err)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("--attestation-roots: %s: %w", c.Roots, err)
	}
	return roots, nil
}
