package config

import (
	"cmp"
	"fmt"

	"github.com/kmsd/kmsd/crypto/attestation"
	"github.com/kmsd/kmsd/internal/sys/bounded"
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
	text, err := bounded.ReadFile(c.Roots, maxRootsFile)
	if err != nil {
		return nil, fmt.Errorf("--attestation-roots: %w", err)
	}
	roots, err := attestation.ParseRoots(textfile.PEM(text))
	if err != nil {
		return nil, fmt.Errorf("--attestation-roots: %s: %w", c.Roots, cmp.Or(textfile.WhyNoPEM(text), err))
	}
	return roots, nil
}
