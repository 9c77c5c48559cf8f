package cluster

import (
	"errors"
	"fmt"
	"time"

	"github.com/kmsd/kmsd/cluster/trust"
	kmscrypto "github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/apitls"
)

// These are the purposes under which the CA keys and the gossip keys are sealed.
const (
	purposeCA     = "kmsd/ca/v1"
	purposeAPICA  = "kmsd/api-ca/v1"
	purposeGossip = "kmsd/gossip/v1"
	gossipKeySize = 32 // bytes: AES-256
)

// sealCA returns the state record of a cluster CA, with the private key sealed.
func sealCA(k *kmscrypto.Keyring, a *trust.Authority) (fsm.AuthorityKey, error) {
	key, err := a.MarshalKey()
	if err != nil {
		return fsm.AuthorityKey{}, err
	}
	defer kmscrypto.Wipe(key)
	sealed, err := k.Seal(purposeCA, k.ClusterID(), key)
	return fsm.AuthorityKey{Cert: a.Certificate(), SealedKey: sealed}, err
}

// openCA is the inverse of sealCA.
func openCA(k *kmscrypto.Keyring, rec *fsm.AuthorityKey) (*trust.Authority, error) {
	key, err := k.Open(purposeCA, k.ClusterID(), rec.SealedKey)
	if err != nil {
		return nil, fmt.Errorf("decrypting the cluster CA's key: %w", err)
	}
	defer kmscrypto.Wipe(key)
	return trust.LoadAuthority(k.ClusterID(), rec.Cert, key)
}

// newAPICA creates a CA for the certificates of API listeners.
func newAPICA(k *kmscrypto.Keyring, now time.Time) (fsm.AuthorityKey, error) {
	a, err := apitls.NewAuthority(k.ClusterID(), now)
	if err != nil {
		return fsm.AuthorityKey{}, err
	}
	key, err := a.MarshalKey()
	if err != nil {
		return fsm.AuthorityKey{}, err
	}
	defer kmscrypto.Wipe(key)
	sealed, err := k.Seal(purposeAPICA, k.ClusterID(), key)
	return fsm.AuthorityKey{Cert: a.Certificate(), SealedKey: sealed}, err
}

// NewAPIAuthority creates a new CA for API certificates. The CA is not used until the caller
// commits it to the state.
func (n *Node) NewAPIAuthority() (fsm.AuthorityKey, error) {
	return newAPICA(n.keyring, n.clock.Wall())
}

// errNoCA is returned while the applied state contains no CA.
var errNoCA = errors.New("the cluster's CAs are not known yet")

// APIAuthority returns the API CA from the applied state. It issues certificates for API listeners
// that have no operator-supplied certificate.
func (n *Node) APIAuthority() (*apitls.Authority, error) {
	rec := n.ServedState().View().Authority()
	if rec == nil {
		return nil, errNoCA
	}
	key, err := n.keyring.Open(purposeAPICA, n.clusterID, rec.API.SealedKey)
	if err != nil {
		return nil, fmt.Errorf("decrypting the API CA's key: %w", err)
	}
	defer kmscrypto.Wipe(key)
	return apitls.ParseAuthority(rec.API.Cert, key)
}

// APICertificate returns the API CA's certificate in DER, for clients to trust.
func (n *Node) APICertificate() ([]byte, error) {
	rec := n.ServedState().View().Authority()
	if rec == nil {
		return nil, errNoCA
	}
	return rec.API.Cert, nil
}

// newGossipKey generates a gossip key and returns it sealed.
func newGossipKey(k *kmscrypto.Keyring) ([]byte, error) {
	key := kmscrypto.Random(gossipKeySize)
	defer kmscrypto.Wipe(key)
	return k.Seal(purposeGossip, k.ClusterID(), key)
}
