package cluster

import (
	"time"

	"golang.org/x/sys/unix"

	"github.com/kmsd/kmsd/cluster/lease"
	"github.com/kmsd/kmsd/internal/sys/failpoint"
)

// A Clock provides a node's boot clock and wall clock. Implementations must be safe for concurrent
// use.
type Clock interface {
	// Boot returns the time since the machine booted, including time spent suspended. Read
	// freshness is based on this clock because it never jumps.
	Boot() time.Duration
	// Wall returns the wall clock time, which is used for certificates and for the timestamps of
	// commands. No decision depends solely on it.
	Wall() time.Time
}

// reading returns the current time on both clocks.
func (n *Node) reading() lease.Reading {
	return lease.Reading{Boot: n.clock.Boot(), Wall: n.clock.Wall().UnixMilli()}
}

type systemClock struct{}

// Boot reads a system clock that keeps running while the machine is suspended. Go's own monotonic
// clock may stop during a suspend.
func (systemClock) Boot() time.Duration {
	var ts unix.Timespec
	if err := readBootClock(&ts); err != nil {
		panic("kmsd: reading the boot clock: " + err.Error()) // fails only for an unknown clock
	}
	return failpoint.Boot(time.Duration(ts.Nano()))
}

func (systemClock) Wall() time.Time { return failpoint.Wall(time.Now()) }
