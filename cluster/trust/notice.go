package trust

import (
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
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
	if n == nil || len(n.Lineage) == 0 {
		return false, errNotice
	}
	cert, err := x509.ParseCertificate(n.Lineage[0])
	if err != nil {
		return false, errNotice
	}
	signer, err := identify(cert)
	if err != nil || signer.ClusterID != c.self.ClusterID || signer.NodeID != c.self.NodeID {
		return false, errNotice
	}
	isSelf := func(nodeID string, spki [32]byte) bool { return nodeID == c.self.NodeID && spki == c.self.SPKI }
	if _, err := n.Lineage.Ancestor(signer, isSelf); err != nil {
		return false, errNotice
	}
	hash := noticeHash(purpose, n.Text)
	key, ok := cert.PublicKey.(*ecdsa.PublicKey)
	if !ok || !ecdsa.VerifyASN1(key, hash[:], n.Signature) {
		return false, errNotice
	}
	return signer != c.self, nil
}

func noticeHash(purpose string, text []byte) [32]byte {
	return sha256.Sum256(appendField(appendField([]byte(noticeInfo), purpose), text))
}
