package consensus_test

import (
	"context"
	"errors"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/cluster/internal/consensus"
	"github.com/kmsd/kmsd/internal/sys/sleep"
)

func TestLibraryNoticesSilentLeaderLate(t *testing.T) {
	compare(t, func(m *member) (late bool) {
		m.start()
		for term := uint64(10); term < 100; term += 10 { // its timer is random
			m.must(m.b.heartbeat(term))
			if m.corrected {
				m.node.MetLeader(term)
			}
			time.Sleep(timeout + time.Millisecond)
			_, leader := m.LeaderWithID()
			late = late || leader == "b"
		}
		return late
	})
}

// b notices the failure of the leader c just after it has refused a pre-vote, and has the shorter log.
func TestLibraryNeedsSecondElectionTimeout(t *testing.T) {
	compare(t, func(m *member) bool {
		m.c.kill()
		refused := make(chan struct{})
		m.b.on(func(any) bool {
			m.b.on(func(any) bool { return true })
			close(refused)
			return false
		})
		m.start()
		<-refused
		time.Sleep(20 * time.Millisecond)
		m.check(m.b.transport.RequestPreVote("a", "a",
			&raft.RequestPreVoteRequest{RPCHeader: m.b.header, Term: 2}, new(raft.RequestPreVoteResponse)))
		time.Sleep(timeout / 2)
		return m.State() != raft.Leader
	})
}

func TestLibraryElectsNobodyOnSlowDisks(t *testing.T) {
	compare(t, func(m *member) bool {
		const write = 300 * time.Millisecond
		m.c.kill()
		m.disk.onWrite(func(string) error {
			time.Sleep(write)
			return nil
		})
		m.b.on(func(r any) bool {
			_, vote := r.(*raft.RequestVoteRequest)
			return !vote || sleep.For(m.t.Context(), 3*write)
		})
		m.start()
		time.Sleep(time.Minute)
		return m.State() != raft.Leader
	})
}

func TestLibraryRefusesNewlyPromotedCandidate(t *testing.T) {
	compare(t, func(m *member) bool {
		m.configure("a", "b")
		m.start()
		return !m.c.getsVote(2, position{1, 5})
	})
}

func TestLibraryLosesVoteOnStaleConnection(t *testing.T) {
	compare(t, func(m *member) bool {
		m.start()
		ask := func() error {
			return m.transport.RequestVote("b", "b", new(raft.RequestVoteRequest), new(raft.RequestVoteResponse))
		}
		m.check(ask())
		m.b.kill()
		synctest.Wait()
		newPeer(m, "b")
		return ask() != nil
	})
}

// The member crashes while it votes for c. b, which had its previous vote, lacks an acknowledged entry.
func TestLibraryRepeatsPartlyStoredVote(t *testing.T) {
	compare(t, func(m *member) bool {
		m.start()
		m.must(m.b.getsVote(2, position{1, 1}))
		m.must(m.c.replicate(3, position{1, 1}, 0, 2))
		m.disk.onWrite(func(candidate string) error {
			if candidate == "c" {
				return syscall.EIO
			}
			return nil
		})
		m.c.getsVote(4, position{3, 2})
		m.stop()
		m.start()
		m.b.transport.CloseStreams()
		return m.b.getsVote(4, position{1, 1})
	})
}

func TestLibraryVotesAfterStateLoss(t *testing.T) {
	compare(t, func(m *member) bool {
		m.check(m.disk.DeleteRange(1, 1))
		m.unverified = true
		m.start()
		return m.b.getsVote(2, position{1, 1})
	})
}

// resync starts a member that had acknowledged ten entries, and has received the first one again.
func resync(m *member) {
	m.check(m.disk.Set([]byte("ResyncEntry"), consensus.ResyncEntry(1, 10)))
	m.start()
}

func TestLibraryVotesByIncompleteLog(t *testing.T) {
	compare(t, func(m *member) bool {
		resync(m)
		faulty := m.b.getsVote(2, position{1, 9})
		m.must(m.c.getsVote(3, position{1, 10}))
		return faulty
	})
}

func TestLibraryElectsItselfByIncompleteLog(t *testing.T) {
	compare(t, func(m *member) bool {
		m.configure("a")
		resync(m)
		time.Sleep(time.Minute)
		return m.State() == raft.Leader || m.CurrentTerm() != 1
	})
}

func TestLibraryBlocksWritesForHungSuccessor(t *testing.T) {
	compare(t, func(m *member) bool {
		m.lead()
		m.b.on(func(r any) bool {
			if _, ok := r.(*raft.TimeoutNowRequest); ok {
				m.hang()
			}
			return true
		})
		m.LeadershipTransferToServer("b", "b")
		time.Sleep(3 * time.Second)
		return m.write() != nil
	})
}

// The second transfer waits for the goroutine that replicates to b, without a timeout. If that goroutine
// ended with the term, the wait would never end, and neither would this test.
func TestLibraryNeverEndsTransfer(t *testing.T) {
	compare(t, func(m *member) bool {
		m.keepsLeading = true
		hung, release := context.WithCancel(m.t.Context())
		defer time.Sleep(time.Minute)
		defer release()
		m.b.on(func(r any) bool {
			if isReplication(r) {
				<-hung.Done()
			}
			return true
		})
		m.lead()
		for range 2 {
			m.LeadershipTransferToServer("b", "b")
			time.Sleep(2 * timeout)
		}
		for range 60 {
			if m.failed.Load() || !errors.Is(m.write(), raft.ErrLeadershipTransferInProgress) {
				return false
			}
			if m.corrected {
				m.node.TransferPending()
			}
			time.Sleep(time.Second)
		}
		return true
	})
}
