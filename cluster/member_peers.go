package cluster

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kmsd/kmsd/cluster/trust"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/sys/durable"
	"github.com/kmsd/kmsd/internal/sys/sleep"
)

const (
	// statePollDelay is the delay between checks of the state. Changes in between are handled
	// together.
	statePollDelay = 10 * time.Millisecond
	// retryDelay is the delay between attempts of work that is retried until it succeeds.
	retryDelay = 500 * time.Millisecond
)

// hasGenesis reports whether the cluster's first command is applied.
func (n *Node) hasGenesis() bool { return n.machine.View().Meta() != nil }

// isMember reports whether the key belongs to the node in the applied state.
func (n *Node) isMember(nodeID string, spki [32]byte) bool {
	r, ok := n.machine.View().Node(nodeID)
	return ok && (spki == r.SPKI || r.NextSPKI != [32]byte{} && spki == r.NextSPKI)
}

// isRemoved reports whether the applied state records the removal of a node. Removals are final, so
// the age of the state does not matter.
func (n *Node) isRemoved(nodeID string) bool {
	_, removed := n.machine.View().Removed(nodeID)
	return removed
}

// accept decides during a TLS handshake whether the peer is a member. Once this node has caught up,
// it uses the state. Until then it uses peers.json, because the state may be stale: a snapshot can
// contain a member that has since been removed. While the node has no contact with a leader, the
// keys from a refresh are accepted in addition to the state, or instead of peers.json.
func (n *Node) accept(nodeID string, spki [32]byte) bool {
	caughtUp, learned := n.isCaughtUp(), n.learned.Load()
	var peers map[string]peer
	switch {
	case caughtUp && n.isMember(nodeID, spki):
		return true
	case learned != nil:
		peers = learned.peers
	case !caughtUp:
		peers = *n.storedPeers.Load()
	}
	p, ok := peers[nodeID]
	return ok && p.owns(spki) && !n.isRemoved(nodeID)
}

// isCurrentMember reports whether this node has caught up with a leader and the key belongs to the
// given node in the state.
func (n *Node) isCurrentMember(nodeID string, spki [32]byte) bool {
	return n.isCaughtUp() && n.isMember(nodeID, spki)
}

// mayKeepConn reports whether the peer of an open connection is still a member. A member that has
// renewed its key keeps the connections made with its old key, unless they were accepted only on
// the basis of peers.json or a refresh.
func (n *Node) mayKeepConn(peer trust.Identity, remembered bool) bool {
	if remembered {
		return n.accept(peer.NodeID, peer.SPKI)
	}
	_, ok := n.machine.View().Node(peer.NodeID)
	return ok
}

// resolve returns a member's possible addresses, most likely first: the address that it registered,
// the address from gossip, and its last known address. The node that answers must still prove that
// it is that member.
func (n *Node) resolve(nodeID string) []string {
	if n.cfg.Resolve != nil {
		if addr, ok := n.cfg.Resolve(nodeID); ok {
			return []string{addr}
		}
		return nil
	}
	var out []string
	add := func(addr string) {
		if addr != "" && !slices.Contains(out, addr) {
			out = append(out, addr)
		}
	}
	if r, ok := n.machine.View().Node(nodeID); ok {
		add(r.Address)
	}
	add(n.gossipAddr(nodeID))
	add(n.knownPeers()[nodeID].address)
	return out
}

// followState keeps this node's peers and trusted CAs in sync with the applied state. It starts
// only after the node has caught up with a leader, so that an older state from a snapshot or the
// log cannot overwrite newer information.
func (n *Node) followState() {
	select {
	case <-n.caughtUp:
	case <-n.ctx.Done():
		return
	}
	var last adopted
	for n.ctx.Err() == nil {
		seen := n.applied.Load()
		if err := n.adopt(&last); err != nil {
			n.log.Error("cannot update the trusted members and CAs", "err", err)
			sleep.For(n.ctx, retryDelay)
			continue
		}
		sleep.For(n.ctx, statePollDelay)
		_ = n.applied.Wait(n.ctx, seen+1) // fails when the node stops
	}
}

// adopted records the members and CAs that this node currently uses.
type adopted struct {
	caIndex uint64 // ModIndex of the record; 0: none
	nodes   []*fsm.NodeRecord
}

func (n *Node) adopt(last *adopted) error {
	view := n.machine.View()
	if a := view.Authority(); a != nil && a.ModIndex != last.caIndex {
		if err := n.trustCAs(a); err != nil {
			return err
		}
		last.caIndex = a.ModIndex
	}
	nodes := view.Nodes()
	if !slices.Equal(nodes, last.nodes) { // the same pointer is the same record
		n.port.Review(n.mayKeepConn)
		if err := n.storePeers(nodes); err != nil {
			return err
		}
		last.nodes = nodes
	}
	n.storedPeersIndex.Raise(view.Index())
	return nil
}

// trustCAs makes this node trust exactly the CAs in the record. It also writes them to disk,
// because the next start needs them before it has any state.
func (n *Node) trustCAs(a *fsm.Authority) error {
	n.identityMu.Lock()
	defer n.identityMu.Unlock()
	bundle := trust.EncodeBundle(a.Trusted)
	creds, err := n.creds.Load().WithAuthorities(bundle)
	if err != nil {
		return fmt.Errorf("loading the CAs from log index %d: %w", a.ModIndex, err)
	}
	if err := n.dir.write(fileCA, bundle); err != nil {
		return err
	}
	n.creds.Store(creds)
	n.trustedCAIndex.Raise(a.ModIndex)
	return nil
}

// storePeers stores the members and their addresses for the next start.
func (n *Node) storePeers(nodes []*fsm.NodeRecord) error {
	peers := make(map[string]peer, len(nodes))
	for _, r := range nodes {
		peers[r.ID] = peer{r.SPKI, r.NextSPKI, r.Address}
	}
	if maps.Equal(peers, *n.storedPeers.Load()) {
		return nil
	}
	if err := n.dir.writePeers(peers); err != nil {
		return err
	}
	n.storedPeers.Store(&peers)
	return nil
}

// removeFirstStartFiles waits until the cluster's first command is applied, and then removes the
// files that allow this node to start without a log. If they remained, a node that lost its log
// could bootstrap the cluster again or vote twice.
func (n *Node) removeFirstStartFiles() {
	for index := uint64(1); !n.hasGenesis(); index = n.applied.Load() + 1 {
		if n.applied.Wait(n.ctx, index) != nil {
			return
		}
	}
	for _, name := range []string{fileGenesis, fileJoined, filePending} {
		if err := durable.Remove(n.dir.path(name)); err != nil {
			n.log.Error("cannot remove a file that only the first start needs", "file", name, "err", err)
		}
	}
}
