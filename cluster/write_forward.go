package cluster

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"time"

	"github.com/kmsd/kmsd/cluster/peernet"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/sys/sleep"
)

const (
	// forwardTimeout bounds all attempts for one call.
	forwardTimeout = 10 * time.Second
	// attemptTimeout bounds one attempt. It is longer than a write can wait for the lease of an
	// unreachable member to expire.
	attemptTimeout = 4 * time.Second
	// forwardRetryDelay is the delay between attempts.
	forwardRetryDelay = 25 * time.Millisecond
	// writeSyncs is how many syncs a write may wait for: the current one and its own, on the leader and on a follower.
	writeSyncs = 4
	// attemptSyncs extends the timeouts of an attempt on slow disks, by two commits and an audit record. An abandoned
	// command still commits: its retry would queue behind it, and other writes would conflict with it.
	attemptSyncs = 2*writeSyncs + 2
)

// Forward executes a call on the leader, which may be this node. It returns the reply after this
// node has applied the log entry that the reply depends on, unless the node is stuck.
//
// While the outcome is unknown, Forward resends the same bytes, so Handlers.Execute must detect
// retries. It gives up after ten seconds, or after four on a node that hears neither a leader nor a majority,
// so that the client can try another. It also gives up if isAbandoned, which may be nil, returns true
// after a wait for its turn, or between two attempts. It then returns awstypes.ErrUnavailable if no leader can have proposed
// anything, and awstypes.ErrOutcomeUnknown otherwise. All other errors come from Execute.
func (n *Node) Forward(ctx context.Context, call []byte, isAbandoned func() bool) ([]byte, error) {
	ctx, cancel := n.withTimeout(ctx, forwardTimeout)
	defer cancel()
	began := n.clock.Boot()
	leave, err := n.pacer.enter(ctx, len(call), n.raft.SyncTime(), isAbandoned)
	if err != nil {
		return nil, err
	}
	var committed, ambiguous, fresh bool
	defer func() { leave(committed) }()
	for {
		reply, index, err := n.attempt(ctx, call, fresh)
		switch {
		case err == nil:
			// Giving up is safe: the call has succeeded, and this node rejects reads while its state is behind.
			n.stall.awaitApplied(ctx, index)
			committed = index > 0
			return reply, nil
		case errors.Is(err, awstypes.ErrOutcomeUnknown):
			ambiguous = true
		case !errors.Is(err, awstypes.ErrNotLeader) && !errors.Is(err, awstypes.ErrUnavailable):
			return nil, err
		}
		n.metrics.retries.Inc()
		fresh = errors.Is(err, errNoReply)
		cutOff := !n.stall.follows() && !n.stall.hearsMajority()
		givesUp := cutOff && n.clock.Boot()-began >= attemptTimeout
		if givesUp || !sleep.For(ctx, forwardRetryDelay) || (isAbandoned != nil && isAbandoned()) {
			// Do not wrap err: the last attempt may have proposed nothing although an earlier one
			// did.
			return nil, fmt.Errorf("%w: %v", outcomeError(ambiguous), err)
		}
	}
}

func outcomeError(ambiguous bool) error {
	if ambiguous {
		return awstypes.ErrOutcomeUnknown
	}
	return awstypes.ErrUnavailable
}

// errNoReply is returned when a connection delivered no reply.
var errNoReply = errors.New("no reply")

// attempt sends the call once to the current leader.
func (n *Node) attempt(ctx context.Context, call []byte, fresh bool) ([]byte, uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout+attemptSyncs*n.raft.SyncTime())
	defer cancel()
	_, leader := n.raft.LeaderWithID()
	switch {
	case ctx.Err() != nil || n.closing.Load():
		return nil, 0, awstypes.ErrUnavailable
	case n.lead.Load() != nil:
		return n.execute(ctx, call)
	case leader == "" || string(leader) == n.id:
		return nil, 0, awstypes.ErrNotLeader
	}
	status, body, err := n.callLeader(ctx, string(leader), kindForward, call, fresh)
	if err != nil {
		return nil, 0, err
	}
	return decodeOutcome(status, body)
}

// callLeader sends a request to the member that this node considers the leader. It stops waiting
// once another leader is known. Errors wrap errNoReply and indicate whether the request may have
// arrived.
func (n *Node) callLeader(ctx context.Context, member string, kind peernet.Kind, body []byte, fresh bool) (peernet.Status, []byte, error) {
	ctx, cancel := n.leaderWatch.bound(ctx, member)
	defer cancel()
	status, reply, sent, err := n.callPool.Call(ctx, member, kind, body, fresh)
	if err != nil {
		n.lostCall.Store(&lostCall{member, n.clock.Boot()})
		return 0, nil, fmt.Errorf("%w: %w: %w", outcomeError(sent), errNoReply, err)
	}
	return status, reply, nil
}

// execute runs a call on this node.
func (n *Node) execute(ctx context.Context, call []byte) (reply []byte, index uint64, err error) {
	defer n.recoverCall(&err)
	if n.closing.Load() || n.fatal.failed.Load() {
		return nil, 0, awstypes.ErrUnavailable
	}
	select {
	case <-n.handlersSet:
		n.stall.writes.begin()
		defer func() { n.stall.writes.end(index, err) }()
		return n.handlers.Execute(ctx, call)
	default:
		return nil, 0, awstypes.ErrUnavailable
	}
}

// errPanicked is returned for a call whose handler panicked. The call may have taken effect. It is not
// retried, because it would probably panic again.
var errPanicked = errors.New("the call panicked")

// recoverCall turns a panic into errPanicked, so that one request cannot stop the leader and then
// each of its successors. The logged stack contains addresses but no data.
func (n *Node) recoverCall(err *error) {
	if v := recover(); v != nil {
		n.log.Error("a forwarded call panicked", "panic", v, "stack", string(debug.Stack()))
		*err = errPanicked
	}
}
