package cluster

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"time"

	"github.com/kmsd/kmsd/cluster/trust"
	"github.com/kmsd/kmsd/kms"
)

// A node that has missed a member's key renewal rejects the new key, and so cannot receive the log
// entry that announces it. While it has no contact with a leader, it therefore asks the members for
// their current keys. "Peer authentication" in DESIGN.md explains which replies it trusts and why.

// refreshViewTimeout is how long a member tries to prove that its list of members is current.
const refreshViewTimeout = 500 * time.Millisecond

// learnedPeers is the member list that refresh obtained. It is immutable, is never written to disk,
// and is dropped when the node has caught up with a leader.
type learnedPeers struct {
	peers map[string]peer
	index uint64 // of the state that the sender listed them from; 0 if no list was adopted
}

// knownPeers returns the members that this node knows independently of its state: those from a
// refresh, or else those in peers.json.
func (n *Node) knownPeers() map[string]peer {
	if l := n.learned.Load(); l != nil {
		return l.peers
	}
	return *n.storedPeers.Load()
}

// dropLearned discards the result of a refresh, so that only the state decides again.
func (n *Node) dropLearned() {
	if n.learned.Swap(nil) != nil {
		n.port.Review(n.mayKeepConn)
	}
}

// refresh fetches the members' current keys from the first member that answers at these addresses.
func (n *Node) refresh(ctx context.Context, addrs []string) error {
	var errs []error
	for _, addr := range addrs {
		err := n.refreshAt(ctx, addr)
		if err == nil {
			return nil
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

func (n *Node) refreshAt(ctx context.Context, addr string) error {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	creds := n.creds.Load()
	csr, err := creds.Request()
	if err != nil {
		return err
	}
	c, err := dialJoin(ctx, n.cfg.Host.network(), addr, trust.AskClient(n.clock.Wall))
	if err != nil {
		return err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { _ = c.NetConn().Close() })()
	r := joinRequest{NodeID: n.id, CSR: csr, Refresh: true, Version: n.versions().newest}
	if r.KeyProof, err = creds.ProveKey(c.ConnectionState(), csr); err != nil {
		return err
	}
	reply, err := exchangeJoin(c, &r)
	if err != nil {
		return err
	}
	sender, err := n.checkRefresh(c.ConnectionState(), reply)
	if err == nil {
		n.learn(sender, reply)
	}
	return err
}

// checkRefresh returns the sender of a reply if this node can trust the reply.
func (n *Node) checkRefresh(cs tls.ConnectionState, reply *joinReply) (trust.Identity, error) {
	sender, err := trust.Peer(cs)
	if err != nil {
		return sender, err
	}
	if reply.Code != "" || sender.ClusterID != n.clusterID || reply.ClusterID != n.clusterID {
		return sender, fmt.Errorf("%w: %s %s", trust.ErrRefused, reply.Code, reply.Message)
	}
	_, err = reply.Lineage.Ancestor(sender, func(id string, spki [32]byte) bool {
		return id == sender.NodeID && n.accept(id, spki)
	})
	if err == nil {
		return sender, nil
	}
	// A starting node may know no current member, or only members without a lineage.
	starting := !n.isCaughtUp() && !reply.Stale && !n.isRemoved(sender.NodeID)
	if starting && trust.IsPinned(cs, n.clock.Wall, n.creds.Load().Pins()...) {
		return sender, nil
	}
	return sender, err
}

// learn adopts the sender's key, and its list of members unless this node may have a newer one.
func (n *Node) learn(sender trust.Identity, reply *joinReply) {
	next := &learnedPeers{peers: maps.Clone(n.knownPeers())}
	if old := n.learned.Load(); old != nil {
		next.index = old.index
	}
	// Without a log, this node cannot tell how old its own list is: the list dates from its join or
	// from before it lost its state. A stale list might bring back a member that has since been
	// removed.
	own := max(next.index, n.applied.Load(), n.raft.LastIndex())
	if !reply.Stale || own > 0 && reply.Index > own {
		clear(next.peers)
		for _, p := range reply.Peers {
			next.peers[p.ID] = peer{p.SPKI, p.Next, p.Address}
		}
		next.index = cmp.Or(reply.Index, math.MaxUint64) // earlier releases send only current lists, without the index
	}
	if p := next.peers[sender.NodeID]; !p.owns(sender.SPKI) {
		next.peers[sender.NodeID] = peer{spki: sender.SPKI, address: p.address}
	}
	n.learned.Store(next)
}

// answerRefresh sends the member list and the lineage of this node's key to a member that proves
// possession of its key. Without a leader, the list is marked as stale. A request without a version
// comes from an earlier release, which understands only a current list.
func (n *Node) answerRefresh(ctx context.Context, c *tls.Conn, r *joinRequest) *joinReply {
	if r.Version > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, refreshViewTimeout)
		defer cancel()
	}
	view, err := n.View(ctx)
	stale, accept := err != nil, n.isMember
	if stale && r.Version == 0 {
		return &joinReply{Code: codeRetry, Message: "The node is not up to date."}
	}
	if stale {
		view, accept = n.machine.View(), n.accept
	}
	public, spki, err := trust.CheckRequest(r.CSR)
	if err != nil || trust.VerifyKey(public, c.ConnectionState(), r.CSR, r.NodeID, r.KeyProof) != nil || !accept(r.NodeID, spki) {
		return &joinReply{Code: kms.CodeAccessDenied, Message: "The node has not proved that it is a member."}
	}
	reply := &joinReply{ClusterID: n.clusterID, Peers: n.joinPeers(view)}
	if r.Version > 0 {
		reply.Lineage, reply.Index, reply.Stale = n.creds.Load().Lineage(n.storedLineage()), view.Index(), stale
	}
	return reply
}

// storedLineage reads the lineage of this node's key. The node works without one, so an unreadable
// file only restarts the lineage.
func (n *Node) storedLineage() trust.Lineage {
	text, err := n.dir.read(fileLineage)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		n.log.Warn("cannot read the lineage of this node's key", "err", err)
	}
	lineage := trust.ParseLineage(text)
	for i, der := range lineage {
		if _, err := trust.CertificateSPKI(der); err != nil { // TLS would reject the whole chain
			return lineage[:i]
		}
	}
	return lineage
}

// endorse signs the key in cert with this node's current key, and writes the extended lineage to
// dir, the directory of the node that will use the certificate.
func (n *Node) endorse(dir dataDir, cert []byte) error {
	lineage, err := n.creds.Load().Endorse(n.storedLineage(), cert)
	if err != nil {
		return err
	}
	return dir.write(fileLineage, lineage.PEM())
}
