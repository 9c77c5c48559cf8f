package cluster_test

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/cluster"
)

//lint:file-ignore SA1019 The deprecated Leader field carries the history gate's ticket.

// A playedLeader sends chosen messages to a follower that is cut off from its cluster. The entries and
// the snapshot are those of the real leader.
type playedLeader struct {
	*testCluster
	net            *inmemNetwork
	lead, follower int
	term           uint64 // of the requests
	base           uint64 // the follower's last index when it was cut off
	snap           *raft.SnapshotMeta
	last           uint64      // the real leader's last index, which is beyond its snapshot
	keepLog        atomic.Bool // the follower's store ignores deletions
	slowLog        atomic.Bool // its appends take 10 ms
}

type faultyLog struct {
	raft.LogStore
	keep, slow *atomic.Bool
}

func (l faultyLog) StoreLogs(logs []*raft.Log) error {
	if l.slow.Load() {
		time.Sleep(10 * time.Millisecond)
	}
	return l.LogStore.StoreLogs(logs)
}

func (l faultyLog) DeleteRange(first, last uint64) error {
	if l.keep.Load() {
		return nil
	}
	return l.LogStore.DeleteRange(first, last)
}

func playLeader(t *testing.T) *playedLeader {
	t.Helper()
	p := &playedLeader{net: new(inmemNetwork), follower: 2}
	p.testCluster = newCluster(t, 3, all(stableLeader, func(i int, cfg *cluster.Config) {
		cfg.Host.RaftTransport = p.net.transport
		if i == p.follower {
			cfg.Host.WrapLogStore = func(s raft.LogStore) raft.LogStore { return faultyLog{s, &p.keepLog, &p.slowLog} }
			cfg.SetTune(func(r *raft.Config) { r.TrailingLogs = 1 })
		}
	}))
	p.ready()
	p.isolate(p.follower, true)
	p.net.cut(p.founded.NodeIDs[p.follower])
	synctest.Wait()
	p.lead, p.base = p.leader(), p.nodes[p.follower].Raft().LastIndex()
	p.snapshot(p.lead, 3)
	for range 4 {
		p.forward(p.lead)
	}
	list, err := p.nodes[p.lead].Snapshots().List()
	if err != nil {
		t.Fatal(err)
	}
	p.snap, p.last, p.term = list[0], p.nodes[p.lead].Raft().LastIndex(), p.nodes[p.lead].Raft().CurrentTerm()
	return p
}

var playedHeader = raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("leader"), Addr: []byte("leader")}

func (p *playedLeader) connect() (*raft.InmemTransport, raft.ServerID, raft.ServerAddress) {
	id := p.founded.NodeIDs[p.follower]
	_, transport := raft.NewInmemTransport("leader")
	transport.Connect(raft.ServerAddress(id), p.net.transports[id])
	return transport, raft.ServerID(id), raft.ServerAddress(id)
}

func (p *playedLeader) entry(index uint64) *raft.Log {
	p.t.Helper()
	entry := new(raft.Log)
	if err := p.nodes[p.lead].Log().GetLog(index, entry); err != nil {
		p.t.Fatal(err)
	}
	return entry
}

// send requires that the follower accepts entries after the real entry prev.
func (p *playedLeader) send(prev, commit uint64, entries []*raft.Log) {
	p.t.Helper()
	transport, id, addr := p.connect()
	request := &raft.AppendEntriesRequest{
		RPCHeader: playedHeader, Term: p.term, PrevLogEntry: prev, PrevLogTerm: p.entry(prev).Term, Entries: entries, LeaderCommitIndex: commit,
		Leader: p.nodes[p.follower].Ticket(),
	}
	var response raft.AppendEntriesResponse
	if err := transport.AppendEntries(id, addr, request, &response); err != nil || !response.Success {
		p.t.Fatalf("the entries after %d were rejected (error: %v)", prev, err)
	}
	synctest.Wait()
}

// sendEntries sends the real entries after prev, up to last.
func (p *playedLeader) sendEntries(prev, last, commit uint64) {
	p.t.Helper()
	var entries []*raft.Log
	for i := prev + 1; i <= last; i++ {
		entries = append(entries, p.entry(i))
	}
	p.send(prev, commit, entries)
}

// diverge gives the follower entries after prev, up to last, from a leader that is then replaced.
func (p *playedLeader) diverge(prev, last uint64) {
	p.t.Helper()
	p.term++
	var entries []*raft.Log
	for i := prev + 1; i <= last; i++ {
		entries = append(entries, &raft.Log{Index: i, Term: p.term, Type: raft.LogNoop})
	}
	p.send(prev, 0, entries)
	p.term++
}

// sendSnapshot reports whether the follower accepts the snapshot from the leader of term.
func (p *playedLeader) sendSnapshot(term uint64) bool {
	p.t.Helper()
	meta, data, err := p.nodes[p.lead].Snapshots().Open(p.snap.ID)
	if err != nil {
		p.t.Fatal(err)
	}
	defer data.Close()
	transport, id, addr := p.connect()
	request := &raft.InstallSnapshotRequest{
		RPCHeader: playedHeader, SnapshotVersion: meta.Version, Term: term, LastLogIndex: meta.Index, LastLogTerm: meta.Term,
		Size: meta.Size, Configuration: raft.EncodeConfiguration(meta.Configuration), ConfigurationIndex: meta.ConfigurationIndex,
		Leader: p.nodes[p.follower].Ticket(),
	}
	var response raft.InstallSnapshotResponse
	if err := transport.InstallSnapshot(id, addr, request, &response, data); err != nil {
		p.t.Fatal(err)
	}
	return response.Success
}

func (p *playedLeader) wantSnapshotAccepted() {
	p.t.Helper()
	if !p.sendSnapshot(p.term) {
		p.t.Fatal("the snapshot was rejected")
	}
}

func (p *playedLeader) wantLastStored(index uint64) {
	p.t.Helper()
	if last, err := p.nodes[p.follower].Log().LastIndex(); err != nil || last != index {
		p.t.Fatalf("the stored log ends at %d, want %d (error: %v)", last, index, err)
	}
}

func (p *playedLeader) wantLeadersState() {
	p.t.Helper()
	_, want := p.nodes[p.lead].Digest()
	if index, got := p.nodes[p.follower].Digest(); index != p.last || got != want {
		p.t.Fatalf("the follower's state at %d is not the leader's at %d", index, p.last)
	}
}

// The leader has given up on a transfer, which arrives after it has replicated later entries.
func TestLateSnapshotKeepsAcknowledgedEntries(t *testing.T) {
	simulate(t, func(t *testing.T) {
		p := playLeader(t)
		p.sendEntries(p.base, p.last, p.base)
		p.wantSnapshotAccepted()
		p.wantLastStored(p.last)
		if p.sendSnapshot(p.term - 1) {
			t.Error("a snapshot of an earlier term was accepted")
		}
		p.sendEntries(p.last, p.last, p.last)
		p.wantLeadersState()
	})
}

// The follower's replies were lost, so the leader sends what the follower has already compacted.
func TestLeaderResendsCompactedEntries(t *testing.T) {
	simulate(t, func(t *testing.T) {
		p := playLeader(t)
		p.sendEntries(p.base, p.last-1, p.last-1)
		for range 2 { // the log reaches back to the older snapshot
			if err := p.nodes[p.follower].Snapshot(t.Context()); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Millisecond)
		}
		if first, _ := p.nodes[p.follower].Log().FirstIndex(); first <= p.snap.Index+1 {
			t.Fatalf("the follower's log still starts at %d", first)
		}
		p.wantSnapshotAccepted()
		p.sendEntries(p.snap.Index, p.snap.Index+1, p.last)
		p.sendEntries(p.snap.Index+1, p.last, p.last)
		p.wantLeadersState()
	})
}

// The follower has stored the first entries after a snapshot, but its reply was lost.
func TestEntriesAfterSnapshotAreResent(t *testing.T) {
	simulate(t, func(t *testing.T) {
		p := playLeader(t)
		p.wantSnapshotAccepted()
		p.sendEntries(p.snap.Index, p.last-1, p.snap.Index)
		p.sendEntries(p.snap.Index, p.last, p.last)
		p.wantLeadersState()
	})
}

// divergedEnds lists where a diverged log ends, relative to the snapshot.
var divergedEnds = map[string]int{"before the snapshot": -1, "at the snapshot": 0, "in the next entries": 2, "after the leader's log": 20}

func TestSnapshotReplacesDivergedLog(t *testing.T) {
	t.Parallel()
	for name, end := range divergedEnds {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				p := playLeader(t)
				p.diverge(p.base, uint64(int(p.snap.Index)+end))
				p.wantSnapshotAccepted()
				p.sendEntries(p.snap.Index, p.snap.Index, p.last) // a commit must not apply the deleted entries
				p.sendEntries(p.snap.Index, p.last, p.last)
				p.wantLastStored(p.last)
				p.wantLeadersState()
			})
		})
	}
}

// The follower stops after it has stored the snapshot, but before it has emptied its log.
func TestRestartDropsSupersededLog(t *testing.T) {
	t.Parallel()
	for name, end := range divergedEnds {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				p := playLeader(t)
				p.diverge(p.base, uint64(int(p.snap.Index)+end))
				p.keepLog.Store(true)
				p.wantSnapshotAccepted()
				p.stopAll()
				p.keepLog.Store(false)
				p.start(p.follower)
				p.wantLastStored(0)
			})
		})
	}
}

// Stored data may have entries that were appended to the superseded log after such a crash.
func TestRestartDropsEntriesBeforeGap(t *testing.T) {
	simulate(t, func(t *testing.T) {
		p := playLeader(t)
		p.diverge(p.base, p.snap.Index-1)
		p.keepLog.Store(true)
		p.wantSnapshotAccepted()
		p.sendEntries(p.snap.Index, p.last, p.snap.Index)
		p.stopAll()
		p.keepLog.Store(false)
		if first, err := p.start(p.follower).Log().FirstIndex(); err != nil || first != p.snap.Index+1 {
			t.Errorf("the log starts at %d, want %d (error: %v)", first, p.snap.Index+1, err)
		}
		p.wantLastStored(p.last)
	})
}

func TestRecoveryIgnoresSupersededLog(t *testing.T) {
	simulate(t, func(t *testing.T) {
		p := playLeader(t)
		p.diverge(p.base, p.last)
		p.keepLog.Store(true)
		p.wantSnapshotAccepted()
		p.stopAll()
		declined := errors.New("declined")
		_, err := cluster.Recover(t.Context(), cluster.RecoverConfig{
			Node:   cluster.InitNode{DataDir: p.dirs[p.follower], Seal: p.seals[p.follower]},
			Logger: testLog(t, p.follower), Host: p.config(p.follower).Host,
			Agree: func(s *cluster.Survivor) error {
				if s.Index != p.snap.Index || s.Term != p.snap.Term {
					t.Errorf("the state is at index %d of term %d, want %d of term %d", s.Index, s.Term, p.snap.Index, p.snap.Term)
				}
				return declined
			},
		})
		if !errors.Is(err, declined) {
			t.Fatal(err)
		}
	})
}

// The snapshot arrives while Raft is still storing the entries that make it needless.
func TestSnapshotDuringAppend(t *testing.T) {
	simulate(t, func(t *testing.T) {
		p := playLeader(t)
		p.slowLog.Store(true)
		var appending sync.WaitGroup
		appending.Go(func() { p.sendEntries(p.base, p.last, p.last) })
		time.Sleep(time.Millisecond)
		p.wantSnapshotAccepted()
		appending.Wait()
		p.wantLastStored(p.last)
		p.wantLeadersState()
	})
}

func TestCommitEndsWithTheRequest(t *testing.T) {
	simulate(t, func(t *testing.T) {
		p := playLeader(t)
		p.sendEntries(p.base, p.last-1, p.base)
		p.diverge(p.last-1, p.last)
		p.wantSnapshotAccepted()
		p.sendEntries(p.snap.Index, p.last-2, p.last)
		if got := p.nodes[p.follower].Raft().CommitIndex(); got != p.last-2 {
			t.Fatalf("the commit index is %d, want %d", got, p.last-2)
		}
		p.sendEntries(p.last-2, p.last, p.last)
		p.wantLeadersState()
	})
}
