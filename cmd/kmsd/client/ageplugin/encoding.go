package ageplugin

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strings"

	"filippo.io/age"
	"filippo.io/age/plugin"

	"github.com/kmsd/kmsd/cmd/kmsd/client/envelope"
)

// The entry that every encryption context of the plugin has. It keeps age from decrypting
// ciphertexts that were made for another purpose, and lets a policy allow only age.
const (
	purposeKey   = "kmsd:purpose"
	purposeValue = "age"
)

// recipientData is the JSON payload of a recipient.
type recipientData struct {
	Key     string            `json:"key"`
	Context map[string]string `json:"context,omitempty"`
	// PostQuantum lets age combine the recipient with post-quantum keys, and only with those.
	PostQuantum bool `json:"pq,omitempty"`
}

func (r recipientData) check() error {
	if strings.Contains(r.Key, ",") {
		return errors.New("a recipient has one key: create one recipient for each")
	}
	return errors.Join(envelope.CheckKeys([]string{r.Key}), checkContext(r.Context))
}

// identityData is the JSON payload of an identity. It converts to an envelope.Policy.
type identityData struct {
	Keys     []string          `json:"keys,omitempty"`
	Accounts []string          `json:"accounts,omitempty"`
	Context  map[string]string `json:"context,omitempty"`
	Format1  bool              `json:"-"` // age has its own format
}

func (i identityData) check() error {
	return errors.Join(envelope.Policy(i).Check(), checkContext(i.Context))
}

func checkContext(context map[string]string) error {
	if _, found := context[purposeKey]; found {
		return fmt.Errorf("the encryption context key %s is reserved", purposeKey)
	}
	return envelope.CheckContext(context)
}

// withPurpose returns the encryption context of a KMS call.
func withPurpose(context map[string]string) map[string]string {
	all := map[string]string{}
	maps.Copy(all, context)
	all[purposeKey] = purposeValue
	return all
}

// Recipient returns the recipient that wraps file keys under a KMS key.
func Recipient(key string, encryptionContext map[string]string, postQuantum bool) (string, error) {
	data, err := encode(recipientData{key, encryptionContext, postQuantum})
	if err != nil {
		return "", err
	}
	return plugin.EncodeRecipient(Name, data), nil
}

// Identity returns the identity that unwraps the file keys that the policy allows.
func Identity(policy envelope.Policy) (string, error) {
	data, err := encode(identityData(policy))
	if err != nil {
		return "", err
	}
	return plugin.EncodeIdentity(Name, data), nil
}

type payload interface{ check() error }

func encode(p payload) ([]byte, error) {
	if err := p.check(); err != nil {
		return nil, err
	}
	return json.Marshal(p)
}

// decode refuses unknown members, so that a restriction from a later version is never ignored.
func decode(data []byte, p payload) error {
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.DisallowUnknownFields()
	if !json.Valid(data) || decoder.Decode(p) != nil {
		return errors.New("the recipient or identity is malformed, or from a newer kmsd: create it again with kmsd age")
	}
	return p.check()
}

// newStanza returns "-> kmsd ARN [CONTEXT]" with the KMS ciphertext as its body. CONTEXT is the
// recipient's encryption context, as JSON in base64.
func newStanza(keyARN string, context map[string]string, ciphertext []byte) (*age.Stanza, error) {
	s := &age.Stanza{Type: Name, Args: []string{keyARN}, Body: ciphertext}
	if len(context) == 0 {
		return s, nil
	}
	data, err := json.Marshal(context)
	s.Args = append(s.Args, base64.RawStdEncoding.EncodeToString(data))
	return s, err
}

var errMalformedStanza = errors.New("the file's kmsd stanza is malformed: restore the file from another copy")

func parseStanza(s *age.Stanza) (envelope.WrappedKey, map[string]string, error) {
	if len(s.Args) < 1 || len(s.Args) > 2 || envelope.CheckReturnedARN(s.Args[0]) != nil {
		return envelope.WrappedKey{}, nil, errMalformedStanza
	}
	var context map[string]string
	if len(s.Args) == 2 {
		data, err := base64.RawStdEncoding.Strict().DecodeString(s.Args[1])
		if err != nil || json.Unmarshal(data, &context) != nil || checkContext(context) != nil {
			return envelope.WrappedKey{}, nil, errMalformedStanza
		}
	}
	return envelope.WrappedKey{Provider: envelope.ProviderKMS, Info: s.Args[0], Ciphertext: s.Body}, context, nil
}
