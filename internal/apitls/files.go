package apitls

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"time"

	"github.com/kmsd/kmsd/internal/sys/bounded"
	"github.com/kmsd/kmsd/internal/text/textfile"
)

const (
	// maxFile bounds a file, in bytes: a chain of many certificates fits.
	maxFile = 1 << 20
	// maxChain bounds the search for a misplaced leaf, which is repeated on every tick.
	maxChain = 10
)

// FromFiles returns a Source for the certificate chain in certFile and the private key in keyFile,
// both PEM. If they cannot be used, the error names the file. Run picks up later changes to the
// files, in any order: the old pair stays in use until the new files match. A certificate outside
// its validity period is accepted and logged at startup, but never replaces a valid one.
func FromFiles(cfg Config, certFile, keyFile string) (*Source, error) {
	s, err := newSource(cfg, &files{cert: certFile, key: keyFile, log: cfg.Logger})
	if err != nil {
		return nil, err
	}
	if err := s.Reload(); err != nil {
		return nil, err
	}
	return s, nil
}

// files loads certificates from a certificate file and a key file.
type files struct {
	cert, key string
	log       *slog.Logger

	seen   [2]os.FileInfo    // of the files when they were last loaded
	broken bool              // the last attempt failed
	leaf   *x509.Certificate // the one in use
}

// next stats the files before reading them, so that a change in between is detected by the next
// call.
func (f *files) next(now time.Time, force bool) (*tls.Certificate, error) {
	seen, err := f.stat()
	if err == nil && !force && !f.broken && same(seen[0], f.seen[0]) && same(seen[1], f.seen[1]) {
		return nil, nil
	}
	var pair *tls.Certificate
	if err == nil {
		pair, err = f.load(now)
	}
	f.broken = err != nil
	if err != nil {
		return nil, err
	}
	f.seen, f.leaf = seen, pair.Leaf
	if seen[1].Mode().Perm()&0o004 != 0 {
		f.log.Warn("the API's private key is world-readable", "file", f.key)
	}
	return pair, nil
}

func (f *files) stat() (seen [2]os.FileInfo, err error) {
	if seen[0], err = os.Stat(f.cert); err != nil {
		return seen, fmt.Errorf("reading tls.cert: %w", err)
	}
	if seen[1], err = os.Stat(f.key); err != nil {
		return seen, fmt.Errorf("reading tls.key: %w", err)
	}
	return seen, nil
}

// same reports whether a file appears unchanged: it has the same inode, modification time and size.
func same(a, b os.FileInfo) bool {
	return os.SameFile(a, b) && a.ModTime().Equal(b.ModTime()) && a.Size() == b.Size()
}

// load reads and validates both files.
func (f *files) load(now time.Time) (*tls.Certificate, error) {
	raw, err := bounded.ReadFile(f.cert, maxFile)
	if err != nil {
		return nil, fmt.Errorf("reading tls.cert: %w", err)
	}
	chain := textfile.PEM(raw)
	if block, _ := pem.Decode(chain); block == nil || block.Type != pemCertificate {
		return nil, fmt.Errorf("tls.cert: %s does not begin with a PEM certificate%s", f.cert, pemHint(raw))
	}
	secret, err := bounded.ReadFile(f.key, maxFile)
	if err != nil {
		return nil, fmt.Errorf("reading tls.key: %w", err)
	}
	defer clear(secret)
	key := textfile.PEM(secret)
	defer clear(key)
	pair, err := tls.X509KeyPair(chain, key)
	if err != nil {
		if why := textfile.WhyNoPEM(secret); why != nil {
			return nil, fmt.Errorf("tls.key: %s: %w", f.key, why)
		}
		if hasLaterLeaf(chain, key) {
			return nil, fmt.Errorf("the chain in %s is in the wrong order: put the server's certificate first, and its issuers after it", f.cert)
		}
		return nil, fmt.Errorf("tls.cert %s and tls.key %s cannot be used: %w", f.cert, f.key, err)
	}
	switch usages := pair.Leaf.ExtKeyUsage; {
	case len(usages) > 0 && !slices.Contains(usages, x509.ExtKeyUsageServerAuth) && !slices.Contains(usages, x509.ExtKeyUsageAny):
		return nil, fmt.Errorf("tls.cert: %s is not a server certificate: its extended key usage lacks serverAuth", f.cert)
	case !valid(pair.Leaf, now) && f.leaf != nil && valid(f.leaf, now):
		return nil, fmt.Errorf("tls.cert: %s is only valid from %s to %s", f.cert,
			pair.Leaf.NotBefore.Format(time.RFC3339), pair.Leaf.NotAfter.Format(time.RFC3339))
	}
	return &pair, nil
}

// hasLaterLeaf reports whether key belongs to a certificate other than the first one in chain.
func hasLaterLeaf(chain, key []byte) bool {
	_, rest := pem.Decode(chain)
	for range maxChain {
		var block *pem.Block
		if block, rest = pem.Decode(rest); block == nil {
			break
		}
		if _, err := tls.X509KeyPair(pem.EncodeToMemory(block), key); err == nil {
			return true
		}
	}
	return false
}

// pemHint returns an error suffix that explains why a file is not valid PEM, or "".
func pemHint(data []byte) string {
	if err := textfile.WhyNoPEM(data); err != nil {
		return ": " + err.Error()
	}
	return ""
}
