package trust

import (
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
)

const noticeInfo = "kmsd/notice/v1"

// A Notice is a text that a node has signed for other copies of itself. Other nodes can store and
// deliver it, but neither they nor the holder of the CA's key can forge one. It contains no secret.
type Notice struct {
	Text      []byte  `cbor:"1,keyasint" json:"text"`
	Signature []byte  `cbor:"2,keyasint" json:"signature"`
	Lineage   Lineage `cbor:"3,keyasint" json:"lineage"` // of the key that has signed
}

var errNotice = errors.New("the notice is not signed by this node's key or by a successor of it")

// SignNotice signs a text for one purpose. stored is as for Lineage.
func (c *Credentials) SignNotice(stored Lineage, purpose string, text []byte) (*Notice, error) {
	hash := noticeHash(purpose, text)
	signature, err := ecdsa.SignASN1(rand.Reader, c.key, hash[:])
	if err != nil {
		return nil, fmt.Errorf("signing a notice: %w", err)
	}
	return &Notice{Text: text, Signature: signature, Lineage: c.Lineage(stored)}, nil
}

// VerifyNotice returns an error unless this node has signed the notice for this purpose, with its
// key or with a successor of that key. In the second case, superseded is set.
func (c *Credentials) VerifyNotice(purpose string, n *Notice) (superseded bool, err error) {
	signer, err := c.noticeSigner(purpose, n, []Identity{c.self})
	return err == nil && signer != c.self, err
}

// VerifyRelatedNotice is like VerifyNotice, but also accepts this node's earlier keys and their successors.
// A replaced key may have been stolen, so such a notice must cause no more than a warning. stored is as for Lineage.
func (c *Credentials) VerifyRelatedNotice(stored Lineage, purpose string, n *Notice) error {
	var own []Identity
	for _, der := range c.Lineage(stored) {
		id, _, err := parseLink(der)
		if err == nil && id.NodeID == c.self.NodeID { // a recovered node's lineage continues with another node's keys
			own = append(own, id)
		}
	}
	_, err := c.noticeSigner(purpose, n, own)
	return err
}

// noticeSigner returns the signer of a notice, if that is this node with one of the keys in own or a successor.
func (c *Credentials) noticeSigner(purpose string, n *Notice, own []Identity) (Identity, error) {
	if n == nil || len(n.Lineage) == 0 {
		return Identity{}, errNotice
	}
	signer, cert, err := parseLink(n.Lineage[0])
	if err != nil || signer.ClusterID != c.self.ClusterID || signer.NodeID != c.self.NodeID {
		return Identity{}, errNotice
	}
	isOwn := func(nodeID string, spki [32]byte) bool {
		return slices.Contains(own, Identity{ClusterID: c.self.ClusterID, NodeID: nodeID, SPKI: spki})
	}
	if _, err := n.Lineage.Ancestor(signer, isOwn); err != nil {
		return Identity{}, errNotice
	}
	hash := noticeHash(purpose, n.Text)
	key, ok := cert.PublicKey.(*ecdsa.PublicKey)
	if !ok || !ecdsa.VerifyASN1(key, hash[:], n.Signature) {
		return Identity{}, errNotice
	}
	return signer, nil
}

func noticeHash(purpose string, text []byte) [32]byte {
	return sha256.Sum256(appendField(appendField([]byte(noticeInfo), purpose), text))
}
