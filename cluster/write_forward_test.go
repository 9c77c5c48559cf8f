package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

func TestLostReplyIsRetriedAndAppliedOnce(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 3, stableLeader)
		c.ready()
		const from = 1
		n := c.nodes[from]
		var executed atomic.Int64
		c.afterExecute(func(_ *cluster.Node, err error) {
			if err == nil && executed.Add(1) == 1 {
				n.CutConnections()
			}
		})
		id := newKeyID()
		var reply []byte
		err := retry(t, "Forward", func() (err error) {
			reply, err = n.Forward(t.Context(), []byte(id), nil)
			return err
		})
		if err != nil || string(reply) != "repeated "+id {
			t.Errorf("Forward = %q, %v; want a deduplicated retry", reply, err)
		}
		if n := executed.Load(); n < 2 {
			t.Errorf("the call was executed %d times, want it repeated", n)
		}
		if !c.has(from, id) {
			t.Error("the key is missing")
		}
	})
}

func TestErrorsTravelBack(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 3, stableLeader)
		c.ready()
		forward := func(call string) error {
			return retry(t, call, func() error {
				_, err := c.nodes[1].Forward(t.Context(), []byte(call), nil)
				return err
			})
		}
		err := forward("refuse me")
		var known *awstypes.Error
		if !errors.As(err, &known) || known.Code != awstypes.CodeNotFound || known.Message != "refuse me" {
			t.Errorf("a refusal came back as %v", err)
		}
		err = forward("fail")
		if err == nil || strings.Contains(err.Error(), "secrets") {
			t.Errorf("an internal error came back as %v, want it without its text", err)
		}
	})
}

// The leader survives a panic, and the call fails without a retry, whichever node forwarded it.
func TestPanicInAForwardedCall(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 3, stableLeader)
		c.ready()
		for i, n := range c.nodes {
			var calls atomic.Int64
			c.afterExecute(func(*cluster.Node, error) {
				calls.Add(1)
				panic("a bug")
			})
			_, err := n.Forward(t.Context(), []byte(newKeyID()), nil)
			if err == nil || errors.Is(err, awstypes.ErrUnavailable) || strings.Contains(err.Error(), "a bug") || calls.Load() != 1 {
				t.Errorf("through node %d: %v after %d calls, want an internal error after one", i, err, calls.Load())
			}
			c.afterExecute(nil)
			c.wantWriteVisible(i)
		}
	})
}

func TestForwardWithoutAMajority(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		c.ready()
		_, others := c.split()
		left := others[0]
		for i := range c.nodes {
			if i != left {
				c.stop(i)
			}
		}
		n := c.nodes[left]
		until(t, "the last node to stop serving", func() bool { return n.Ready() != nil })
		until(t, "the leader to be forgotten", func() bool { return n.Status().LeaderID == "" })
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		defer cancel()
		if _, err := n.Forward(ctx, []byte(newKeyID()), nil); !errors.Is(err, awstypes.ErrUnavailable) {
			t.Errorf("Forward: %v, want ErrUnavailable", err)
		}
		if _, _, err := n.Propose(t.Context(), createKey(newKeyID())); !errors.Is(err, awstypes.ErrNotLeader) {
			t.Errorf("Propose on a follower: %v, want ErrNotLeader", err)
		}
	})
}

// An outcome that stays unknown: the leader's command reaches no other disk.
func TestUnknownOutcome(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		c.ready()
		lead := c.leader()
		n := c.nodes[lead]
		c.isolate(lead, true)
		var err error
		until(t, "Propose takes the command, or the leader knows that it is none", func() bool {
			_, _, err = n.Propose(t.Context(), createKey(newKeyID()))
			return !errors.Is(err, awstypes.ErrUnavailable)
		})
		if !errors.Is(err, awstypes.ErrOutcomeUnknown) && !errors.Is(err, awstypes.ErrNotLeader) {
			t.Errorf("Propose on an isolated leader: %v, want ErrOutcomeUnknown, or ErrNotLeader if it knew", err)
		}
	})
}

// The replies to a call are lost until the caller times out.
func TestLostRepliesLeaveTheOutcomeUnknown(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 3, stableLeader)
		c.ready()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var executed atomic.Int64
		c.afterExecute(func(n *cluster.Node, _ error) {
			n.CutConnections()
			if executed.Add(1) == 3 {
				cancel()
			}
		})
		_, err := c.nodes[1].Forward(ctx, []byte("refuse me"), nil)
		if !errors.Is(err, awstypes.ErrOutcomeUnknown) || errors.Is(err, awstypes.ErrUnavailable) || errors.Is(err, awstypes.ErrNotLeader) {
			t.Errorf("Forward whose replies are lost: %v, want ErrOutcomeUnknown alone", err)
		}
	})
}

// Once the client is gone, the running attempt finishes and no other one starts.
func TestAbandonedCallIsNotResent(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 3, stableLeader)
		c.ready()
		var executed atomic.Int64
		c.afterExecute(func(n *cluster.Node, _ error) {
			executed.Add(1)
			n.CutConnections()
		})
		id := newKeyID()
		_, err := c.nodes[1].Forward(t.Context(), []byte(id), func() bool { return executed.Load() > 0 })
		if !errors.Is(err, awstypes.ErrOutcomeUnknown) || executed.Load() != 1 || !c.has(0, id) {
			t.Errorf("got %v after %d executions, want an unknown outcome after one that was applied", err, executed.Load())
		}
	})
}

func TestClassify(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		for _, tt := range []struct{ raft, want error }{
			{raft.ErrNotLeader, awstypes.ErrNotLeader},
			{raft.ErrEnqueueTimeout, awstypes.ErrUnavailable},
			{raft.ErrLeadershipTransferInProgress, awstypes.ErrUnavailable},
			{raft.ErrLeadershipLost, awstypes.ErrOutcomeUnknown},
			{raft.ErrRaftShutdown, awstypes.ErrOutcomeUnknown},
			{raft.ErrAbortedByRestore, awstypes.ErrOutcomeUnknown},
			{errors.New("unable to store logs within log store, err: disk"), awstypes.ErrOutcomeUnknown},
			{context.DeadlineExceeded, awstypes.ErrOutcomeUnknown},
		} {
			if got := c.nodes[0].Classify(fmt.Errorf("committing: %w", tt.raft)); !errors.Is(got, tt.want) {
				t.Errorf("%v: %v, want %v", tt.raft, got, tt.want)
			}
		}
	})
}

func TestProposeReportsTheMachinesVerdict(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 3, stableLeader)
		c.ready()
		n := c.nodes[c.leader()]
		propose := func(command func() fsm.Command) (result fsm.Result, index uint64, err error) {
			err = retry(t, "Propose", func() (err error) {
				result, index, err = n.Propose(t.Context(), command())
				return err
			})
			return result, index, err
		}
		always := func(cmd fsm.Command) func() fsm.Command { return func() fsm.Command { return cmd } }
		var id string
		result, index, err := propose(func() fsm.Command {
			id = newKeyID() // use a new ID if the last outcome is unknown
			return createKey(id)
		})
		if err != nil || result.Err != nil || result.Repeat != nil || index == 0 || n.Stable() < index {
			t.Fatalf("Propose = %+v, %d, %v; stable %d", result, index, err, n.Stable())
		}
		again, _, err := propose(always(createKey(id)))
		if err != nil || again.Repeat == nil || again.Index != index {
			t.Errorf("the same again = %+v, %v; want a deduplicated retry of %d", again, err, index)
		}
		stale, err := fsm.NewCommand(reqKey("other"), fsm.Meta{Reads: []fsm.Read{{Table: 1, ID: "cluster"}}},
			&fsm.SetKeyState{Account: account, Region: region, KeyID: id})
		if err != nil {
			t.Fatal(err)
		}
		if result, _, err := propose(always(stale)); err != nil || !result.Conflict {
			t.Errorf("a stale precondition = %+v, %v; want a conflict", result, err)
		}
		absent, err := fsm.NewCommand(reqKey("absent"), fsm.Meta{}, &fsm.SetKeyState{Account: account, Region: region, KeyID: newKeyID()})
		if err != nil {
			t.Fatal(err)
		}
		if result, _, err := propose(always(absent)); err != nil || result.Err == nil {
			t.Errorf("a key that is not there = %+v, %v; want a refusal", result, err)
		}
	})
}

func TestSettle(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		c.ready()
		c.forward(0)
		for i, n := range c.nodes {
			if err := retry(t, "Settle", func() error { return n.Settle(t.Context(), n.Machine().Index()) }); err != nil {
				t.Errorf("node %d: Settle: %v", i, err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
			if err := n.Settle(ctx, 1<<40); !errors.Is(err, awstypes.ErrUnavailable) {
				t.Errorf("node %d: Settle on an index of the future: %v, want ErrUnavailable", i, err)
			}
			cancel()
		}
	})
}
