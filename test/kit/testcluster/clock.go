package testcluster

import (
	"sync/atomic"
	"time"
)

// Clock is a node's clock. It follows package time, plus offsets that the test sets.
type Clock struct {
	booted time.Time
	shared *atomic.Int64 // the offset of all nodes' wall clocks, in nanoseconds
	skew   atomic.Int64  // the offset of this node's wall clock, in nanoseconds
	uptime atomic.Int64  // the offset of the boot clock, in nanoseconds
}

// Boot returns the machine's uptime.
func (c *Clock) Boot() time.Duration {
	return time.Since(c.booted) + time.Duration(c.uptime.Load())
}

// Wall returns the wall clock time.
func (c *Clock) Wall() time.Time {
	return time.Now().Add(time.Duration(c.shared.Load() + c.skew.Load()))
}

// SetSkew sets how far the wall clock is ahead of those of the other nodes.
func (c *Clock) SetSkew(ahead time.Duration) { c.skew.Store(int64(ahead)) }

// AddUptime adds d to the machine's uptime. While the node is running, this is only safe in a
// single-node cluster.
func (c *Clock) AddUptime(d time.Duration) { c.uptime.Add(int64(d)) }

// Advance makes all wall clocks jump ahead by d. Timers are not affected.
func (c *Cluster) Advance(d time.Duration) { c.clockOffset.Add(int64(d)) }
