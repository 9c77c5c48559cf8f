package cluster_test

import (
	"testing"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

func TestNonVotersClocksDoNotOutvoteTheVoters(t *testing.T) {
	sweep.Long(t)
	simulate(t, func(t *testing.T) {
		wrong := false
		b := newBubble(t, 5, 1, allowSplit, func(_ int, cfg *cluster.Config) {
			if wrong {
				cfg.Clock = fakeClock{began: time.Now(), rate: 1, ahead: -3 * time.Minute}
			}
		})
		b.leader()
		wrong = true
		for i := 3; i < 5; i++ {
			b.removeMember(i)
			b.join(i, true)
		}
		b.stop(2)
		time.Sleep(10 * time.Second)
		for i := range 2 {
			if s := b.node(i).Status(); s.NotReady != nil || s.ClockAhead.Abs() > time.Minute {
				t.Errorf("voter %d counts as %v ahead: %v", i, s.ClockAhead, s.NotReady)
			}
		}
	})
}
