package consensus

import (
	"context"
	"fmt"
	"time"

	"github.com/kmsd/kmsd/internal/sys/sleep"
)

const (
	// TransferLimit is how long a leadership transfer may last. After an interrupted transfer, Raft
	// can stay in the transfer state forever (hashicorp/raft#696).
	TransferLimit = 10 * time.Second
	// writeSteps is the number of timer ticks in which a write's duration is measured.
	writeSteps = 10
)

// TransferPending reports that Raft has rejected a proposal because of a leadership transfer. It stops the
// node if no proposal has been committed for too long since the first such report.
func (n *Raft) TransferPending() {
	now := int64(n.cfg.Boot())
	if n.transferSince.CompareAndSwap(0, now) {
		return
	}
	if since := n.transferSince.Load(); since != 0 && time.Duration(now-since) > TransferLimit {
		n.cfg.Fail(fmt.Errorf("the leadership transfer has taken more than %v", TransferLimit))
	}
}

// TransferEnded reports that no leadership transfer is pending.
func (n *Raft) TransferEnded() { n.transferSince.Store(0) }

// WatchWrite calls fail if a write to the log is not done within limit and this node leads. A leader whose
// disk has stalled keeps sending heartbeats, so the others would never elect a new one (hashicorp/raft#503,
// #614). WatchWrite counts ticks rather than elapsed time, so a pause of the whole process or machine, which
// the disk did not cause, counts as only one or two ticks.
func WatchWrite(limit time.Duration, leads func() bool, fail func(error)) (done func()) {
	ctx, cancel := context.WithCancel(context.Background())
	timer := time.AfterFunc(limit/writeSteps, func() {
		for range writeSteps - 1 {
			if !sleep.For(ctx, limit/writeSteps) {
				return
			}
		}
		if leads() {
			fail(fmt.Errorf("writing to the log took longer than %v on the leader", limit))
		}
	})
	return func() {
		timer.Stop()
		cancel()
	}
}
