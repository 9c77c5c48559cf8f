package backupfile

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"

	"filippo.io/age"

	"github.com/kmsd/kmsd/crypto/seal/shamir"
	"github.com/kmsd/kmsd/internal/text/textfile"
)

// identityText matches an age identity anywhere in a file: on its own, among the comments of
// age-keygen, in the output of kmsd init, or in JSON.
var identityText = regexp.MustCompile(`(?i)AGE-SECRET-KEY-(PQ-)?1[0-9A-Z]+`)

// maxIdentities bounds a file of identities, in bytes.
const maxIdentities = 1 << 20

// readIdentities reads the age identities in some files, and those that their shares combine to.
// Errors never quote the files' contents.
func readIdentities(paths ...string) (*Keys, error) {
	var found identities
	for _, path := range paths {
		data, err := os.ReadFile(path)
		if err != nil {
			return nil, fmt.Errorf("reading the recovery identity: %w", err)
		}
		if len(data) > maxIdentities {
			return nil, fmt.Errorf("%s is too large to be an identity file", path)
		}
		if err := found.add(path, data); err != nil {
			return nil, err
		}
	}
	return found.combine(strings.Join(paths, ", "))
}

// identities collects identities and shares.
type identities struct {
	whole  []age.Identity
	shares shamir.Combiner
}

// add finds the identities and shares in a file's contents. path names it in errors.
func (ids *identities) add(path string, data []byte) error {
	content := textfile.Decode(data)
	if strings.HasPrefix(content, "age-encryption.org/") || strings.Contains(content, "BEGIN AGE ENCRYPTED FILE") {
		return fmt.Errorf("%s is encrypted: decrypt it with age -d first", path)
	}
	texts := identityText.FindAllString(content, -1)
	for i, text := range texts {
		parsed, err := age.ParseIdentities(strings.NewReader(strings.ToUpper(text)))
		if err != nil { // its text may quote the identity
			return fmt.Errorf("%s: identity %d is mistyped or truncated", path, i+1)
		}
		ids.whole = append(ids.whole, parsed...)
	}
	// Holders append to one file, each in their own encoding. Without its zero bytes, a share in UTF-16 is ASCII.
	shares, err := ids.shares.Add(strings.ReplaceAll(string(data), "\x00", ""))
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	if len(texts)+shares == 0 {
		return fmt.Errorf("%s: %w", path, errNoIdentity)
	}
	return nil
}

// combine returns all identities, including those of the shares. source names the files in errors.
func (ids *identities) combine(source string) (*Keys, error) {
	combined, err := ids.shares.Identities()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", source, err)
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
