package cluster_test

import (
	"errors"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/fsm"
)

// Recovery promises every write up to the time that it names. A command from a leader whose clock was
// once ahead must not move that time into the future.
func TestRecoveryNamesTheTimeOfTheLastWrite(t *testing.T) {
	simulate(t, func(t *testing.T) {
		b := newBubble(t, 3, 1)
		lead := b.leader()
		early, err := fsm.NewCommand(fsm.ReqKey{}, fsm.Meta{Time: time.Now().Add(time.Hour).UnixMilli()}, &fsm.PruneAudit{})
		if err != nil {
			t.Fatal(err)
		}
		if _, _, err := b.node(lead).Propose(t.Context(), early); err != nil {
			t.Fatal(err)
		}
		b.wantLastWriteNamed()
	})
}

// The state's time does not follow the clocks after the cluster was off for days.
func TestRecoveryDuringAJumpNamesTheTimeOfTheClocks(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const off = 72 * time.Hour
		b := newBubble(t, 3, 1)
		b.writeDated()
		for i := range 3 {
			b.kill(i, false)
		}
		time.Sleep(off)
		b.restartNodes()
		b.leader()
		if s := b.wantLastWriteNamed(); s.LastWrite.Sub(s.StateTime) < off-time.Hour {
			t.Errorf("the state's time is %v, and the last write was at %v", s.StateTime, s.LastWrite)
		}
	})
}

// writeDated creates a key with the time of the clocks, and waits until the first node has it.
func (b *bubble) writeDated() {
	b.t.Helper()
	cmd, err := createKey(newKeyID()).WithTime(time.Now().UnixMilli(), 0)
	if err == nil {
		_, _, err = b.node(b.leader()).Propose(b.t.Context(), cmd)
	}
	if err != nil {
		b.t.Fatal(err)
	}
	b.mustWrite(0)
}

// wantLastWriteNamed writes, kills all nodes, and checks the time that a recovery of the first names.
func (b *bubble) wantLastWriteNamed() (survivor *cluster.Survivor) {
	b.t.Helper()
	before := time.Now().Truncate(time.Millisecond)
	b.writeDated()
	for i := range 3 {
		b.kill(i, false)
	}
	after := time.Now()

	declined := errors.New("declined")
	_, err := cluster.Recover(b.t.Context(), cluster.RecoverConfig{
		Node:   cluster.InitNode{DataDir: b.dirs[0], Seal: b.seals[0], Advertise: clusterAddr(0)},
		Logger: b.log(0),
		Host:   cluster.Host{Network: b.net.Machine(0)},
		Agree: func(s *cluster.Survivor) error {
			survivor = s
			return declined
		},
	})
	if !errors.Is(err, declined) {
		b.t.Fatalf("the recovery gave %v", err)
	}
	if got := survivor.LastWrite; got.Before(before) || got.After(after) {
		b.t.Errorf("got the time %v, want one between %v and %v", got, before, after)
	}
	return survivor
}
