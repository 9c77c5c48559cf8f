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
		before := time.Now().Truncate(time.Millisecond)
		b.mustWrite(0)
		for i := range 3 {
			b.kill(i, false)
		}
		after := time.Now()

		var got time.Time
		declined := errors.New("declined")
		_, err = cluster.Recover(t.Context(), cluster.RecoverConfig{
			Node:   cluster.InitNode{DataDir: b.dirs[0], Seal: b.seals[0], Advertise: clusterAddr(0)},
			Logger: b.log(0),
			Host:   cluster.Host{Network: b.net.Machine(0)},
			Agree: func(s *cluster.Survivor) error {
				got = s.LastWrite
				return declined
			},
		})
		if !errors.Is(err, declined) || got.Before(before) || got.After(after) {
			t.Errorf("got the time %v and the error %v, want a time between %v and %v", got, err, before, after)
		}
	})
}
