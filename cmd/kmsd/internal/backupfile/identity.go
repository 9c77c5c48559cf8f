package backupfile

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"

	"filippo.io/age"

	"github.com/kmsd/kmsd/internal/text/textfile"
)

// identityText matches an age identity anywhere in a file: on its own, among the comments of
// age-keygen, in the output of kmsd init, or in JSON.
var identityText = regexp.MustCompile(`(?i)AGE-SECRET-KEY-(PQ-)?1[0-9A-Z]+`)

// maxIdentities bounds a file of identities, in bytes.
const maxIdentities = 1 << 20

// readIdentities reads the age identities in a file. Errors never quote the file's contents.
func readIdentities(path string) ([]age.Identity, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("reading the recovery identity: %w", err)
	}
	if len(data) > maxIdentities {
		return nil, fmt.Errorf("%s is too large to be an identity file", path)
	}
	return parseIdentities(path, textfile.Decode(data))
}

// parseIdentities finds the identities in a text. path names it in errors.
func parseIdentities(path, content string) ([]age.Identity, error) {
	if strings.HasPrefix(content, "age-encryption.org/") || strings.Contains(content, "BEGIN AGE ENCRYPTED FILE") {
		return nil, fmt.Errorf("%s is encrypted: decrypt it with age -d first", path)
	}
	var out []age.Identity
	for i, text := range identityText.FindAllString(content, -1) {
		ids, err := age.ParseIdentities(strings.NewReader(strings.ToUpper(text)))
		if err != nil { // its text may quote the identity
			return nil, fmt.Errorf("%s: identity %d is mistyped or truncated", path, i+1)
		}
		out = append(out, ids...)
	}
	if len(out) == 0 {
		return nil, fmt.Errorf("%s: %w", path, errNoIdentity)
	}
	return out, nil
}

var errNoIdentity = errors.New("no identity found: an identity starts with AGE-SECRET-KEY-1")
