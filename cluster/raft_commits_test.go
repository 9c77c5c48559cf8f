package cluster_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cluster/peernet"
)

//lint:file-ignore SA1019 The deprecated Leader field carries the history gate's ticket.

// A commitCounter counts the AppendEntries requests that only announce a commit.
type commitCounter struct {
	peernet.RaftTransport
	count *atomic.Int64
}

func (c commitCounter) AppendEntries(id raft.ServerID, to raft.ServerAddress, r *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if len(r.Entries) == 0 && r.LeaderCommitIndex > 0 {
		c.count.Add(1)
	}
	return c.RaftTransport.AppendEntries(id, to, r, resp)
}

// Raft's CommitTimeout is an hour. Without commit announcements, a member would not apply the last
// write until then. Heartbeats carry them, so they cost no separate messages.
func TestMembersLearnOfCommitsAtOnce(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var net inmemNetwork
		var count atomic.Int64
		c := newCluster(t, 3, all(stableLeader, func(_ int, cfg *cluster.Config) {
			cfg.SetTune(func(r *raft.Config) { r.CommitTimeout = time.Hour })
			cfg.Host.RaftTransport = func(id string) peernet.RaftTransport { return commitCounter{net.transport(id), &count} }
		}))
		c.ready()
		c.wantWritesApplied(1)
		count.Store(0)
		for range 20 {
			c.wantWritesApplied(1)
			time.Sleep(10 * time.Millisecond) // a pending retry would announce two commits at once
		}
		if got := count.Load(); got >= 2*20 {
			t.Errorf("%d separate announcements for 20 writes", got)
		}
	})
}

func (c *testCluster) wantWritesApplied(writes int) {
	c.t.Helper()
	for range writes {
		id := c.forward(c.leader())
		for _, n := range c.nodes {
			until(c.t, "a member applies the write", func() bool {
				_, ok := n.Machine().View().Key(region, id)
				return ok
			})
		}
	}
}

// The test plays two successive leaders for a follower that is cut off from the cluster.
func TestHeartbeatCommitsOnlyTheLeadersEntries(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var net inmemNetwork
		c := newCluster(t, 3, func(_ int, cfg *cluster.Config) { cfg.Host.RaftTransport = net.transport })
		c.ready()
		i := c.followers()[0]
		n, id := c.nodes[i], c.founded.NodeIDs[i]
		c.isolate(i, true)
		net.cut(id)
		synctest.Wait()
		_, leader := raft.NewInmemTransport("leader")
		leader.Connect(raft.ServerAddress(id), net.transports[id])
		base, term := n.Raft().LastIndex(), n.Raft().CurrentTerm()
		old, current := term+1, term+2

		send := func(term, index, prevTerm uint64) {
			r := &raft.AppendEntriesRequest{
				ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("leader"), Addr: []byte("leader"),
				Term: term, PrevLogEntry: index - 1, PrevLogTerm: prevTerm, Leader: n.Ticket(),
				Entries: []*raft.Log{{Index: index, Term: term, Type: raft.LogNoop}},
			}
			if err := leader.AppendEntries(raft.ServerID(id), raft.ServerAddress(id), r, &raft.AppendEntriesResponse{}); err != nil {
				t.Fatal(err)
			}
		}
		want := func(what string, index uint64) {
			t.Helper()
			synctest.Wait()
			if got := n.Raft().CommitIndex(); got != index {
				t.Fatalf("%s: the commit index is %d, want %d", what, got, index)
			}
		}

		send(old, base+1, term)
		send(current, base+2, current) // rejected
		n.AnnounceCommit("leader", current, base+1)
		want("another leader's entry at that index", base)

		send(old, base+1, term) // delayed in the network
		n.AnnounceCommit("leader", old, base+1)
		want("a stale leader", base)

		n.AnnounceCommit("leader", current, base+2)
		send(current, base+1, term)
		want("a commit before its entry", base)
		send(current, base+2, current)
		want("the entry has arrived", base+2)

		send(current, base+3, current)
		n.AnnounceCommit("leader", current, base+1)
		want("a reordered heartbeat", base+2)

		n.AnnounceCommit("leader", current, base+3)
		want("a commit after its entry", base+3)
		contact := n.Raft().LastContact()
		time.Sleep(100 * time.Millisecond)
		n.AnnounceCommit("leader", current, base+3)
		synctest.Wait()
		if n.Raft().LastContact() != contact {
			t.Error("a repeated commit postponed the election")
		}
	})
}
