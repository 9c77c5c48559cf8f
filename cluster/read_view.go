package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kmsd/kmsd/cluster/lease"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

const (
	// minorityTimeout bounds the wait for a proof of freshness on a node that has no contact with a
	// majority. electionTimeout bounds it on a node that does, and is long enough for a repeated
	// election.
	minorityTimeout = lease.Silence
	electionTimeout = 5 * time.Second
	// settleTimeout bounds the wait for an index to become stable. It allows for a new leader
	// waiting out the previous leader's leases.
	settleTimeout = electionTimeout + lease.Length + lease.Margin
	// leasePollInterval is how often a waiting call asks the leader again.
	leasePollInterval = 50 * time.Millisecond
)

// View returns the state for one request. The state contains every write that was acknowledged
// before the call. View first proves this and then loads the state; in the opposite order, the
// state could be older than the proof.
//
// The proof is this node's lease, which is free, or else the leader's index (ReadIndex). If neither
// is available, View waits for up to one second, or for up to five while the node has contact with
// a majority of the voters, because they will elect a leader. After that, or when ctx is done, it
// returns awstypes.ErrUnavailable.
func (n *Node) View(ctx context.Context) (*fsm.View, error) {
	if n.mayServe() == nil {
		n.metrics.byLease.Inc()
		return n.machine.View(), nil
	}
	ctx, cancel := n.withTimeout(ctx, electionTimeout)
	defer cancel()
	began := n.clock.Boot()
	for {
		seen := n.leaseChanges.Load()
		why := n.mayServe()
		if why == nil {
			n.metrics.byLease.Inc()
			return n.machine.View(), nil
		}
		if isTransient(why) {
			err := n.readIndex(ctx)
			if err == nil && isTransient(n.mayServe()) {
				n.metrics.byIndex.Inc()
				return n.machine.View(), nil
			}
		}
		if ctx.Err() != nil || !isTransient(why) || n.clock.Boot()-began >= minorityTimeout && !n.stall.hearsMajority() {
			n.metrics.unproved.Inc()
			return nil, fmt.Errorf("%w: %w", awstypes.ErrUnavailable, why)
		}
		n.awaitLease(ctx, seen)
	}
}

// awaitLease waits briefly for this node's leases to change after the change count seen.
func (n *Node) awaitLease(ctx context.Context, seen uint64) {
	ctx, cancel := context.WithTimeout(ctx, leasePollInterval)
	defer cancel()
	_ = n.leaseChanges.Wait(ctx, seen+1) // View checks again
}

var (
	errFailed   = errors.New("the node has failed")
	errStopping = errors.New("the node is stopping")
	errLeaving  = errors.New("the node is leaving the cluster")
	errNoServe  = errors.New("the node is starting")
)

// mayServe returns nil if this node has a lease to serve reads from its state now.
func (n *Node) mayServe() error {
	switch {
	case n.closing.Load():
		return errStopping
	case n.departure.isLeaving():
		return errLeaving
	case n.fatal.failed.Load():
		return errFailed
	}
	leases := n.leases.Load()
	if leases == nil {
		return lease.ErrNone
	}
	return leases.Fault(n.reading(), n.applied.Load())
}

// isTransient reports whether a reason for having no lease is temporary, in which case the node may
// serve with ReadIndex or soon get a new lease. It is also true for nil.
func isTransient(why error) bool {
	return !errors.Is(why, errStopping) && !errors.Is(why, errLeaving) && !errors.Is(why, errFailed)
}

// Ready returns nil if requests should be routed to this node, and the reason otherwise. It does
// not block. A node that could serve a few seconds ago and has contact with a majority counts as
// ready: requests wait there for the next leader, and no other node could serve them sooner.
func (n *Node) Ready() error {
	select {
	case <-n.handlersSet:
	default:
		return errNoServe
	}
	if err := n.Fenced(); err != nil {
		return err
	}
	if err := n.healthError(); err != nil && !n.servesDespite(err) {
		return err
	}
	why := n.mayServe()
	if why != nil && n.history.Isolated() {
		return errIsolated
	}
	if lost := n.checkStateLoss(); lost != nil {
		return lost
	}
	if isTransient(why) {
		if why != nil && n.stall.isStuck() { // a leader exists, so other nodes can serve
			return fmt.Errorf("%w: it applies no log entries", errBehind)
		}
		now, until := n.clock.Boot(), time.Duration(n.servableUntil.Load())
		if why == nil || now < until || (now < until+electionTimeout && n.stall.hearsMajority()) {
			return n.vote.check(n)
		}
		if n.stall.isCatchingUp() {
			return fmt.Errorf("%w: it is catching up", errBehind)
		}
	}
	return why
}

// CannotServe reports whether clients should give up this node for another: it is not ready, and has no
// lease. A node that serves stale reads, or is about to, keeps its clients, because it cannot know that
// another node is current. CannotServe does not block.
func (n *Node) CannotServe() bool {
	if n.Fenced() != nil {
		return true
	}
	if n.mayServe() == nil || n.Ready() == nil {
		return false
	}
	hasLeader := n.stall.isStuck() || n.stall.isCatchingUp()
	expectsStaleReads := !hasLeader && n.stale.current().Allows() && n.staleError() == nil
	return !expectsStaleReads
}

// Settle is the read barrier. It waits until index is stable, which means that no node can still
// serve an older state. It returns awstypes.ErrUnavailable if that takes longer than a failover should,
// if ctx is done, or if the node stops.
func (n *Node) Settle(ctx context.Context, index uint64) error {
	if n.stable.Load() >= index && !n.fatal.failed.Load() {
		return nil
	}
	ctx, cancel := n.withTimeout(ctx, settleTimeout)
	defer cancel()
	began := n.clock.Boot()
	defer func() { n.metrics.barrierWait.Observe((n.clock.Boot() - began).Seconds()) }()
	if err := n.stable.Wait(ctx, index); err != nil || n.fatal.failed.Load() {
		return fmt.Errorf("%w: index %d is not acknowledged", awstypes.ErrUnavailable, index)
	}
	return nil
}

// withTimeout returns a context that is also canceled after d or when the node stops.
func (n *Node) withTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(ctx, d)
	stop := context.AfterFunc(n.ctx, cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}
