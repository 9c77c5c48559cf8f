package outage

import (
	"errors"
	"fmt"
	"time"

	"github.com/kmsd/kmsd/cluster/lease"
	"github.com/kmsd/kmsd/fsm"
)

// StaleAfter is how long a node must be cut off before it serves stale reads. It outlasts an election.
const StaleAfter = 10 * time.Second

// maxAge is the age at which a state is no longer served, whatever an operator allows.
const maxAge = fsm.MaxStaleReads * time.Millisecond

// The obstacles that an operator's Start cannot overcome.
var (
	ErrClockBehind = errors.New("its clock has gone back during the restart")
	ErrStateTooOld = errors.New("its state is more than 72 hours old")
	errNoProof     = errors.New("it has no record of when its state was last current")
)

// Exists reports whether the record holds a proof.
func (p Proof) Exists() bool { return p.Committed != 0 }

// IsRecent reports whether the proof is no older than a lease, as it is while the node has contact.
func (p Proof) IsRecent() bool { return p.Age <= lease.Length }

// check returns why neither the setting nor an operator can allow stale reads, or nil.
func (p Proof) check() error {
	switch {
	case !p.Exists():
		return errNoProof
	case p.downtimeUnknown:
		return fmt.Errorf("%w: the time is at least %s", ErrClockBehind, p.LastCurrent().Format(time.RFC3339))
	case p.Age >= maxAge:
		return fmt.Errorf("%w: it was last current at %s", ErrStateTooOld, p.LastCurrent().Format(time.RFC3339))
	}
	return nil
}

// Left returns for how long the node may still serve stale reads.
func (p Proof) Left() time.Duration {
	if p.Stopped || p.check() != nil {
		return 0
	}
	bySetting := p.Limit - p.Age
	byOperator := min(p.Remaining, maxAge-p.Age)
	return max(bySetting, byOperator)
}

// Allows reports whether any time is left for stale reads.
func (p Proof) Allows() bool { return p.Left() > 0 }

// Obstacle returns why no time is left, or nil. It prefers a reason for which Start would fail too.
func (p Proof) Obstacle(now lease.Reading, uptime time.Duration) error {
	if p.Allows() {
		return nil
	}
	if err := p.acceptClock(now, uptime).check(); err != nil {
		return err
	}
	switch {
	case p.downtimeUnknown:
		return errors.New("its clock is behind the time that it had before the restart")
	case p.Stopped:
		return errors.New("they were stopped")
	case p.Limit > 0:
		return errors.New("they have expired: its state was last current at " + p.LastCurrent().Format(time.RFC3339))
	}
	return errors.New("the setting stale-reads is off")
}

// LastCurrent returns the time of the proof, in whole seconds.
func (p Proof) LastCurrent() time.Time { return p.TimeAfter(-p.Age) }

// TimeAfter returns AsOf plus d, in whole seconds.
func (p Proof) TimeAfter(d time.Duration) time.Time {
	return time.UnixMilli(p.AsOf).Add(d).UTC().Truncate(time.Second)
}

// MemberDeadline returns until when another member, which has been silent for some time, may serve stale reads
// under the cluster's setting. It returns zero if the member is in contact or that time has passed.
//
// setting is in milliseconds. formerUntil is the deadline under earlier settings, which the member may still go by.
func MemberDeadline(now time.Time, silent time.Duration, setting, formerUntil int64) time.Time {
	lastProof := now.Add(lease.Length - silent) // its lease outlasted its last reply
	until := time.UnixMilli(max(lastProof.UnixMilli()+setting, formerUntil))
	if silent <= lease.Length || until.Before(now) {
		return time.Time{}
	}
	return until.UTC().Truncate(time.Second).Add(time.Second)
}
