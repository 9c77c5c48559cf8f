// Package invitation has the format of the word that kmsd user create --invite prints, and that kmsd login accepts.
//
// Trust: an invitation holds a working access key. Whoever writes one chooses the CA that its reader
// trusts for the URL that they type, so it must come over a channel that is private and authentic.
package invitation

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"strings"
	"time"
)

const (
	// Prefix begins every invitation.
	Prefix = "kmsd-invite-"
	// Lifetime is how long an invitation can be accepted.
	Lifetime = 7 * 24 * time.Hour
	// Tag marks a user who has not accepted yet. Its value is the expiry.
	Tag = "kmsd:invited"
)

// An Invitation is an ordinary access key, which kmsd login replaces at once.
type Invitation struct {
	User            string    `json:"user"` // an ARN
	AccessKeyID     string    `json:"id"`
	SecretAccessKey string    `json:"secret"`
	Expires         time.Time `json:"expires"`
	Region          string    `json:"region"`
	// Fingerprints are those of the cluster's CAs. It has two while it rotates them.
	Fingerprints []string `json:"ca,omitempty"`
}

// String omits the secret.
func (i Invitation) String() string { return "the invitation of " + i.User }

// Word returns the invitation as it is sent.
func (i Invitation) Word() string {
	text, _ := json.Marshal(i) // it has only strings and a current time
	return Prefix + base64.RawURLEncoding.EncodeToString(text)
}

var errDamaged = errors.New("the invitation is incomplete or damaged: copy all of it, and nothing else")

// Parse reads an invitation, which a mail program may have wrapped. It returns nil for a text without one.
func Parse(text string) (*Invitation, error) {
	_, encoded, found := strings.Cut(strings.Join(strings.Fields(text), ""), Prefix)
	if !found {
		return nil, nil
	}
	if end := strings.IndexAny(encoded, "`\"'"); end >= 0 {
		encoded = encoded[:end]
	}
	decoded, err := base64.RawURLEncoding.DecodeString(encoded)
	i := new(Invitation)
	if err != nil || json.Unmarshal(decoded, i) != nil || i.User == "" || i.AccessKeyID == "" || i.SecretAccessKey == "" {
		return nil, errDamaged
	}
	return i, nil
}
