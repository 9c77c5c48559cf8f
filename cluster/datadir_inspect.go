package cluster

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"slices"
	"time"
)

// Stored is what a data directory reveals about its node without the seal.
type Stored struct {
	// Peers are the last known addresses of the other members, sorted.
	Peers []string
	// Outdated is set if the node has found that its disk was restored from an old image, and does not start.
	Outdated bool
	// Removed is set if the node is no longer a member, but still has its state.
	Removed bool
	NodeID  string
	// Predecessors are the IDs of the other members that have this node's address, sorted.
	Predecessors []string
	// CertificateEnds is when the node's certificate for the cluster port expires.
	CertificateEnds time.Time
}

// ReadStored reads the directory of a node, which may be running. It writes nothing.
func ReadStored(dir string) (*Stored, error) {
	d := dataDir(dir)
	f, err := d.readNode()
	if err != nil {
		return nil, err
	}
	peers, err := d.peers()
	if err != nil {
		return nil, err
	}
	out := &Stored{NodeID: f.NodeID, Removed: d.hasAny(fileRemoved) && d.hasAny(dirRaft)}
	if out.Outdated, err = d.has(fileOutdated); err != nil {
		return nil, err
	}
	for id, p := range peers {
		if id != f.NodeID && p.address != "" {
			out.Peers = append(out.Peers, p.address)
			if p.address == peers[f.NodeID].address {
				out.Predecessors = append(out.Predecessors, id)
			}
		}
	}
	slices.Sort(out.Peers)
	slices.Sort(out.Predecessors)
	out.CertificateEnds, err = d.certificateEnd()
	return out, err
}

func (d dataDir) certificateEnd() (time.Time, error) {
	text, err := d.read(fileCert)
	if err != nil {
		return time.Time{}, err
	}
	block, _ := pem.Decode(text)
	if block == nil {
		return time.Time{}, fmt.Errorf("%s contains no certificate", fileCert)
	}
	cert, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return time.Time{}, fmt.Errorf("reading %s: %w", fileCert, err)
	}
	return cert.NotAfter, nil
}
