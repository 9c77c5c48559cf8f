package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/kmsd/kmsd/cluster/lease"
	"github.com/kmsd/kmsd/cluster/peernet"
	"github.com/kmsd/kmsd/cluster/trust"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/sys/sleep"
)

// A departure ends a node's own membership, when the node leaves or learns that it was removed. It is
// safe for concurrent use.
type departure struct {
	localNode
	certs   *certStore
	peers   *peerTable
	network peernet.Network
	// mayLeave returns an error if the cluster could not continue without this node.
	mayLeave func(context.Context) error
	// resign returns once this node is not the leader.
	resign func(context.Context) error
	// askLeaderOnce sends the leader a request without retrying, over a new connection if fresh is set.
	askLeaderOnce func(ctx context.Context, attempt int, kind peernet.Kind, body []byte, fresh bool) ([]byte, uint64, error)
	// removalMark returns what the file REMOVED must say about this node's history.
	removalMark func() string
	// stop stops the node.
	stop func(exitCode int, why error)

	mu        sync.Mutex // held during leave
	leaving   atomic.Bool
	left      atomic.Bool
	unknownAt atomic.Int64 // boot time in ns of an attempt to leave with unknown outcome, or 0
}

// isLeaving reports whether the node has stopped serving in order to leave.
func (d *departure) isLeaving() bool { return d.leaving.Load() }

// mayHaveLeft reports whether the outcome of an attempt to leave is still unknown.
func (d *departure) mayHaveLeft() bool { return d.unknownAt.Load() != 0 }

// hasLeft reports whether the node has left, so that its keys and its log must be erased.
func (d *departure) hasLeft() bool { return d.left.Load() }

// leave removes this node from the cluster and stops it, as Node.Leave describes.
func (d *departure) leave(ctx context.Context, force bool, retire func(context.Context) error) error {
	locked := d.mu.TryLock()
	if !locked {
		return &awstypes.Error{Code: awstypes.CodeConflict, Message: "The node is already leaving."}
	}
	defer d.mu.Unlock()
	statement, err := d.withdraw(ctx, force, retire)
	if err != nil {
		if errors.Is(err, awstypes.ErrOutcomeUnknown) {
			d.unknownAt.Store(int64(d.clock.Boot()))
		}
		d.leaving.Store(false)
		return err
	}
	d.recordRemoval(statement, ErrLeft)
	return nil
}

// withdraw stops serving and has the leader remove this node. It returns the removal statement,
// which is empty for the last member.
func (d *departure) withdraw(ctx context.Context, force bool, retire func(context.Context) error) ([]byte, error) {
	alone := len(d.machine.View().Nodes()) == 1
	switch {
	case alone && !force:
		return nil, &awstypes.Error{Code: awstypes.CodeQuorum, Message: "The node is the last member of its cluster and cannot leave. Nothing was changed."}
	case alone:
		return nil, nil
	}
	if !force { // check first, so that a rejection drains nothing
		if err := d.dir.checkErasable(d.machine.Snapshot()); err != nil {
			return nil, err
		}
		if err := d.mayLeave(ctx); err != nil {
			return nil, err
		}
	}
	if err := retire(ctx); err != nil {
		return nil, err
	}
	if err := d.resign(ctx); err != nil {
		return nil, err
	}
	d.leaving.Store(true)
	return d.requestOwnRemoval(ctx, force)
}

// requestOwnRemoval asks the leader to remove this node, which has stopped serving. The leader then
// closes the connection, so the reply may be lost. In that case the node asks the members for its
// signed removal statement. If the reply does arrive, it is sufficient.
func (d *departure) requestOwnRemoval(ctx context.Context, force bool) ([]byte, error) {
	request := encodeCBOR(removeRequest{ID: d.id, Force: force})
	ctx, cancel := context.WithTimeout(ctx, 2*forwardTimeout)
	defer cancel()
	removed := false
	for attempt := 0; ; attempt++ {
		err := d.resign(ctx) // it may have been elected again
		if err != nil && attempt == 0 {
			return nil, err
		}
		if err == nil {
			_, _, err = d.askLeaderOnce(ctx, attempt, kindRemove, request, attempt > 0)
		}
		if known, ok := errors.AsType[*awstypes.Error](err); ok {
			return nil, known
		}
		removed = removed || err == nil
		for _, member := range d.peers.otherIDs() {
			statement, askErr := d.askRemoval(ctx, d.peers.resolve(member))
			if askErr == nil && statement != nil {
				return statement, nil
			}
		}
		if sleep.For(ctx, forwardRetryDelay) {
			continue
		}
		if removed {
			return nil, nil
		}
		return nil, fmt.Errorf("%w: %v", awstypes.ErrOutcomeUnknown, err)
	}
}

// clearFailedLeave is called when a leader grants this node a lease for a reply that the node sent
// at asked. If an attempt to leave had an unknown outcome before that time, the attempt has failed
// and the node is still a member. The caller must hold the lock of the leases.
func (d *departure) clearFailedLeave(asked lease.Reading) {
	if int64(asked.Boot) > d.unknownAt.Load() {
		d.unknownAt.Store(0)
	}
}

// askRemoval asks the first node that answers at these addresses whether this node was
// removed. It returns the verified statement, or nil if that node has none.
func (d *departure) askRemoval(ctx context.Context, addrs []string) ([]byte, error) {
	var last error = peernet.ErrNoAddress
	for _, addr := range addrs {
		reply, err := d.askRemovalAt(ctx, addr)
		switch {
		case err != nil:
			last = err
		case len(reply.Statement) == 0:
			return nil, nil
		default:
			return reply.Statement, d.certs.current().VerifyRemoval(d.id, reply.Statement)
		}
	}
	return nil, last
}

// askRemovalAt asks the node at addr whether this node was removed.
func (d *departure) askRemovalAt(ctx context.Context, addr string) (*joinReply, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	c, err := dialJoin(ctx, d.network, addr, trust.AskClient(d.clock.Wall))
	if err != nil {
		return nil, err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { _ = c.NetConn().Close() })()
	return exchangeJoin(c, &joinRequest{NodeID: d.id})
}

// recordRemoval records on disk that this node is no longer a member, and stops the node.
func (d *departure) recordRemoval(statement []byte, why error) {
	text := fmt.Appendf(nil, "node %s of cluster %s\nstatement %x\n", d.id, d.clusterID, statement)
	if why == ErrLeft {
		d.left.Store(true)
	}
	if d.left.Load() {
		text = append(text, markEraseKept+markLeft...)
	} else {
		text = append(text, d.removalMark()...)
	}
	if err := d.dir.write(fileRemoved, text); err != nil {
		d.left.Store(false) // so that the keys are kept: the next start needs them to ask again
		d.stop(ExitRestart, fmt.Errorf("recording this node's removal: %w", err))
		return
	}
	d.stop(0, why)
}
