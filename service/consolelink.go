package service

import (
	"encoding/base64"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// A sign-in link of the web console carries the token of its session, sealed under its own purpose,
// so that it cannot be used as a session token.
const (
	linkPurpose = "kmsd/console-link/v1"
	linkName    = "link"
)

// SealLink encrypts and encodes the token for the fragment of a sign-in link.
func (t *Token) SealLink(keyring Sealer) (string, error) {
	sealed, err := t.sealAs(keyring, linkPurpose, linkName)
	return base64.RawURLEncoding.EncodeToString(sealed), err
}

// OpenLink returns the token that SealLink has sealed, and the principal of its session. It reports
// false if the text is no such token, or if the session has been revoked. It checks neither the
// expiry nor whether the link was used.
func (r *Request) OpenLink(text string) (*Token, awstypes.Principal, bool) {
	sealed, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil {
		return nil, awstypes.Principal{}, false
	}
	plain, err := r.service.keys.Open(linkPurpose, linkName, sealed)
	defer clear(plain)
	t := new(Token)
	if err != nil || forwardDecoder.Unmarshal(plain, t) != nil {
		return nil, awstypes.Principal{}, false
	}
	principal, active := t.principal(r.View)
	return t, r.caller(principal), active
}

// isTemporary reports whether the rules for temporary credentials apply to a principal. They do not
// apply to a console session that stands in for an access key, which has exactly that key's rights.
func isTemporary(p *awstypes.Principal) bool { return p.Session != nil && p.Session.StandsFor == "" }
