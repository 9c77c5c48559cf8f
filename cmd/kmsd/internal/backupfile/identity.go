package backupfile

import (
	"bytes"
	"cmp"
	"crypto/fips140"
	"errors"
	"fmt"
	"strings"

	"filippo.io/age"

	"github.com/kmsd/kmsd/crypto/seal/shamir"
	"github.com/kmsd/kmsd/internal/sys/bounded"
	"github.com/kmsd/kmsd/internal/text/textfile"
)

// maxIdentities bounds a file of identities, in bytes.
const maxIdentities = 1 << 20

// readIdentities reads the age identities in some files, and those that their shares combine to.
// Errors never quote the files' contents.
func readIdentities(paths ...string) (*Keys, error) {
	if len(paths) > 0 && fips140.Enforced() {
		return nil, errFIPSOnly
	}
	var found identities
	for _, path := range paths {
		data, err := bounded.ReadFile(path, maxIdentities)
		if err != nil {
			return nil, fmt.Errorf("reading the recovery identity: %w", err)
		}
		if err := found.add(path, data); err != nil {
			return nil, err
		}
	}
	return found.combine(strings.Join(paths, ", "))
}

// Where X25519 is forbidden, age returns an identity with an empty public key, and tries forever to derive a post-quantum one.
var errFIPSOnly = errors.New("recovery identities need X25519: run this command without GODEBUG=fips140=only")

// identities collects identities and shares.
type identities struct {
	whole  []age.Identity
	shares shamir.Combiner
	// skipped is about the first text that looked like a damaged secret. It matters only if the rest is not enough.
	skipped error
}

// add finds the identities and shares in a file's contents. path names it in errors.
func (ids *identities) add(path string, data []byte) error {
	if isEncrypted(textfile.Decode(data)) {
		return fmt.Errorf("%s is encrypted: decrypt it with age -d first", path)
	}
	whole, damagedLine := identityFormat.Find(string(data))
	if damagedLine > 0 {
		return fmt.Errorf("%s: the identity on line %d is mistyped or truncated", path, damagedLine)
	}
	for _, one := range whole {
		ids.whole = append(ids.whole, one.Secret)
	}
	shares, err := ids.shares.Add(string(data))
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	skipped := findSkipped(path, string(data))
	if len(whole)+shares == 0 {
		return cmp.Or(skipped, fmt.Errorf("%s: %w", path, cmp.Or(textfile.CheckEncoding(data), errNoIdentity)))
	}
	ids.skipped = cmp.Or(ids.skipped, skipped)
	return nil
}

// findSkipped returns an error if a file has text that looks like a damaged identity or share.
func findSkipped(path, text string) error {
	if line := identityFormat.SimilarLine(text); line > 0 {
		return fmt.Errorf("%s: the identity on line %d is mistyped or truncated", path, line)
	}
	if line := shamir.SkippedShareLine(text); line > 0 {
		return fmt.Errorf("%s: the share on line %d is mistyped or truncated", path, line)
	}
	return nil
}

// isEncrypted reports whether a text is an age file.
func isEncrypted(text string) bool {
	return strings.HasPrefix(text, "age-encryption.org/") || strings.Contains(text, "BEGIN AGE ENCRYPTED FILE")
}

// combine returns all identities, including those of the shares. source names the files in errors.
func (ids *identities) combine(source string) (*Keys, error) {
	combined, err := ids.shares.Identities()
	if err != nil {
		return nil, errors.Join(ids.skipped, fmt.Errorf("%s: %w", source, err))
	}
	keys := &Keys{Identities: ids.whole}
	for i, numbers := range ids.shares.Checked() {
		parsed, err := age.ParseIdentities(bytes.NewReader(combined[i]))
		if err != nil {
			return nil, fmt.Errorf("%s: the shares do not contain an age identity", source)
		}
		keys.Identities = append(keys.Identities, parsed[0])
		keys.Sets = append(keys.Sets, ShareSet{recipientOf(parsed[0]), numbers})
	}
	return keys, nil
}

var errNoIdentity = errors.New("no identity found: an identity starts with AGE-SECRET-KEY-, and a share of one with KMSDSHARE1")
