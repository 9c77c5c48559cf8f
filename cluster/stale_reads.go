package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kmsd/kmsd/cluster/internal/outage"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// A staleState is what a stale node serves.
type staleState struct {
	*fsm.Snapshot
	applied uint64 // of the node's own state machine, when the state was chosen
}

// StaleView returns the state for one request if this node serves stale reads, and otherwise nil. It
// does not block. The state contains every write that was acknowledged before the node's last proof.
func (n *Node) StaleView() *fsm.View {
	served := n.stale.served.Load()
	if served == nil || n.stale.stops.Load() > 0 {
		return nil
	}
	r := n.stale.current()
	if !r.Allows() || !n.isCutOff() || n.staleError() != nil || served.applied != n.applied.Load() {
		return nil
	}
	return served.StaleView(fsm.Staleness{Age: r.Age.Milliseconds(), Committed: max(r.Committed, served.applied)})
}

// ServedState is like State, but returns what a stale node serves.
func (n *Node) ServedState() *fsm.Snapshot {
	if served := n.stale.served.Load(); served != nil {
		return served.Snapshot
	}
	return n.State()
}

func (n *Node) isCutOff() bool { return n.isCutOffFor(outage.StaleAfter) }

// isCutOffFor reports whether this node knows no leader, and has had no proof or heartbeat for d.
func (n *Node) isCutOffFor(d time.Duration) bool {
	return n.clock.Boot()-time.Duration(n.stale.contact.Load()) >= d && n.knownLeader() == ""
}

// staleError returns why this node must not serve stale reads, whatever the age of its state.
func (n *Node) staleError() error {
	why := n.mayServe()
	unhealthy := n.unhealthy.Load()
	switch {
	case !isTransient(why):
		return why
	case n.departure.mayHaveLeft():
		return errLeaving
	case n.stateLoss.Load() != nil:
		return errStateLoss
	case n.history.Isolated():
		return errIsolated
	case unhealthy != nil:
		return *unhealthy
	}
	return n.Fenced()
}

// StartStaleReads lets this node serve stale reads during the next d, whenever it is cut off, regardless of the
// cluster's setting. It survives a restart. After a *awstypes.Error, nothing has changed.
func (n *Node) StartStaleReads(ctx context.Context, d time.Duration) error {
	s := &n.stale
	s.Lock()
	defer s.Unlock()
	n.takeProof()
	before := s.record.Load()
	now := n.reading()
	started, refusal := before.At(now).Start(d, now, now.Boot-n.started)
	if err := cmp.Or(n.staleError(), refusal); err != nil {
		return cannotServeStale(err)
	}
	s.reported = ""
	s.record.Store(&started)
	err := s.store()
	if err == nil {
		err = n.reviewStale(ctx)
	}
	if err != nil {
		s.record.Store(before)
		return cannotServeStale(errors.Join(err, s.store()))
	}
	return nil
}

func cannotServeStale(why error) error {
	return &awstypes.Error{Code: awstypes.CodeConflict, Message: fmt.Sprintf("This node cannot serve stale reads: %v.", why)}
}

// StopStaleReads undoes StartStaleReads, and overrides the cluster's setting until this node has proved
// its state current again. After an error, that holds only until the next restart.
func (n *Node) StopStaleReads(ctx context.Context) error {
	s := &n.stale
	s.stops.Add(1)
	defer s.stops.Add(-1)
	s.Lock()
	defer s.Unlock()
	n.takeProof()
	stopped := s.record.Load().Stop()
	s.record.Store(&stopped)
	if err := errors.Join(s.store(), n.reviewStale(ctx)); err != nil {
		return fmt.Errorf("%w: %w", awstypes.ErrOutcomeUnknown, err)
	}
	return nil
}

// StaleStatus describes a node's stale reads.
type StaleStatus struct {
	Serving bool
	// LastCurrent is when the node last proved its state current, or zero if that is unknown.
	LastCurrent time.Time
	// Until is when stale reads end unless contact returns, and StartedUntil when StartStaleReads does. Each
	// is zero if it is not in the future.
	Until, StartedUntil time.Time
	// Obstacle is why a node that is cut off, but otherwise able to serve, serves no stale reads. It is nil
	// for all other nodes.
	Obstacle error
}

// The obstacles that StartStaleReads cannot overcome. A StaleStatus.Obstacle may wrap them.
var (
	ErrClockBehind = outage.ErrClockBehind
	ErrStateTooOld = outage.ErrStateTooOld
)

// StaleStatus returns the state of this node's stale reads.
func (n *Node) StaleStatus() StaleStatus {
	now := n.reading()
	r := n.stale.record.Load().At(now)
	s := StaleStatus{Serving: n.StaleView() != nil}
	if r.Exists() {
		s.LastCurrent = r.LastCurrent()
	}
	if r.Allows() {
		s.Until = r.TimeAfter(r.Left())
	}
	if r.Remaining > 0 {
		s.StartedUntil = r.TimeAfter(r.Remaining)
	}
	if r.Exists() && n.isCutOff() && n.staleError() == nil {
		s.Obstacle = r.Obstacle(now, now.Boot-n.started)
	}
	return s
}

func (n *Node) staleGauge() float64 {
	if n.StaleView() == nil {
		return 0
	}
	return n.stale.current().Left().Seconds()
}

// staleUntil returns until when a member that has been silent for some time may serve under the cluster's
// setting, or zero.
func (n *Node) staleUntil(silent time.Duration) time.Time {
	config := n.machine.View().Config()
	return outage.MemberDeadline(n.clock.Wall(), silent, config.StaleReads, config.FormerStaleUntil)
}
