package cluster

import (
	"fmt"
	"time"

	"github.com/kmsd/kmsd/cluster/gossip"
	kmscrypto "github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/sys/sleep"
)

// gossipLeaveTimeout bounds the broadcast that this node is shutting down.
const gossipLeaveTimeout = 200 * time.Millisecond

// runGossip participates in gossip until the node stops. It starts with the keys from the previous
// run, because gossip may be needed to find the leader, and the current keys arrive only with the
// leader's state. Gossip decides nothing; it only provides hints about members' addresses.
func (n *Node) runGossip() {
	if !n.clones.awaitAdmission() {
		return
	}
	seen, err := n.resumeGossip()
	if err != nil {
		n.log.Error("cannot start gossip with the keys from the previous run", "err", err)
	}
	for n.gossip.Load() == nil && newDiscoveryWatch(n).staysLeaderless(n.ctx) {
		n.log.Info("starting gossip with a temporary key to find a leader") // streams need no shared key
		if err := n.setGossipKeys([][]byte{kmscrypto.Random(gossipKeySize)}); err != nil {
			n.log.Error("cannot start gossip", "err", err)
		}
	}
	for n.ctx.Err() == nil {
		applied := n.applied.Load()
		if rec := n.machine.View().GossipKeys(); rec != nil && rec.ModIndex > seen {
			if err := n.useGossipKeys(rec); err != nil {
				n.log.Error("cannot start or update gossip", "err", err)
				sleep.For(n.ctx, retryDelay)
				continue
			}
			seen = rec.ModIndex
		}
		sleep.For(n.ctx, statePollDelay)
		_ = n.applied.Wait(n.ctx, applied+1) // fails when the node stops
	}
	n.stopGossip()
}

func (n *Node) stopGossip() {
	g := n.gossip.Swap(nil)
	if g == nil {
		return
	}
	if err := g.Leave(gossipLeaveTimeout); err != nil {
		n.log.Debug("cannot leave the gossip pool", "err", err)
	}
	if err := g.Close(); err != nil {
		n.log.Warn("cannot shut down gossip", "err", err)
	}
}

// storedGossipKeys is the content of the file gossip.keys. It is sealed under the root key, because
// the keyring is not available until there is a state.
type storedGossipKeys struct {
	// ModIndex is the ModIndex of the state record that holds these keys.
	ModIndex uint64   `cbor:"1,keyasint"`
	Keys     [][]byte `cbor:"2,keyasint"` // the primary one first
}

func (k *storedGossipKeys) wipe() {
	for _, key := range k.Keys {
		kmscrypto.Wipe(key)
	}
}

// resumeGossip starts gossip with the keys from the previous run. It returns the index of their
// record, or 0 if there are none. If the keys have since been rotated, the other members drop this
// node's packets, but still exchange addresses with it over streams, which need no gossip key.
func (n *Node) resumeGossip() (uint64, error) {
	kept, err := n.dir.readGossipKeys(n.id, n.roots.keys())
	if err != nil || kept == nil {
		return 0, err
	}
	defer kept.wipe()
	if err := n.setGossipKeys(kept.Keys); err != nil {
		return 0, err
	}
	return kept.ModIndex, nil
}

// useGossipKeys switches to the keys in the state and stores them for the next start.
func (n *Node) useGossipKeys(rec *fsm.GossipKeys) error {
	kept := storedGossipKeys{ModIndex: rec.ModIndex}
	defer kept.wipe()
	for i := range rec.Keys {
		sealed := rec.Keys[(rec.Primary+i)%len(rec.Keys)]
		key, err := n.keyring.Open(purposeGossip, n.clusterID, sealed)
		if err != nil {
			return fmt.Errorf("decrypting a gossip key: %w", err)
		}
		kept.Keys = append(kept.Keys, key)
	}
	if err := n.setGossipKeys(kept.Keys); err != nil {
		return err
	}
	n.roots.lockFiles() // so that the root key does not change meanwhile
	defer n.roots.unlockFiles()
	return n.dir.writeGossipKeys(n.id, n.roots.keys().current, &kept)
}

// setGossipKeys starts gossip with these keys, or replaces the keys if it is already running.
func (n *Node) setGossipKeys(keys [][]byte) error {
	if g := n.gossip.Load(); g != nil {
		return g.SetKeys(keys)
	}
	g, err := gossip.Start(gossip.Config{
		NodeID: n.id, ClusterID: n.clusterID, Bind: n.Addr().String(), Advertise: n.cfg.Advertise, Keys: keys,
		Dial: n.port.DialAnybody, Accept: n.port.Gossip(), Known: n.peers.mayBeMember, Peers: n.gossipSeeds,
		Meta:   func() gossip.Meta { return gossip.Meta{APIAddress: n.cfg.APIAddress, Version: n.versions().newest} },
		Logger: n.log, Registerer: n.cfg.Registerer, Listen: n.cfg.Host.ListenPackets, Unanswered: newDiscoveryWatch(n).logUnanswered,
	})
	if err == nil {
		n.gossip.Store(g)
	}
	return err
}

// gossipSeeds returns the other members' addresses, both from the state and as remembered, because the
// state may be an old snapshot. While the node has no lease, it adds the addresses in Config.Peers.
func (n *Node) gossipSeeds() []string {
	var out []string
	for _, id := range n.peers.otherIDs() {
		if r, ok := n.machine.View().Node(id); ok && r.Address != "" {
			out = append(out, r.Address)
		}
		if p := n.peers.remembered()[id]; p.address != "" {
			out = append(out, p.address)
		}
	}
	if n.mayServe() != nil {
		out = append(out, n.cfg.Peers...)
	}
	return out
}

// gossipAddr returns a member's address according to gossip, or "".
func (n *Node) gossipAddr(nodeID string) string {
	if g := n.gossip.Load(); g != nil {
		if addr, ok := g.Addr(nodeID); ok {
			return addr
		}
	}
	return ""
}
