package fsm

import (
	"errors"
	"slices"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// Issuer signs the tokens with which an account's principals authenticate to external services (AWS
// IAM: "Federating AWS identities to external services"). It is immutable once published.
type Issuer struct {
	URL string `cbor:"1,keyasint"`
	// Keys are sorted by creation, oldest first.
	Keys []IssuerKey `cbor:"2,keyasint,omitempty"`
}

// IssuerKey is a signing key of an Issuer. Exactly one of Sealed and Retired is set.
type IssuerKey struct {
	ID        string `cbor:"1,keyasint"`
	Algorithm string `cbor:"2,keyasint"` // as in the token's alg header
	Public    []byte `cbor:"3,keyasint"` // SubjectPublicKeyInfo
	// Sealed is the private key, sealed under the keyring.
	Sealed []byte `cbor:"4,keyasint,omitempty"`
	// Retired is when the private key was destroyed, in milliseconds since 1970.
	Retired int64 `cbor:"5,keyasint,omitempty"`
}

const (
	// retiredKeyRetention is how long a retired key stays published: the maximum token lifetime, in
	// milliseconds.
	retiredKeyRetention = 3600_000
	// maxIssuerKeys limits the keys of an issuer. Above it, the oldest keys are dropped early.
	maxIssuerKeys = 20
)

// Enabled reports whether the issuer signs tokens. i may be nil.
func (i *Issuer) Enabled() bool {
	return i != nil && slices.ContainsFunc(i.Keys, func(k IssuerKey) bool { return k.Sealed != nil })
}

// Published returns the keys whose tokens can still be valid at now. i may be nil.
func (i *Issuer) Published(now int64) []IssuerKey {
	if i == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(i.Keys), func(k IssuerKey) bool { return k.Sealed == nil && now >= k.Retired+retiredKeyRetention })
}

// SetIssuer destroys the private keys of an account's issuer, and gives it new ones if the command
// has any. The account as the leader read it is among the command's preconditions.
type SetIssuer struct {
	Account string      `cbor:"1,keyasint"`
	URL     string      `cbor:"2,keyasint"`
	Keys    []IssuerKey `cbor:"3,keyasint,omitempty"`
}

func (SetIssuer) command() (Type, uint8) { return TypeSetIssuer, 1 }

func (c SetIssuer) check() error {
	unusable := func(k IssuerKey) bool {
		return k.ID == "" || len(k.Public) == 0 || len(k.Sealed) == 0 || k.Retired != 0
	}
	if !awstypes.ValidAccount(c.Account) || c.URL == "" || len(c.Keys) > maxIssuerKeys || slices.ContainsFunc(c.Keys, unusable) {
		return errors.New("an issuer without account or URL, or with keys that cannot be used")
	}
	return nil
}

func setIssuer(t *txn, c *SetIssuer) (*awstypes.Error, error) {
	if refusal := t.checkAccount(c.Account); refusal != nil {
		return refusal, nil
	}
	a := *t.state.get(tableAccounts, c.Account).(*Account)
	keys := a.Issuer.Published(t.now)
	for i := range keys {
		if k := &keys[i]; k.Sealed != nil {
			k.Sealed, k.Retired = nil, t.now
			t.erase(k.ID)
		}
	}
	keys = append(keys, c.Keys...)
	a.Issuer = &Issuer{URL: c.URL, Keys: keys[max(0, len(keys)-maxIssuerKeys):]}
	t.put(tableAccounts, &a)
	return nil, nil
}
