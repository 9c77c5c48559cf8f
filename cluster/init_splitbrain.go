package cluster

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"io/fs"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/kmsd/kmsd/cluster/trust"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/sys/sleep"
)

// Members that return after Recover continue the old cluster alongside the new one, which is a
// split brain. The recovered node keeps dialing their addresses, and a single handshake lets each
// side detect the other. Except after a take-over (fence.go), detection only produces warnings,
// because neither side knows which one the operator intends to keep.
const (
	// fileFormer lists the members of the cluster from before a recovery.
	fileFormer = "former.json"
	// probeEvery is the interval between rounds of dialing them.
	probeEvery = 5 * time.Second
	// sightingTTL is how long a node counts as running after a handshake. It is long enough to
	// cover one failed round.
	sightingTTL = 20 * time.Second
)

// formerCluster is the content of former.json.
type formerCluster struct {
	Members []formerMember `json:"members"`
	// CAs are the public key hashes of the CAs that the old cluster trusted.
	CAs []hexHash `json:"cas"`

	statement trust.Lineage // of a take-over in the state, which has no such file
}

type formerMember struct {
	NodeID  string    `json:"nodeId"`
	Name    string    `json:"name,omitempty"`
	Address string    `json:"address"`
	Keys    []hexHash `json:"keys"` // public key hashes
}

// A hexHash is a hash that JSON shows in hexadecimal.
type hexHash [32]byte

// MarshalText implements encoding.TextMarshaler.
func (h hexHash) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, h[:]), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (h *hexHash) UnmarshalText(text []byte) error {
	hash, ok := parseHash(string(text))
	if !ok {
		return errors.New("malformed key hash")
	}
	*h = hash
	return nil
}

// issued reports whether one of the old CAs has issued the certificate of a server.
func (f *formerCluster) issued(cs tls.ConnectionState, now func() time.Time) bool {
	return slices.ContainsFunc(f.CAs, func(pin hexHash) bool { return trust.IsPinned(cs, now, pin) })
}

// A SplitNode is a node on the other side of a recovery, as it was known before the recovery.
// Name and Address may be empty.
type SplitNode struct {
	ID, Name, Address string
	// Rival is set for a former member that was recovered too, into yet another cluster.
	Rival bool
}

// IsFormerFenced reports whether one of FormerMembers has last said that it is fenced.
func (n *Node) IsFormerFenced(id string) bool {
	fenced, _ := n.fence.former.Load(id)
	return fenced == true
}

// FormerMembers returns the members of the old cluster that are still running, sorted by ID. Only a
// node that Recover created has any, and the other members after a take-over.
func (n *Node) FormerMembers() []SplitNode {
	hasRejoined := func(m SplitNode) bool { return isMemberAddress(n.machine.View(), m.Address) }
	return slices.DeleteFunc(n.former.recent(n.clock.Boot()), hasRejoined)
}

func isMemberAddress(view *fsm.View, address string) bool {
	return slices.ContainsFunc(view.Nodes(), func(r *fsm.NodeRecord) bool { return r.Address == address })
}

// RecoveredMembers returns the members of this cluster from which Recover created a new cluster
// that is now running, sorted by ID.
func (n *Node) RecoveredMembers() []SplitNode { return n.recovered.recent(n.clock.Boot()) }

// sightings records when nodes were last seen. The zero value is ready to use, and safe for
// concurrent use.
type sightings struct {
	mu   sync.Mutex
	last map[string]sighting // guarded by mu; by node ID
}

type sighting struct {
	node SplitNode
	at   time.Duration // on the boot clock
}

// add records a sighting and reports whether the node did not already count as running.
func (s *sightings) add(node SplitNode, now time.Duration) (first bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.last == nil {
		s.last = map[string]sighting{}
	}
	maps.DeleteFunc(s.last, func(_ string, seen sighting) bool { return now-seen.at >= sightingTTL })
	_, running := s.last[node.ID]
	s.last[node.ID] = sighting{node, now}
	return !running
}

func (s *sightings) recent(now time.Duration) []SplitNode {
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []SplitNode
	for _, id := range slices.Sorted(maps.Keys(s.last)) {
		if seen := s.last[id]; now-seen.at < sightingTTL {
			out = append(out, seen.node)
		}
	}
	return out
}

// otherMembers lists the other members in the state and in peers.json.
func (n *Node) otherMembers() []formerMember {
	var out []formerMember
	for _, id := range n.peers.otherIDs() {
		p, rec := n.peers.remembered()[id], &fsm.NodeRecord{}
		if r, ok := n.machine.View().Node(id); ok {
			rec = r
		}
		keys := slices.DeleteFunc([]hexHash{p.spki, p.next, rec.SPKI, rec.NextSPKI}, func(k hexHash) bool { return k == hexHash{} })
		out = append(out, formerMember{NodeID: id, Name: rec.Name, Address: cmp.Or(rec.Address, p.address), Keys: slices.Compact(keys)})
	}
	return out
}

// readFormer returns no members if the file is missing or damaged.
func (n *Node) readFormer() formerCluster {
	var former formerCluster
	err := n.dir.readJSON(fileFormer, &former)
	if err == nil {
		return former
	}
	if !errors.Is(err, fs.ErrNotExist) {
		n.log.Error("this node cannot check whether former members are still running", "err", err)
	}
	return formerCluster{}
}

// watchFormer dials the former members until the node stops. It skips addresses that belong to
// current members.
func (n *Node) watchFormer() {
	stored, logged := n.readFormer(), map[string]bool{}
	for {
		var round sync.WaitGroup
		view := n.machine.View()
		for _, former := range append(takenOverClusters(view), stored) {
			for _, m := range former.Members {
				if m.Address == "" || isMemberAddress(view, m.Address) {
					continue
				}
				if !logged[m.NodeID] {
					logged[m.NodeID] = true
					n.log.Info("looking for a former member", "member", m.NodeID, "name", m.Name, "address", m.Address)
				}
				round.Go(func() { n.probeFormer(m.Address, &former) })
			}
		}
		round.Wait()
		if !sleep.For(n.ctx, probeEvery) {
			return
		}
	}
}

// probeFormer checks whether a former member is listening at addr, and presents this node's lineage
// and the take-over's statement to it.
func (n *Node) probeFormer(addr string, former *formerCluster) {
	ctx, cancel := context.WithTimeout(n.ctx, askTimeout)
	defer cancel()
	c, err := dialJoin(ctx, n.cfg.Host.network(), addr, n.certs.current().LineageClient(n.certs.storedLineage(), n.clock.Wall))
	if err != nil {
		return
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { _ = c.NetConn().Close() })()
	peer, err := trust.Peer(c.ConnectionState())
	if err != nil || peer.ClusterID != n.clusterID {
		return
	}
	// The reply matters only if the old cluster has replaced both this key and its CA, or if that member was recovered too.
	var lineage, statement trust.Lineage
	if reply, err := exchangeJoin(c, &joinRequest{NodeID: n.id, TakeOver: former.statement}); err == nil {
		lineage, statement = reply.Lineage, reply.TakeOver
	}
	at := slices.IndexFunc(former.Members, func(m formerMember) bool {
		_, err := lineage.Ancestor(peer, func(id string, spki [32]byte) bool { return id == m.NodeID && slices.Contains(m.Keys, spki) })
		return err == nil || m.NodeID == peer.NodeID && former.issued(c.ConnectionState(), n.clock.Wall)
	})
	if at < 0 {
		return
	}
	m := former.Members[at]
	n.fence.former.Store(m.NodeID, len(statement) > 0)
	first := n.former.add(SplitNode{ID: m.NodeID, Name: m.Name, Address: addr, Rival: peer.NodeID != m.NodeID}, n.clock.Boot())
	if first {
		n.log.Warn("a member of the cluster from before the recovery is running", "member", m.NodeID, "name", m.Name, "address", addr)
	}
}

// noteRecovered records a client whose key descends from the key of a member with a different ID.
// Only Recover creates such a lineage.
func (n *Node) noteRecovered(cs tls.ConnectionState) {
	client, err := trust.Peer(cs)
	if err != nil || client.ClusterID != n.clusterID {
		return
	}
	member, err := trust.PeerLineage(cs).Ancestor(client, n.peers.accept)
	if err != nil || member.NodeID == client.NodeID {
		return
	}
	n.obeyTakeOver(n.findTakeOver(trust.PeerLineage(cs)))
	node := SplitNode{ID: member.NodeID, Address: n.peers.remembered()[member.NodeID].address}
	if rec, ok := n.machine.View().Node(member.NodeID); ok {
		node.Name, node.Address = rec.Name, rec.Address
	}
	first := n.recovered.add(node, n.clock.Boot())
	if first {
		n.log.Warn("a member was recovered into a new cluster, which is running", "member", node.ID, "name", node.Name, "address", node.Address)
	}
}
