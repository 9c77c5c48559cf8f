package trust

import (
	"crypto/x509"
)

// takeOverName is the subject of the link with which a member has declared its cluster replaced.
const takeOverName = "kmsd take-over"

// EndorseTakeOver is Endorse for the first node of a cluster that replaces this node's cluster.
func (c *Credentials) EndorseTakeOver(stored Lineage, certPEM []byte) (Lineage, error) {
	return c.endorse(stored, certPEM, takeOverName)
}

// A TakeOver is a member's signed statement that another cluster has replaced its own.
type TakeOver struct {
	// Member and Successor are the IDs of the same node in the old cluster and in the new one.
	Member, Successor string
	// Statement lets the other members verify it, regardless of who delivers it.
	Statement Lineage
}

// TakeOver returns the take-over that the newest accepted member in the lineage has signed, or nil.
func (l Lineage) TakeOver(clusterID string, accept Accept) *TakeOver {
	var chain []*x509.Certificate
	var ids []string
	for _, der := range l[:min(len(l), maxLineage)] {
		cert, err := x509.ParseCertificate(der)
		if err != nil {
			return nil
		}
		id, err := identify(cert)
		if err != nil || id.ClusterID != clusterID {
			return nil
		}
		chain, ids = append(chain, cert), append(ids, id.NodeID)
		if !accept(id.NodeID, id.SPKI) {
			continue
		}
		link := len(ids) - 1
		for link >= 0 && ids[link] == id.NodeID { // the member's own renewals
			link--
		}
		if link < 0 || chain[link].Subject.CommonName != takeOverName || !isSigned(chain[link:]) {
			return nil
		}
		return &TakeOver{Member: id.NodeID, Successor: ids[link], Statement: l[link:len(chain)]}
	}
	return nil
}
