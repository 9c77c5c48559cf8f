package cluster_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cluster/peernet"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// A load creates keys through some nodes until it is stopped.
type load struct {
	c     *testCluster
	nodes []*cluster.Node
	ctx   context.Context
	stop  context.CancelFunc
	wg    sync.WaitGroup
	count atomic.Int64
	mu    sync.Mutex
	acked []string // guarded by mu
}

// burstWrites is how many writes follow each other without a pause in a burst.
const burstWrites = 10

func (c *testCluster) startLoad(nodes ...int) *load {
	l := &load{c: c}
	l.ctx, l.stop = context.WithCancel(context.Background())
	for _, i := range nodes {
		n := c.nodes[i]
		l.nodes = append(l.nodes, n)
		l.wg.Go(func() {
			for l.ctx.Err() == nil {
				pause(l.ctx, 0, 2*pollInterval)
				l.write(n)
			}
		})
	}
	return l
}

func (l *load) write(n *cluster.Node) {
	id := newKeyID()
	if _, err := n.Forward(l.ctx, []byte(id), nil); err != nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.acked = append(l.acked, id)
	l.count.Add(1)
}

// more waits until n further keys are acknowledged. It then starts a burst on each node, so that
// writes are in flight during the test's next step, which may take almost no virtual time.
func (l *load) more(n int64) {
	l.c.t.Helper()
	want := l.count.Load() + n
	until(l.c.t, "acknowledged writes", func() bool { return l.count.Load() >= want })
	for _, node := range l.nodes {
		l.wg.Go(func() {
			for range burstWrites {
				l.write(node)
			}
		})
	}
}

func (l *load) end() []string {
	l.stop()
	l.wg.Wait()
	return l.acked
}

// An orderStore records which commands were written in which term.
type orderStore struct {
	raft.LogStore
	mu    sync.Mutex
	first map[uint64]fsm.Type // guarded by mu; by term, the genesis left out
}

// skipLast ignores the log's last term, whose first command is already written.
func (s *orderStore) skipLast(t *testing.T) {
	last, err := s.LastIndex()
	if err != nil {
		t.Error(err)
	}
	var l raft.Log
	if last > 0 && s.GetLog(last, &l) == nil {
		s.first[l.Term] = fsm.TypeLeaderOpen
	}
}

func (s *orderStore) StoreLogs(logs []*raft.Log) error {
	s.mu.Lock()
	for _, l := range logs {
		if l.Type != raft.LogCommand {
			continue
		}
		kind := kindOf(l)
		if _, seen := s.first[l.Term]; !seen && kind != fsm.TypeGenesis {
			s.first[l.Term] = kind
		}
	}
	s.mu.Unlock()
	return s.LogStore.StoreLogs(logs)
}

func TestLeaderStopsUnderLoad(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var mu sync.Mutex
		var stores []*orderStore
		c := newCluster(t, 3, func(_ int, cfg *cluster.Config) {
			cfg.Host.WrapLogStore = func(l raft.LogStore) raft.LogStore {
				s := &orderStore{LogStore: l, first: map[uint64]fsm.Type{}}
				s.skipLast(t)
				mu.Lock()
				stores = append(stores, s)
				mu.Unlock()
				return s
			}
		})
		c.ready()
		for range 2 {
			lead, others := c.split()
			l := c.startLoad(others...)
			l.more(20)
			c.stop(lead)
			c.leader()
			l.more(20)
			acked := l.end()
			c.wantKeys(acked)
			c.start(lead)
			c.serving()
			c.wantKeys(acked)
			c.wantEqual()
		}
		for _, s := range stores {
			s.mu.Lock()
			for term, kind := range s.first {
				if kind != fsm.TypeLeaderOpen {
					t.Errorf("term %d begins with command %d, want LeaderOpen", term, kind)
				}
			}
			s.mu.Unlock()
		}
	})
}

func TestIsolatedLeader(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		c.ready()
		lead, others := c.split()
		old := c.nodes[lead]
		before := c.forward(lead)
		c.isolate(lead, true)

		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		if _, err := old.Forward(ctx, []byte(newKeyID()), nil); !errors.Is(err, awstypes.ErrOutcomeUnknown) && !errors.Is(err, awstypes.ErrUnavailable) {
			t.Errorf("a write on the isolated leader: %v", err)
		}
		until(t, "the isolated leader to stop serving", func() bool { return old.Ready() != nil })
		if _, err := old.View(t.Context()); !errors.Is(err, awstypes.ErrUnavailable) {
			t.Errorf("View on the isolated leader: %v, want ErrUnavailable", err)
		}
		after := c.forward(others[0])
		c.isolate(lead, false)
		c.serving()
		c.wantKeys([]string{before, after})
		c.wantEqual()
	})
}

func TestIsolatedFollowerStopsServing(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		c.ready()
		lead, others := c.split()
		f := others[0]
		n := c.nodes[f]
		until(t, "a lease", func() bool { return n.Status().Lease > time.Second })
		start := n.Now()
		c.isolate(f, true)
		if _, err := n.View(t.Context()); err != nil {
			t.Errorf("View while the lease is still valid: %v", err)
		}
		until(t, "the isolated node to stop serving", func() bool { return n.Ready() != nil })
		if _, err := n.View(t.Context()); !errors.Is(err, awstypes.ErrUnavailable) {
			t.Errorf("View on the isolated node: %v, want ErrUnavailable", err)
		}
		if took := n.Now() - start; took > 5*time.Second {
			t.Errorf("the isolated node was refusing only after %v, want about 3 s", took)
		}
		id := c.forward(lead)
		ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
		defer cancel()
		if _, err := n.Forward(ctx, []byte(newKeyID()), nil); !errors.Is(err, awstypes.ErrUnavailable) {
			t.Errorf("Forward from the isolated node: %v, want ErrUnavailable: nothing was delivered", err)
		}
		c.isolate(f, false)
		c.serving()
		c.wantKeys([]string{id})
	})
}

// A follower that receives no lease heartbeats loses its lease. One write waits for that, and the
// follower continues to serve with ReadIndex.
func TestSilentFollower(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var silent atomic.Int64 // node + 1
		speak := make(chan struct{})
		c := newCluster(t, 3, all(stableLeader, func(i int, cfg *cluster.Config) {
			cfg.SetHeartbeatHook(func(context.Context) {
				if silent.Load() == int64(i)+1 {
					<-speak
				}
			})
		}))
		release := sync.OnceFunc(func() { close(speak) })
		defer release()
		c.ready()
		lead, others := c.split()
		f := others[0]
		silent.Store(int64(f) + 1)
		id := c.forward(lead)
		if !c.has(f, id) {
			t.Error("the silent node serves without the key")
		}
		if why := c.nodes[f].Status().NoLease; why == nil {
			t.Error("the silent node has a lease after a write that it did not confirm")
		}
		// Once it has no lease, writes no longer wait for it, which would take two seconds.
		until(t, "writes that wait for nobody", func() bool {
			start := c.nodes[lead].Now()
			for range 10 {
				c.forward(lead)
			}
			return c.nodes[lead].Now()-start < 8*time.Second
		})
		silent.Store(0)
		release()
		until(t, "the node to have a lease again", func() bool { return c.nodes[f].Status().NoLease == nil })
		if !c.has(f, id) {
			t.Error("the node serves again without the key")
		}
	})
}

func TestRestartOfAllFromDisk(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		c.ready()
		l := c.startLoad(0, 1, 2)
		l.more(30)
		acked := l.end()
		starts := c.nodes[1].Status().Starts
		c.stopAll()
		for i := range c.dirs {
			c.start(i)
		}
		c.serving()
		c.wantKeys(acked)
		c.wantEqual()
		if got := c.nodes[1].Status().Starts; got != starts+1 {
			t.Errorf("starts = %d, want %d", got, starts+1)
		}
		c.forward(0)
	})
}

func TestSnapshotAndTruncatedLog(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 3, func(_ int, cfg *cluster.Config) {
			cfg.SetTune(func(r *raft.Config) { r.TrailingLogs, r.SnapshotThreshold = 2, 1<<40 })
		})
		c.ready()
		_, others := c.split()
		down := others[0]
		c.stop(down)
		l := c.startLoad(c.leader())
		l.more(40)
		for i, n := range c.nodes {
			if n != nil {
				if err := n.Raft().Snapshot().Error(); err != nil { // while writes continue
					t.Fatalf("snapshot on node %d: %v", i, err)
				}
			}
		}
		l.more(5)
		acked := l.end()
		c.start(down) // gets a snapshot: the entries that it lacks are gone
		c.serving()
		c.wantKeys(acked)
		c.wantEqual()
		c.stopAll()
		for i := range c.dirs {
			c.start(i) // from snapshots
		}
		c.serving()
		c.wantKeys(acked)
		c.wantEqual()
	})
}

// An inmemNetwork carries Raft's messages between the nodes of one cluster.
type inmemNetwork struct {
	mu         sync.Mutex
	transports map[string]*raft.InmemTransport // guarded by mu; by node
}

// transport returns a node's end, connected to all others.
func (n *inmemNetwork) transport(id string) peernet.RaftTransport {
	_, tr := raft.NewInmemTransport(raft.ServerAddress(id))
	n.mu.Lock()
	if n.transports == nil {
		n.transports = map[string]*raft.InmemTransport{}
	}
	n.transports[id] = tr
	n.mu.Unlock()
	n.connect()
	return tr
}

// connect connects all nodes with each other.
func (n *inmemNetwork) connect() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for id, tr := range n.transports {
		for other, o := range n.transports {
			if other != id {
				tr.Connect(raft.ServerAddress(other), o)
			}
		}
	}
}

// cut disconnects one node.
func (n *inmemNetwork) cut(id string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for other, tr := range n.transports {
		if other != id {
			tr.Disconnect(raft.ServerAddress(id))
		}
	}
	n.transports[id].DisconnectAll()
}

// The leader and the promoted member commit the promotion alone, and then the leader fails. Only the
// promoted member can win, and it needs the vote of a node that still lists it as a non-voter.
func TestElectionAfterAMissedPromotion(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var net inmemNetwork
		c := newCluster(t, 3, func(_ int, cfg *cluster.Config) {
			cfg.Host.RaftTransport = net.transport
			cfg.SetPromoteAfter(time.Hour)
		})
		c.ready()
		lead, others := c.split()
		leader, stale, promoted := c.nodes[lead], c.nodes[others[0]].ID(), c.nodes[others[1]].ID()
		if err := leader.Raft().DemoteVoter(raft.ServerID(promoted), 0, 0).Error(); err != nil {
			t.Fatal(err)
		}
		c.wantWriteVisible(lead)
		net.transports[leader.ID()].Disconnect(raft.ServerAddress(stale))
		if err := leader.Raft().AddVoter(raft.ServerID(promoted), raft.ServerAddress(promoted), 0, 0).Error(); err != nil {
			t.Fatal(err)
		}
		leader.Kill()
		c.stop(lead)
		if got := c.leader(); got != others[1] {
			t.Errorf("node %d leads, want node %d", got, others[1])
		}
		c.wantWriteVisible(others[0])
	})
}

// A node that Raft cannot reach does not learn of a new term. The new leader's lease heartbeats do
// reach it, and must not make it serve its stale state.
func TestHeartbeatsOfATermThatRaftDoesNotKnow(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var net inmemNetwork
		c := newCluster(t, 3, func(_ int, cfg *cluster.Config) { cfg.Host.RaftTransport = net.transport })
		c.ready()
		lead := c.leader()
		for net.cut(c.founded.NodeIDs[lead]); !c.nodes[lead].Status().Leads; net.cut(c.founded.NodeIDs[lead]) {
			net.connect() // another one was elected meanwhile
			lead = c.leader()
		}
		until(t, "the leader that Raft cannot reach to stop serving", func() bool { return c.nodes[lead].Ready() != nil })
		after := c.forward((lead + 1) % 3)
		for range 3 {
			if v, err := c.nodes[lead].View(t.Context()); !errors.Is(err, awstypes.ErrUnavailable) {
				_, ok := v.Key(region, after)
				t.Errorf("View: %v, want ErrUnavailable (it has the key: %v)", err, ok)
			}
		}
	})
}

// A node that has no lease and gets no reply from the leader, but has contact with a majority,
// makes calls wait: there will be a leader soon, and the load balancer has no better node to use.
func TestCallsWaitWithAMajority(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var silent atomic.Bool
		speak := make(chan struct{})
		c := newCluster(t, 3, func(i int, cfg *cluster.Config) {
			cfg.SetHeartbeatHook(func(context.Context) {
				if silent.Load() {
					<-speak
				}
			})
		})
		release := sync.OnceFunc(func() { close(speak) })
		defer release()
		c.ready()
		n := c.nodes[c.followers()[0]]
		silent.Store(true)
		until(t, "the node to have no lease", func() bool { return n.Status().NoLease != nil })
		start := n.Now()
		called := make(chan error, 1)
		go func() { _, err := n.View(t.Context()); called <- err }()
		until(t, "longer than a node waits that hears nobody", func() bool { return n.Now()-start > 1500*time.Millisecond })
		if err := n.Ready(); err != nil {
			t.Errorf("a node whose calls wait is not ready: %v", err)
		}
		select {
		case err := <-called:
			t.Fatalf("the call did not wait: %v", err)
		default:
		}
		silent.Store(false)
		release()
		if err := <-called; err != nil {
			t.Errorf("when somebody answered: %v", err)
		}
	})
}
