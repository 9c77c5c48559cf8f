package cluster

import (
	"context"
	"time"

	"github.com/kmsd/kmsd/fsm"
)

// firstLeaderTimeout is how long a starting node waits for a leader before it suspects that the
// members have moved.
const firstLeaderTimeout = 5 * time.Second

// A discoveryWatch notices that a starting node finds no leader, as after the members have moved.
type discoveryWatch struct {
	localNode
	applied     *watermark // the index of the applied state
	knownLeader func() string

	nextWarning time.Duration // on the boot clock
}

// staysLeaderless waits until the node has a state or ctx is done, and then returns false. It returns true
// if no leader appears to send the state.
func (w *discoveryWatch) staysLeaderless(ctx context.Context) bool {
	for {
		attempt, cancel := context.WithTimeout(ctx, firstLeaderTimeout)
		hasState := awaitGenesis(attempt, w.machine, w.applied)
		cancel()
		if hasState || ctx.Err() != nil {
			return false
		}
		if w.knownLeader() == "" {
			return true
		}
	}
}

// logUnanswered logs why gossip does not find the other members. It logs only while the node has no
// leader, and at most once a minute. Calls must not overlap.
func (w *discoveryWatch) logUnanswered(err error) {
	now := w.clock.Boot()
	if now < w.nextWarning || w.knownLeader() != "" {
		return
	}
	w.nextWarning = now + repeatEvery
	w.log.Warn("this node has no leader and cannot reach some members: if their addresses have changed, set cluster.peers to the new ones",
		"err", err)
}

// awaitGenesis waits until the cluster's first command is applied. It returns false if ctx is done first.
func awaitGenesis(ctx context.Context, machine *fsm.Machine, applied *watermark) bool {
	for index := uint64(1); machine.View().Meta() == nil; index = applied.Load() + 1 {
		if applied.Wait(ctx, index) != nil {
			return false
		}
	}
	return true
}
