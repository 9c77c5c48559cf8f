package cluster_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cluster/peernet"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// An unsyncedStore reports an fsync failure but keeps serving the written data, as the page cache
// does.
type unsyncedStore struct {
	raft.LogStore
	fails *atomic.Bool
}

func (s unsyncedStore) StoreLogs(logs []*raft.Log) error {
	err := s.LogStore.StoreLogs(logs)
	if err == nil && s.fails.Load() {
		err = syscall.EIO
	}
	return err
}

// unsynced gives each node such a store.
func unsynced(fails []atomic.Bool) func(int, *cluster.Config) {
	return func(i int, cfg *cluster.Config) {
		cfg.Host.WrapLogStore = func(l raft.LogStore) raft.LogStore { return unsyncedStore{l, &fails[i]} }
	}
}

// failSync makes an fsync of a node's log fail, and stops the node.
func (c *testCluster) failSync(i int, fails []atomic.Bool) {
	c.t.Helper()
	fails[i].Store(true)
	n := c.nodes[i]
	until(c.t, "the log is written to", func() bool {
		code, _ := n.FatalError()
		if code == 0 && n.Status().Leads {
			_, _, _ = n.Propose(c.t.Context(), createKey(newKeyID()))
		} else if code == 0 {
			_, _ = n.Forward(c.t.Context(), []byte(newKeyID()), nil)
		}
		return code != 0
	})
	wantFatal(c.t, n, cluster.ExitRestart)
	c.stop(i)
	fails[i].Store(false)
}

// votes reports whether the leader considers a node a voter.
func (c *testCluster) votes(lead, i int) bool {
	c.t.Helper()
	members, err := c.nodes[lead].Members(c.t.Context())
	if err != nil {
		return false
	}
	for _, m := range members {
		if m.ID == c.founded.NodeIDs[i] {
			return m.Role == cluster.RoleVoter || m.Role == cluster.RoleLeader
		}
	}
	return false
}

func (c *testCluster) wantNoMarker(i int) {
	c.t.Helper()
	for _, name := range []string{"forgotten.json", "raft.forgotten"} {
		if _, err := os.Stat(filepath.Join(c.dirs[i], name)); !errors.Is(err, fs.ErrNotExist) {
			c.t.Errorf("%s is still there: %v", name, err)
		}
	}
}

// A stingyTransport delivers no entries after an index.
type stingyTransport struct {
	peernet.RaftTransport
	last *atomic.Uint64 // 0 for no limit
	to   *atomic.Value  // the ID of the member that the limit applies to
}

func (s stingyTransport) AppendEntries(id raft.ServerID, to raft.ServerAddress, r *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if last := s.last.Load(); last > 0 && s.to.Load() == string(id) && len(r.Entries) > 0 && r.Entries[0].Index == last+1 {
		return errors.New("lost")
	}
	return s.RaftTransport.AppendEntries(id, to, r, resp)
}

// stingy gives each node such a transport, and makes it send one entry at a time.
func stingy(net *inmemNetwork, last *atomic.Uint64, to *atomic.Value) func(int, *cluster.Config) {
	return func(_ int, cfg *cluster.Config) {
		cfg.SetTune(func(r *raft.Config) { r.MaxAppendEntries = 1 })
		cfg.Host.RaftTransport = func(id string) peernet.RaftTransport { return stingyTransport{net.transport(id), last, to} }
	}
}

// addTwoVoters grows a cluster of one node.
func (c *testCluster) addTwoVoters() {
	c.t.Helper()
	c.join(0)
	c.join(0)
	until(c.t, "three voters", func() bool { return c.votes(0, 1) && c.votes(0, 2) })
}

// The founder resyncs, and loses the others when its log has only the time in which it was the sole voter.
func TestResyncingFounderElectsNobody(t *testing.T) {
	sweep.Long(t)
	simulate(t, func(t *testing.T) {
		var net inmemNetwork
		var limit atomic.Uint64
		var founder atomic.Value
		fails := make([]atomic.Bool, 3)
		c := newCluster(t, 1, all(shortIntervals, unsynced(fails), stingy(&net, &limit, &founder)))
		c.ready()
		c.forward(0)
		id, alone := c.nodes[0].ID(), c.nodes[0].Applied()
		c.addTwoVoters()
		term, index := c.nodes[0].Raft().CurrentTerm(), c.nodes[0].Applied()
		c.failSync(0, fails)
		later := c.forward(1)

		founder.Store(id)
		limit.Store(alone)
		c.start(0)
		until(t, "the first entries have arrived", func() bool { return c.nodes[0].Raft().LastIndex() == alone })
		c.isolate(0, true)
		net.cut(id)
		for range 2 {
			time.Sleep(time.Minute)
			if got := c.nodes[0].Raft().CurrentTerm(); got > term+3 {
				t.Fatalf("the founder has raised the term from %d to %d", term, got)
			}
			if c.nodes[0].Raft().State() == raft.Leader {
				t.Fatal("the founder has elected itself")
			}
			c.stop(0)
			c.start(0)
			net.cut(id)
		}

		time.Sleep(5 * time.Second)
		_, stale := raft.NewInmemTransport("stale")
		stale.Connect(raft.ServerAddress(id), net.transports[id])
		if err := stale.TimeoutNow(raft.ServerID(id), raft.ServerAddress(id), &raft.TimeoutNowRequest{RPCHeader: playedHeader}, new(raft.TimeoutNowResponse)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if c.nodes[0].Raft().State() == raft.Leader {
			t.Fatal("the founder has won a forced election")
		}
		request := &raft.RequestVoteRequest{RPCHeader: playedHeader, Term: term + 9, LastLogTerm: term, LastLogIndex: index}
		var response raft.RequestVoteResponse
		if err := stale.RequestVote(raft.ServerID(id), raft.ServerAddress(id), request, &response); err == nil && response.Granted {
			t.Error("the founder has voted for a candidate that lacks its demotion")
		}

		limit.Store(0)
		c.isolate(0, false)
		net.connect()
		c.ready()
		c.wantKeys([]string{later})
		c.wantEqual()
	})
}

// The founder restarts when its resync has reached only the time in which it was the sole voter.
func TestResyncingFounderRestarts(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var net inmemNetwork
		var limit atomic.Uint64
		var founder atomic.Value
		fails := make([]atomic.Bool, 3)
		c := newCluster(t, 1, all(shortIntervals, unsynced(fails), stingy(&net, &limit, &founder)))
		c.ready()
		c.forward(0)
		id, alone := c.nodes[0].ID(), c.nodes[0].Applied()
		c.addTwoVoters()
		c.stop(0) // at its next start, the others record its progress
		c.start(0)
		c.ready()
		c.failSync(0, fails)
		later := c.forward(1)

		founder.Store(id)
		limit.Store(alone)
		c.start(0)
		until(t, "the first entries are applied", func() bool { return c.nodes[0].Applied() == alone })
		time.Sleep(time.Second)
		c.stop(0)
		limit.Store(0)
		c.start(0)
		until(t, "it is a voter again", func() bool { return c.votes(c.leader(), 0) })
		c.serving()
		c.wantKeys([]string{later})
		c.wantEqual()
	})
}

// The founder's disk is reverted to the time in which the others did not vote yet.
func TestFounderIsRolledBackToSoleVoter(t *testing.T) {
	simulate(t, func(t *testing.T) {
		promoteAfter := time.Hour
		c := newCluster(t, 1, all(shortIntervals, func(_ int, cfg *cluster.Config) { cfg.SetPromoteAfter(promoteAfter) }))
		c.ready()
		c.role(c.join(0), cluster.RoleNonvoter)
		c.role(c.join(0), cluster.RoleNonvoter)
		c.stop(0)
		image := t.TempDir()
		copyDir(t, c.dirs[0], image)
		promoteAfter = time.Second
		c.start(0)
		until(t, "three voters", func() bool { return c.votes(0, 1) && c.votes(0, 2) })
		later := c.forward(0)
		c.stop(0)
		if err := os.RemoveAll(c.dirs[0]); err != nil {
			t.Fatal(err)
		}
		copyDir(t, image, c.dirs[0])

		wantFatal(t, c.start(0), cluster.ExitRestart)
		c.stop(0)
		c.start(0)
		until(t, "it is a voter again", func() bool { return c.votes(c.leader(), 0) })
		c.serving()
		c.wantKeys([]string{later})
		c.wantEqual()
	})
}

// A leader that has lost its quorum cannot know whether its successor has promoted a non-voter.
func TestResyncOfANonvoterNeedsAQuorum(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 3, func(_ int, cfg *cluster.Config) {
			cfg.SetPromoteAfter(time.Hour)
			cfg.SetTune(func(r *raft.Config) {
				r.HeartbeatTimeout, r.ElectionTimeout, r.LeaderLeaseTimeout = 4*time.Second, 4*time.Second, 4*time.Second
			})
		})
		c.ready()
		lead, others := c.split()
		joined := c.join(lead)
		c.role(joined, cluster.RoleNonvoter)
		if err := c.nodes[joined].ReportStateLoss(t.Context()); err != nil {
			t.Fatal(err)
		}
		c.isolate(others[0], true)
		c.isolate(others[1], true)
		time.Sleep(2500 * time.Millisecond) // longer than any lease
		if c.nodes[lead].Raft().State() != raft.Leader {
			t.Fatal("the leader has already stepped down")
		}
		if err := c.nodes[joined].ReportStateLoss(t.Context()); err == nil {
			t.Error("the leader has allowed the resync without a quorum")
		}
	})
}

func TestNodeResyncsAfterFailedFsync(t *testing.T) {
	simulate(t, func(t *testing.T) {
		fails := make([]atomic.Bool, 3)
		c := newCluster(t, 3, all(shortIntervals, unsynced(fails)))
		c.ready()
		ids := []string{c.forward(0), c.forward(1)}
		lead, others := c.split()
		broken := others[0]
		c.failSync(broken, fails)
		ids = append(ids, c.forward(lead))

		c.start(broken)
		until(t, "it is a voter again", func() bool { return c.votes(c.leader(), broken) })
		c.serving()
		c.wantNoMarker(broken)
		c.wantKeys(ids)
		c.wantEqual()
		c.stop(lead) // the resynced node counts toward the quorum again
		c.wantWriteVisible(broken)
	})
}

// Two of three nodes have lost state. No node may lead, and each reports why and how far its log
// went.
func TestTooFewNodesHaveState(t *testing.T) {
	simulate(t, func(t *testing.T) {
		fails := make([]atomic.Bool, 3)
		c := newCluster(t, 3, all(shortIntervals, unsynced(fails)))
		c.ready()
		id := c.forward(0)
		lead, others := c.split()
		broken, down := others[0], others[1]
		c.failSync(broken, fails)
		c.stop(down)
		c.stop(lead)

		c.start(lead)
		n := c.start(broken)
		says := func(i int, want string) func() bool {
			return func() bool {
				err := c.nodes[i].Ready()
				return err != nil && strings.Contains(err.Error(), want)
			}
		}
		until(t, "the node that has lost state says so", says(broken, "may have lost Raft state"))
		until(t, "the other one says which has", says(lead, c.founded.NodeIDs[broken]+" had entry "))
		if n.Raft().Stats()["last_log_index"] != "0" || n.Status().Term != 0 {
			t.Errorf("the node that has lost state takes part: %v", n.Raft().Stats())
		}
		if c.nodes[lead].Status().Leads {
			t.Error("a node leads by the vote of one that has lost state")
		}

		c.start(down)
		c.serving()
		c.wantKeys([]string{id})
		until(t, "it is a voter again", func() bool { return c.votes(c.leader(), broken) })
		c.wantEqual()
	})
}

// The members' shared storage fails briefly. Each node that leads and writes during that time loses
// state, until none can lead. The procedure in docs/operate/bad-day.md recovers the
// cluster.
func TestMajorityLostState(t *testing.T) {
	sweep.Long(t)
	simulate(t, func(t *testing.T) {
		fails := make([]atomic.Bool, 3)
		c := newCluster(t, 3, all(shortIntervals, unsynced(fails), fixedAddresses))
		c.ready()
		id := c.forward(0)
		for i := range fails {
			fails[i].Store(true)
		}
		var lost []int
		until(t, "two of three have lost state", func() bool {
			lost = nil
			for i, n := range c.nodes {
				if code, _ := n.FatalError(); code != 0 {
					lost = append(lost, i)
				} else if n.Status().Leads {
					_, _, _ = n.Propose(t.Context(), createKey(newKeyID()))
				}
			}
			return len(lost) > 1
		})
		for i := range fails {
			fails[i].Store(false)
		}
		for _, i := range lost {
			c.stop(i)
			c.start(i)
		}
		for _, i := range lost {
			until(t, "the node says that it has lost state", func() bool {
				err := c.nodes[i].Ready()
				return err != nil && strings.Contains(err.Error(), "may have lost Raft state") && strings.Contains(err.Error(), "kmsd doctor")
			})
		}
		for _, i := range slices.Concat(lost, lost) { // a node is refused while another has a later log, or a leader
			c.stop(i)
			if err := c.trustDisk(i); err != nil && !errors.Is(err, cluster.ErrTrustDisk) {
				t.Fatal(err)
			}
			c.start(i)
			time.Sleep(10 * time.Second)
		}
		c.serving()
		c.wantKeys([]string{id})
		c.wantEqual()
	})
}

func TestSoleVoterContinuesInANewFile(t *testing.T) {
	simulate(t, func(t *testing.T) {
		fails := make([]atomic.Bool, 1)
		c := newCluster(t, 1, unsynced(fails))
		c.ready()
		ids := []string{c.forward(0), c.forward(0)}
		file := filepath.Join(c.dirs[0], "raft", "raft.db")
		old, err := os.Stat(file)
		if err != nil {
			t.Fatal(err)
		}
		c.failSync(0, fails)
		c.start(0)
		c.serving()
		c.wantKeys(ids)
		c.wantNoMarker(0)
		if now, err := os.Stat(file); err != nil || os.SameFile(old, now) {
			t.Errorf("the file that was not synced is in use: %v", err)
		}
	})
}

// A member with incomplete files resyncs.
func TestMemberWithoutItsFilesResyncs(t *testing.T) {
	t.Parallel()
	for _, missing := range []string{"raft", "raft/raft.db"} {
		t.Run(missing, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				c := newCluster(t, 3, shortIntervals)
				c.ready()
				lead, others := c.split()
				damaged := others[0]
				ids := []string{c.forward(damaged)}
				if err := c.nodes[damaged].Snapshot(t.Context()); err != nil {
					t.Fatal(err)
				}
				c.stop(damaged)
				ids = append(ids, c.forward(lead))
				if err := os.RemoveAll(filepath.Join(c.dirs[damaged], filepath.FromSlash(missing))); err != nil {
					t.Fatal(err)
				}
				c.start(damaged)
				until(t, "it is a voter again", func() bool { return c.votes(c.leader(), damaged) })
				c.serving()
				c.wantKeys(ids)
				c.wantNoMarker(damaged)
				c.wantEqual()
			})
		})
	}
}

// A disk is rolled back to an image that lacks some entries or some starts.
func TestRolledBackDisk(t *testing.T) {
	t.Parallel()
	for name, restart := range map[string]bool{"within a run": false, "before a start": true} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				c := newCluster(t, 3, shortIntervals)
				c.ready()
				lead, others := c.split()
				back := others[0]
				c.stop(back)
				image := t.TempDir()
				copyDir(t, c.dirs[back], image)
				c.start(back)
				c.ready()
				ids := []string{c.forward(lead)}
				if restart {
					c.stop(back)
					c.start(back)
					c.ready()
				}
				c.wantEqual() // it has reported its progress
				c.stop(back)
				if err := os.RemoveAll(c.dirs[back]); err != nil {
					t.Fatal(err)
				}
				copyDir(t, image, c.dirs[back])

				err := wantFatal(t, c.start(back), cluster.ExitRestart)
				if !strings.Contains(err.Error(), "has seen newer state of this node") {
					t.Errorf("FatalError: %v", err)
				}
				c.stop(back)
				c.start(back)
				until(t, "it is a voter again", func() bool { return c.votes(c.leader(), back) })
				c.serving()
				c.wantKeys(ids)
				c.wantNoMarker(back)
				c.wantEqual()
			})
		})
	}
}
