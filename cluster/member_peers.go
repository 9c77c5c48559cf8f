package cluster

import (
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/kmsd/kmsd/cluster/trust"
	"github.com/kmsd/kmsd/fsm"
)

const (
	// statePollDelay is the delay between checks of the state. Changes in between are handled
	// together.
	statePollDelay = 10 * time.Millisecond
	// retryDelay is the delay between attempts of work that is retried until it succeeds.
	retryDelay = 500 * time.Millisecond
)

// A peerTable knows which nodes are members, which keys they have and where they are. It has three
// sources: the applied state, peers.json, and the last refresh (pki_refresh.go). It is safe for
// concurrent use and needs no lock, because each list is replaced as a whole.
type peerTable struct {
	localNode
	// isCaughtUp reports whether this process has received the state of a leader.
	isCaughtUp func() bool
	// fixedAddr, unless it is nil, replaces all other sources of addresses.
	fixedAddr func(nodeID string) (string, bool)
	// gossipAddr returns a member's address according to gossip, or "".
	gossipAddr func(nodeID string) string
	// reviewConns closes the open connections for which keep returns false.
	reviewConns func(keep func(peer trust.Identity, remembered bool) bool)

	stored      atomic.Pointer[map[string]peer] // the content of peers.json, by node ID
	storedIndex watermark                       // index of the state whose members are in peers.json
	learned     atomic.Pointer[learnedPeers]    // nil unless a refresh succeeded since the last heartbeat
}

// learnedPeers is the member list that refresh obtained. It is immutable, is never written to disk,
// and is dropped when the node has caught up with a leader.
type learnedPeers struct {
	peers map[string]peer
	index uint64 // of the state that the sender listed them from; 0 if no list was adopted
}

// load reads peers.json at startup.
func (t *peerTable) load() error {
	peers, err := t.dir.peers()
	if err != nil {
		return withRemedy(err, filePeers)
	}
	t.stored.Store(&peers)
	return nil
}

// onDisk returns the members in peers.json, by node ID. The caller must not change the map.
func (t *peerTable) onDisk() map[string]peer { return *t.stored.Load() }

// isMember reports whether the key belongs to the node in the applied state.
func (t *peerTable) isMember(nodeID string, spki [32]byte) bool {
	r, ok := t.machine.View().Node(nodeID)
	if !ok {
		return false
	}
	isRenewing := r.NextSPKI != [32]byte{}
	return spki == r.SPKI || (isRenewing && spki == r.NextSPKI)
}

// isRemoved reports whether the applied state records the removal of a node. Removals are final, so
// the age of the state does not matter.
func (t *peerTable) isRemoved(nodeID string) bool {
	_, removed := t.machine.View().Removed(nodeID)
	return removed
}

// accept decides during a TLS handshake whether the peer is a member. Once this node has caught up,
// it uses the state. Until then it uses peers.json, because the state may be stale: a snapshot can
// contain a member that has since been removed. While the node has no contact with a leader, the
// keys from a refresh are accepted in addition to the state, or instead of peers.json.
func (t *peerTable) accept(nodeID string, spki [32]byte) bool {
	caughtUp := t.isCaughtUp()
	learned := t.learned.Load()
	var peers map[string]peer
	switch {
	case caughtUp && t.isMember(nodeID, spki):
		return true
	case learned != nil:
		peers = learned.peers
	case !caughtUp:
		peers = t.onDisk()
	}
	p, ok := peers[nodeID]
	return ok && p.owns(spki) && !t.isRemoved(nodeID)
}

// isCurrentMember reports whether this node has caught up with a leader and the key belongs to the
// given node in the state.
func (t *peerTable) isCurrentMember(nodeID string, spki [32]byte) bool {
	return t.isCaughtUp() && t.isMember(nodeID, spki)
}

// mayKeepConn reports whether the peer of an open connection is still a member. A member that has
// renewed its key keeps the connections made with its old key, unless they were accepted only on
// the basis of peers.json or a refresh.
func (t *peerTable) mayKeepConn(peer trust.Identity, remembered bool) bool {
	if remembered {
		return t.accept(peer.NodeID, peer.SPKI)
	}
	_, ok := t.machine.View().Node(peer.NodeID)
	return ok
}

// closeRejectedConns closes the connections of nodes that are no longer accepted.
func (t *peerTable) closeRejectedConns() { t.reviewConns(t.mayKeepConn) }

// resolve returns a member's possible addresses, most likely first: the address that it registered,
// the address from gossip, and its last known address. The node that answers must still prove that
// it is that member.
func (t *peerTable) resolve(nodeID string) []string {
	if t.fixedAddr != nil {
		if addr, ok := t.fixedAddr(nodeID); ok {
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
	if r, ok := t.machine.View().Node(nodeID); ok {
		add(r.Address)
	}
	add(t.gossipAddr(nodeID))
	add(t.remembered()[nodeID].address)
	return out
}

// store stores the members and their addresses for the next start.
func (t *peerTable) store(nodes []*fsm.NodeRecord) error {
	peers := make(map[string]peer, len(nodes))
	for _, r := range nodes {
		peers[r.ID] = peer{r.SPKI, r.NextSPKI, r.Address}
	}
	if maps.Equal(peers, t.onDisk()) {
		return nil
	}
	if err := t.dir.writePeers(peers); err != nil {
		return err
	}
	t.stored.Store(&peers)
	return nil
}

// remembered returns the members that this node knows independently of its state: those from a
// refresh, or else those in peers.json.
func (t *peerTable) remembered() map[string]peer {
	if l := t.learned.Load(); l != nil {
		return l.peers
	}
	return t.onDisk()
}

// learn adopts the sender's key, and its list of members unless this node may have a newer one.
// lastIndex is the highest index in this node's state or log.
func (t *peerTable) learn(sender trust.Identity, reply *joinReply, lastIndex uint64) {
	next := &learnedPeers{peers: maps.Clone(t.remembered())}
	if old := t.learned.Load(); old != nil {
		next.index = old.index
	}
	// Without a log, this node cannot tell how old its own list is: the list dates from its join or
	// from before it lost its state. A stale list might bring back a member that has since been
	// removed.
	own := max(next.index, lastIndex)
	isNewer := own > 0 && reply.Index > own
	if !reply.Stale || isNewer {
		clear(next.peers)
		for _, p := range reply.Peers {
			next.peers[p.ID] = peer{p.SPKI, p.Next, p.Address}
		}
		next.index = reply.Index
	}
	if p := next.peers[sender.NodeID]; !p.owns(sender.SPKI) {
		next.peers[sender.NodeID] = peer{spki: sender.SPKI, address: p.address}
	}
	t.learned.Store(next)
}

// dropLearned discards the result of a refresh, so that only the state decides again.
func (t *peerTable) dropLearned() {
	dropped := t.learned.Swap(nil)
	if dropped != nil {
		t.closeRejectedConns()
	}
}

// isKnown reports whether a node is a member in the applied state. Forwarded calls are accepted
// only from such members, whereas the handshake may also accept a node that is only remembered.
func (t *peerTable) isKnown(nodeID string) bool {
	_, ok := t.machine.View().Node(nodeID)
	return ok
}

// mayBeMember reports whether a node is a member in the applied state. Until this node has caught
// up, the remembered members also count.
func (t *peerTable) mayBeMember(nodeID string) bool {
	if t.isKnown(nodeID) {
		return true
	}
	_, ok := t.remembered()[nodeID]
	return ok && !t.isCaughtUp()
}

// otherIDs returns the sorted IDs of the other members that are in the state or remembered.
func (t *peerTable) otherIDs() []string {
	known := map[string]bool{}
	for _, r := range t.machine.View().Nodes() {
		known[r.ID] = true
	}
	for id := range t.remembered() {
		known[id] = true
	}
	delete(known, t.id)
	return slices.Sorted(maps.Keys(known))
}

// pickMember returns another member. Successive attempts cycle through all of them.
func (t *peerTable) pickMember(attempt int) string {
	others := t.otherIDs()
	if len(others) == 0 {
		return ""
	}
	return others[attempt%len(others)]
}

// nameOf returns a member's name in the applied state, or "" if it has none.
func (t *peerTable) nameOf(id string) string {
	if rec, ok := t.machine.View().Node(id); ok {
		return rec.Name
	}
	return ""
}

// joinPeers lists the members for a node that has no current state.
func (t *peerTable) joinPeers(view *fsm.View) []joinPeer {
	var out []joinPeer
	for _, r := range view.Nodes() {
		addr := r.Address
		if addrs := t.resolve(r.ID); addr == "" && len(addrs) > 0 {
			addr = addrs[0]
		}
		out = append(out, joinPeer{ID: r.ID, SPKI: r.SPKI, Next: r.NextSPKI, Address: addr})
	}
	return out
}
