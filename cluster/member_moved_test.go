package cluster_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cluster/trust"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testport"
)

// A movableCluster is a cluster whose nodes listen on the addresses in addrs and discover each other
// without a resolver.
type movableCluster struct {
	*testCluster
	addrs [3]string
	hints [3][]string // each node's Config.Peers
}

func newMovableCluster(t *testing.T, adapt func(i int, cfg *cluster.Config)) *movableCluster {
	t.Helper()
	m := new(movableCluster)
	for i := range m.addrs {
		m.addrs[i] = testport.Addr(t)
	}
	m.testCluster = newLoopbackCluster(t, 3, func(i int, cfg *cluster.Config) {
		shortIntervals(i, cfg)
		m.configure(i, cfg)
		if adapt != nil {
			adapt(i, cfg)
		}
	})
	m.ready()
	return m
}

func (m *movableCluster) configure(i int, cfg *cluster.Config) {
	cfg.Resolve, cfg.ListenAddr, cfg.Advertise, cfg.Gossip = nil, m.addrs[i], m.addrs[i], true
	cfg.Peers = m.hints[i]
}

// leaveUnreplicated stops all nodes, leaves entries in one node's log that the others lack, and returns that
// node. There are no snapshots, so no node has a state at its next start.
func (m *movableCluster) leaveUnreplicated() int {
	m.t.Helper()
	for {
		m.ready()
		lead := m.leader()
		n := m.nodes[lead]
		l := m.startLoad(lead)
		l.more(5)
		var both sync.WaitGroup
		var others []*raft.Raft
		for i, other := range m.nodes {
			if i != lead {
				others = append(others, other.Raft())
				both.Go(func() { m.stop(i) })
			}
		}
		both.Wait()
		l.end()
		if n.Raft().LastIndex() > max(others[0].LastIndex(), others[1].LastIndex()) {
			m.stop(lead)
			return lead
		}
		for i := range m.nodes { // it was not quick enough
			if i != lead {
				m.start(i)
			}
		}
	}
}

// Only one node can win the election, and it is the one that the others can reach
// and that cannot reach them.
func TestMovedMembersAreFoundByTheirNextLeader(t *testing.T) {
	sweep.Long(t)
	inRealTime(t)
	m := newMovableCluster(t, nil)
	longest := m.leaveUnreplicated()
	for i := range m.addrs {
		if i != longest {
			m.addrs[i] = testport.Addr(t)
		}
	}
	m.startAll()
	m.ready()
	m.forward(longest)
	m.wantEqual()
}

// All nodes have moved. The operator configures one node's address on the others, or some node's
// address on each.
func TestAllMembersMove(t *testing.T) {
	sweep.Long(t)
	inRealTime(t)
	for name, hints := range map[string][3][]int{
		"one is named":        {{}, {0}, {0}},
		"a chain":             {{1}, {2}, {}},
		"one names the rest":  {{}, {}, {0, 1}},
		"all of them are all": {{0, 1, 2}, {0, 1, 2}, {0, 1, 2}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := newMovableCluster(t, nil)
			id := m.forward(0)
			m.leaveUnreplicated()
			for i := range m.addrs {
				m.addrs[i] = testport.Addr(t)
			}
			for i, named := range hints {
				m.hints[i] = []string{testport.Addr(t)} // nothing listens there
				for _, j := range named {
					m.hints[i] = append(m.hints[i], m.addrs[j])
				}
			}
			m.startAll()
			m.ready()
			m.wantKeys([]string{id})
			m.awaitRegistered()
			m.hints = [3][]string{} // they are needed once
			m.stopAll()
			m.startAll()
			m.ready()
			m.wantEqual()
		})
	}
}

// While a member was down, all others moved and renewed their keys, so it recognizes none of them
// and has no valid address. It moves as well.
func TestMemberReturnsToMovedAndRenewedMembers(t *testing.T) {
	sweep.Long(t)
	inRealTime(t)
	var clock steppedClock
	m := newMovableCluster(t, func(_ int, cfg *cluster.Config) {
		cfg.Clock = &clock
		cfg.SetRenewEvery(20 * time.Millisecond)
	})
	lead := m.leader()
	down := (lead + 1) % 3
	old := map[string][32]byte{}
	for _, r := range m.nodes[lead].Machine().View().Nodes() {
		old[r.ID] = r.SPKI
	}
	m.stop(down)
	id := m.forward(lead)
	clock.ahead.Store(int64(trust.NodeLife * 85 / 100))
	until(t, "the others have renewed their keys", func() bool {
		for _, r := range m.nodes[m.leader()].Machine().View().Nodes() {
			if r.ID != m.founded.NodeIDs[down] && (r.SPKI == old[r.ID] || r.NextSPKI != [32]byte{}) {
				return false
			}
		}
		return true
	})
	for i := range m.nodes { // one after the other, as an operator would
		if i == down {
			continue
		}
		m.stop(i)
		m.addrs[i] = testport.Addr(t)
		m.start(i)
		m.ready()
		until(t, "the others know the new address", func() bool {
			for _, n := range m.nodes {
				if n == nil {
					continue
				}
				if r, ok := n.Machine().View().Node(m.founded.NodeIDs[i]); !ok || r.Address != m.addrs[i] {
					return false
				}
			}
			return true
		})
	}
	m.addrs[down] = testport.Addr(t)
	m.hints[down] = []string{testport.Addr(t), m.addrs[lead]}
	m.start(down)
	m.ready()
	m.wantKeys([]string{id})
	m.wantEqual()
}

// The gossip keys that a node stores follow the state. If the file is missing or damaged, the node
// gets them from the leader as it did at its first start.
func TestStoredGossipKeys(t *testing.T) {
	sweep.Long(t)
	inRealTime(t)
	m := newMovableCluster(t, nil)
	kept := func() {
		t.Helper()
		for i, n := range m.nodes {
			if n == nil {
				continue
			}
			until(t, fmt.Sprintf("node %d stores the gossip keys", i), func() bool {
				count, index, err := n.StoredGossipKeys()
				if err != nil {
					t.Fatal(err)
				}
				rec := n.Machine().View().GossipKeys()
				return rec != nil && index == rec.ModIndex && count == len(rec.Keys)
			})
		}
	}
	kept()
	old := m.nodes[m.leader()].Credentials().Issuer()
	var lead, gone int
	until(t, "a follower is removed", func() bool { // on a busy machine, it may have become the leader
		lead = m.leader()
		gone = (lead + 1) % 3
		return m.nodes[lead].RemovePeer(t.Context(), m.founded.NodeIDs[gone], false) == nil
	})
	m.wantStopped(gone, cluster.ErrRemoved, false)
	m.rotated(old)
	kept()
	m.stopAll()
	other := 3 - lead - gone
	m.damage(lead, "gossip.keys", flipping(rand.New(rand.NewPCG(sweep.Seed(t), 0))))
	if err := os.Remove(filepath.Join(m.dirs[other], "gossip.keys")); err != nil {
		t.Fatal(err)
	}
	m.start(lead)
	m.start(other)
	m.ready()
	until(t, "gossip", func() bool {
		return m.nodes[lead].GossipAddr(m.founded.NodeIDs[other]) == m.addrs[other] && m.nodes[other].GossipAddr(m.founded.NodeIDs[lead]) == m.addrs[lead]
	})
	for _, i := range []int{lead, other} {
		n := m.nodes[i]
		until(t, "the keys are stored again", func() bool {
			count, _, err := n.StoredGossipKeys()
			return err == nil && count == 1
		})
	}
}
