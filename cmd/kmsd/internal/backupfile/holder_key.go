package backupfile

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"filippo.io/age"
	"filippo.io/age/agessh"

	"github.com/kmsd/kmsd/crypto/seal/shamir"
	"github.com/kmsd/kmsd/internal/text/textfile"
)

// askForNewKey is advice that works for every holder. Converting a key of theirs may not: age cannot
// use one in an agent, in a smart card or in PuTTY's format.
const askForNewKey = "Ask its holder to run age-keygen -o KEYFILE, keep that file, and send the public key that it prints"

const usableKeys = "age1…, age1pq1…, ssh-ed25519, or ssh-rsa with at least 2,048 bits"

// The base64 of an SSH key starts with its type.
const (
	ed25519Start = "AAAAC3NzaC1lZDI1NTE5"
	rsaStart     = "AAAAB3NzaC1yc2E"
)

var (
	// otherPrivateKey matches the private keys of OpenSSH, PEM, PuTTY and age's plugins.
	otherPrivateKey = regexp.MustCompile(`PRIVATE\s+KEY|PuTTY-User-Key-File|Private-Lines:|(?i:AGE-PLUGIN-\S+-1[0-9A-Z]{10})`)
	// keyStart captures a public key, as far as it is on the line.
	keyStart = regexp.MustCompile(`(?:^|[^\w+/])((?:(?i:age1)\w{8}|` + ed25519Start + `|` + rsaStart + `)[A-Za-z0-9+/]*)`)
	// keyRest captures what could continue a key on the next line.
	keyRest = regexp.MustCompile(`^[\s>#]*([A-Za-z0-9+/]+)(?:$|[\s="'])`)
	// anyKey matches a key of any type, intact or not.
	anyKey = regexp.MustCompile(`[A-Za-z0-9+/]{40}`)
)

// parseHolderKey returns the only usable public key in a holder's file.
func parseHolderKey(data []byte) (age.Recipient, error) {
	text := textfile.Decode(data)
	if kind := kindOfSecret(text); kind != "" {
		return nil, fmt.Errorf("is %s, which only its holder should have. %s", kind, askForNewKey)
	}
	lines := strings.Split(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text), "\n")
	keys, err := findPublicKeys(liveLines(lines))
	switch {
	case err != nil:
		return nil, err
	case len(keys) > 1:
		return nil, fmt.Errorf("has %d usable public keys: keep only one, whose private key its holder has as a file", len(keys))
	case len(keys) == 1:
		return keys[0], nil
	case anyKey.MatchString(text):
		return nil, errors.New("is mistyped, or has an unsupported type of key: it needs " + usableKeys + ". " + askForNewKey)
	}
	return nil, errors.New("has no public key: it needs " + usableKeys)
}

// kindOfSecret names the secret in a text, or returns "". Most of them come with a public key.
func kindOfSecret(text string) string {
	identities, damagedLine := identityFormat.Find(text)
	shares, err := new(shamir.Combiner).Add(text)
	switch {
	case len(identities) > 0 || damagedLine > 0 || otherPrivateKey.MatchString(text):
		return "a private key"
	case shares > 0 || err != nil:
		return "a recovery share"
	case isEncrypted(text):
		return "an encrypted private key or share"
	}
	return ""
}

// liveLines removes the comments if there is a key outside them. A key that was commented out must
// not replace one that is mistyped or unsupported.
func liveLines(lines []string) []string {
	live := slices.Clone(lines)
	for i, line := range lines {
		if parsePublicKey(line) == nil { // the options of an SSH key may contain a #
			live[i], _, _ = strings.Cut(line, "#")
		}
	}
	if slices.ContainsFunc(live, anyKey.MatchString) || slices.ContainsFunc(live, keyStart.MatchString) {
		return live
	}
	return lines
}

// findPublicKeys returns the different usable keys in some lines.
func findPublicKeys(lines []string) ([]age.Recipient, error) {
	keys := map[string]age.Recipient{}
	for i, line := range lines {
		if key := parsePublicKey(line); key != nil { // the rest of the line is its options and comment
			keys[fmt.Sprint(key)] = key
			continue
		}
		for _, match := range keyStart.FindAllStringSubmatch(line, -1) {
			start := match[1]
			var following []string
			if strings.HasSuffix(strings.TrimRight(line, "= \t"), start) {
				following = lines[i+1:]
			}
			if key := parseWrappedKey(start, following); key != nil {
				keys[fmt.Sprint(key)] = key
			} else if !maybeUnsupported.MatchString(start) {
				return nil, fmt.Errorf("is mistyped or truncated: check the key on line %d", i+1)
			}
		}
	}
	return slices.Collect(maps.Values(keys)), nil
}

// maybeUnsupported matches keys that can be intact and yet unusable: short RSA keys, and those of age's plugins.
var maybeUnsupported = regexp.MustCompile(`^(?:` + rsaStart + `|age1[a-z][a-z0-9]{2,15}1)`)

// maxPublicKey is more than the length of a post-quantum key, or of an RSA key with 16,384 bits.
const maxPublicKey = 3000

// parseWrappedKey adds the following lines to the start of a key until it is complete, or returns nil.
func parseWrappedKey(text string, following []string) age.Recipient {
	for _, line := range following {
		if key := parseBareKey(text); key != nil {
			return key
		}
		rest := keyRest.FindStringSubmatch(line)
		if rest == nil || keyStart.MatchString(line) || len(text) > maxPublicKey {
			return nil
		}
		text += rest[1]
	}
	return parseBareKey(text)
}

// parseBareKey parses a key that lacks SSH's type and padding, or returns nil.
func parseBareKey(text string) age.Recipient {
	padding := strings.Repeat("=", (4-len(text)%4)%4)
	switch {
	case strings.HasPrefix(text, ed25519Start):
		return parsePublicKey("ssh-ed25519 " + text + padding)
	case strings.HasPrefix(text, rsaStart):
		return parsePublicKey("ssh-rsa " + text + padding)
	}
	return parsePublicKey(strings.ToLower(text))
}

// parsePublicKey parses a line of age's recipients file or of SSH's authorized_keys, or returns nil.
func parsePublicKey(line string) age.Recipient {
	line = strings.TrimSpace(line)
	//lint:ignore SA1019 Holders choose their keys, and most are not post-quantum.
	if recipients, err := age.ParseRecipients(strings.NewReader(line)); err == nil {
		return recipients[0]
	}
	//lint:ignore SA1019 Holders choose their keys, and most are not post-quantum.
	if recipient, err := agessh.ParseRecipient(line); err == nil {
		return recipient
	}
	return nil
}
