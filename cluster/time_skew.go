package cluster

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/kmsd/kmsd/cluster/internal/clocks"
	"github.com/kmsd/kmsd/cluster/lease"
)

// medianRetention is how long the last median is used when too few clocks are known. A node with
// a wrong clock may just have replaced a dead leader, whose writes are still being retried.
const medianRetention = forwardTimeout + attemptTimeout

var errSkew = errors.New("the wall clock differs from the other nodes' by more than 60 seconds")

// A medianClock holds the last median of the members' wall clocks that this node has learned.
type medianClock struct {
	last atomic.Pointer[lease.Reading] // nil if it is unknown
}

// note stores the median that the leader has computed. 0 means that the leader knows too few clocks.
func (c *medianClock) note(wall int64, now time.Duration) {
	if wall != 0 {
		c.last.Store(&lease.Reading{Wall: wall, Boot: now})
		return
	}
	last := c.last.Load()
	if last != nil && now-last.Boot > medianRetention {
		c.last.CompareAndSwap(last, nil)
	}
}

// skew returns how far this node's wall clock is ahead of the median, or 0 if that is unknown. Its
// accuracy is limited by the latency of a heartbeat.
func (n *Node) skew() time.Duration {
	median := n.medianClock.last.Load()
	if median == nil {
		return 0
	}
	return clocks.Skew(*median, n.reading())
}

// skew returns how far the leader's wall clock is ahead, for deciding who should lead. Unlike Node.skew, it
// makes an estimate if there is no median.
func (l *leadership) skew() time.Duration {
	if l.n.medianClock.last.Load() != nil {
		return l.n.skew()
	}
	return l.sampleClocks().LeaderSkew(l.n.clock.Wall(), l.n.machine.View().Time())
}

// rejectsWrites reports whether the leader's clock is too wrong for the timestamps of records. It returns false if no
// other voter is reachable and healthy, so that the cluster always has a node that takes writes.
func (l *leadership) rejectsWrites() bool {
	return clocks.IsTooSkewedToWrite(l.skew()) && l.sampleClocks().HasHealthyVoter()
}

// refusesDate reports whether the leader rejects a client's command because of its own clock. A new leader
// first learns the other clocks.
func (l *leadership) refusesDate(ctx context.Context, wall int64) bool {
	if l.confirmedTime.Load() == 0 {
		l.confirmTime(ctx, wall)
	}
	return l.rejectsWrites()
}
