package fsm

import (
	"bytes"
	"errors"
	"slices"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// The IDs of the records in single-record tables.
const (
	authorityID  = "ca"
	gossipKeysID = "gossip"
)

// AuthorityKey is a certificate authority (CA): its certificate, and its private key sealed under
// the keyring.
type AuthorityKey struct {
	Cert      []byte `cbor:"1,keyasint"` // DER
	SealedKey []byte `cbor:"2,keyasint"`
}

// Authority holds the cluster's CAs. It is the only record of table ca.
type Authority struct {
	Versioned
	// Current is the CA that issues node certificates.
	Current AuthorityKey `cbor:"1,keyasint"`
	// Trusted are the DER certificates of the CAs whose nodes are accepted, starting with
	// Current's. There are several during a CA rotation.
	Trusted [][]byte `cbor:"2,keyasint"`
	// API is the CA that issues certificates for API listeners without a configured one. It is
	// never accepted on the cluster port.
	API AuthorityKey `cbor:"3,keyasint"`
	// Next is a CA that is already trusted and will become Current. It is nil unless a rotation is
	// in progress.
	Next *AuthorityKey `cbor:"4,keyasint,omitempty"`
	// NextAPI will replace API when the operator confirms that clients trust it; nil for none.
	NextAPI *AuthorityKey `cbor:"5,keyasint,omitempty"`
}

func (*Authority) appendID(dst []byte) []byte { return append(dst, authorityID...) }

// maxTrusted limits the number of CAs that are trusted at the same time.
const maxTrusted = 8

func (a *Authority) check() error {
	switch {
	case a.Current.empty() || a.API.empty():
		return errors.New("an authority without certificate or key")
	case len(a.Trusted) == 0 || len(a.Trusted) > maxTrusted || !bytes.Equal(a.Trusted[0], a.Current.Cert):
		return errors.New("the first trusted authority is the current one")
	case a.trusts(a.API.Cert) || a.NextAPI != nil && a.trusts(a.NextAPI.Cert):
		return errors.New("the API's authority is not trusted for nodes")
	case a.NextAPI != nil && a.NextAPI.empty():
		return errors.New("the API's next authority without certificate or key")
	case a.trusts(nil):
		return errors.New("an empty certificate")
	case a.Next != nil && (a.Next.empty() || !a.trusts(a.Next.Cert)):
		return errors.New("the next authority is trusted before it issues")
	}
	return nil
}

func (k *AuthorityKey) empty() bool { return len(k.Cert) == 0 || len(k.SealedKey) == 0 }

func (a *Authority) trusts(cert []byte) bool {
	return slices.ContainsFunc(a.Trusted, func(t []byte) bool { return bytes.Equal(t, cert) })
}

// GossipKeys holds the encryption keys of the gossip protocol. It is the only record of table
// gossipKeys.
type GossipKeys struct {
	Versioned
	// Keys decrypt gossip messages. Each is sealed under the keyring.
	Keys [][]byte `cbor:"1,keyasint"`
	// Primary is the position in Keys of the key that encrypts gossip messages.
	Primary int `cbor:"2,keyasint"`
}

func (*GossipKeys) appendID(dst []byte) []byte { return append(dst, gossipKeysID...) }

// maxGossipKeys limits the number of gossip keys that exist at the same time.
const maxGossipKeys = 8

func (g *GossipKeys) check() error {
	if len(g.Keys) == 0 || len(g.Keys) > maxGossipKeys || g.Primary < 0 || g.Primary >= len(g.Keys) {
		return errors.New("gossip without a primary key")
	}
	if slices.ContainsFunc(g.Keys, func(k []byte) bool { return len(k) == 0 }) {
		return errors.New("an empty gossip key")
	}
	return nil
}

// SetAuthority replaces the Authority record, as one step of a CA rotation. The proposer read the
// record first, so the command's preconditions ensure that it has not changed since.
type SetAuthority struct {
	Authority Authority `cbor:"1,keyasint"`
}

func (c SetAuthority) command() (Type, uint8) {
	if c.Authority.NextAPI == nil {
		return TypeSetAuthority, 1
	}
	return TypeSetAuthority, 2
}

func (c SetAuthority) check() error {
	if c.Authority.ModIndex != 0 {
		return errors.New("an authority that has an index")
	}
	return c.Authority.check()
}

func setAuthority(t *txn, c *SetAuthority) (*awstypes.Error, error) {
	t.put(tableAuthority, &c.Authority)
	return nil, nil
}

// SetGossipKeys replaces the GossipKeys record, with the same preconditions as SetAuthority.
type SetGossipKeys struct {
	GossipKeys GossipKeys `cbor:"1,keyasint"`
}

func (SetGossipKeys) command() (Type, uint8) { return TypeSetGossipKeys, 1 }

func (c SetGossipKeys) check() error {
	if c.GossipKeys.ModIndex != 0 {
		return errors.New("gossip keys that have an index")
	}
	return c.GossipKeys.check()
}

func setGossipKeys(t *txn, c *SetGossipKeys) (*awstypes.Error, error) {
	t.put(tableGossipKeys, &c.GossipKeys)
	return nil, nil
}
