package service

import (
	"bytes"
	"encoding/base64"
	"errors"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// grantTokenPurpose is the purpose under which grant tokens are sealed. They are sealed
// without a name, because the token itself names its grant.
const grantTokenPurpose = "kmsd/grant-token/v1"

// grantToken is the content of a grant token (AWS KMS: "Using a grant token"). It identifies a
// grant and confers no permission. It is sealed under the keyring, so only the cluster can create
// one, every node can open it, and no two tokens of one grant are equal.
type grantToken struct {
	Region  string `cbor:"1,keyasint"`
	KeyID   string `cbor:"2,keyasint"`
	GrantID string `cbor:"3,keyasint"`
	// Index is the log index of the View that the token was created from. A node that has applied
	// nothing later cannot conclude that the grant does not exist.
	Index uint64 `cbor:"4,keyasint"`
	// Epoch is the number of backups restored so far. A restore invalidates all tokens.
	Epoch uint64 `cbor:"5,keyasint,omitempty"`
}

// maxGrantToken bounds a grant token as text, in bytes.
const maxGrantToken = 1 << 10

// NewGrantToken returns an encoded token for a grant on the key.
func (r *Request) NewGrantToken(keyring Sealer, key *fsm.Key, grantID string) (string, error) {
	t := grantToken{Region: key.Region, KeyID: key.ID, GrantID: grantID, Index: r.View.Index(), Epoch: r.View.Meta().Epoch()}
	var buf bytes.Buffer
	if err := tokenEncoder.NewEncoder(&buf).Encode(t); err != nil {
		return "", err
	}
	sealed, err := keyring.Seal(grantTokenPurpose, "", buf.Bytes())
	return base64.StdEncoding.EncodeToString(sealed), err
}

var errGrantToken = &awstypes.Error{Code: awstypes.CodeInvalidGrantToken, Message: "The grant token is not valid."}

// openGrantToken decrypts a token. ok is false if the text is not a valid token.
func (s *Service) openGrantToken(text string) (t grantToken, ok bool) {
	if len(text) > maxGrantToken {
		return t, false
	}
	sealed, err := base64.StdEncoding.Strict().DecodeString(text)
	if err != nil {
		return t, false
	}
	plain, err := s.keys.Open(grantTokenPurpose, "", sealed)
	return t, errors.Join(err, forwardDecoder.Unmarshal(plain, &t)) == nil
}

// tokenGrant returns the grant that a token names. It returns InvalidGrantTokenException, or
// awstypes.ErrUnavailable if this node's state is older than the token.
func (r *Request) tokenGrant(text string) (*fsm.Grant, error) {
	t, ok := r.service.openGrantToken(text)
	if !ok || !r.View.Meta().AcceptsEpoch(t.Epoch) {
		return nil, errGrantToken
	}
	g, ok := r.View.Grant(t.Region, t.KeyID, t.GrantID)
	switch {
	case ok:
		return g, nil
	case r.View.Index() <= t.Index && t.Epoch == r.View.Meta().Epoch():
		return nil, awstypes.ErrUnavailable
	}
	return nil, errGrantToken
}

// checkGrantTokens rejects tokens of grants that do not exist. Valid tokens have no effect, because
// a grant is in force on every node before its token is returned.
func (r *Request) checkGrantTokens(tokens []string) error {
	for _, text := range tokens {
		if _, err := r.tokenGrant(text); err != nil {
			return err
		}
	}
	return nil
}
