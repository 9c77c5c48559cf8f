package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/kmsd/kmsd/cluster/lease"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/sys/durable"
)

// fileProof holds a proofRecord.
const fileProof = "proof.json"

const maxStaleAge = fsm.MaxStaleReads * time.Millisecond

// A proofRecord says when this node last proved its state current, and how long it may serve that state.
// The zero value allows nothing.
type proofRecord struct {
	// Seen is the wall clock time to which Age and Started refer, in milliseconds since 1970.
	Seen int64         `json:"seen"`
	Age  time.Duration `json:"age"`
	// Committed is a log index that is committed, and Limit the setting stale-reads at that index.
	Committed uint64        `json:"committed"`
	Limit     time.Duration `json:"limit,omitempty"`
	// Started is what remains of StartStaleReads. Stopped is set from StopStaleReads until the next proof.
	Started time.Duration `json:"started,omitempty"`
	Stopped bool          `json:"stopped,omitempty"`
	// Unreported is set if StateCurrent must be reported when contact returns.
	Unreported bool `json:"unreported,omitempty"`

	boot   time.Duration // the boot clock at Seen, or when the record was loaded
	loaded bool          // only the wall clock knows how long the node was down
	behind bool          // the wall clock was behind Seen at the start, and is still wrong when it has run past it
}

// at returns the record as of now. Of the two clocks, it goes by the one that has advanced further.
func (r proofRecord) at(now lease.Reading) proofRecord {
	const longest = 100 * 365 * 24 * time.Hour // keeps a wrong clock from causing an overflow
	passed := min(longest, max(now.Boot-r.boot, time.UnixMilli(now.Wall).Sub(time.UnixMilli(r.Seen))))
	least := r.Seen
	if r.behind {
		least += (now.Boot - r.boot).Milliseconds()
	}
	r.Age, r.boot = min(longest, r.Age+passed), now.Boot
	if r.Started > 0 {
		r.Started = max(0, r.Started-passed)
	}
	if r.Seen, r.loaded = now.Wall, r.loaded && now.Wall < least; r.loaded {
		r.Seen = least
	}
	return r
}

// provedAt returns the record after a proof.
func (r proofRecord) provedAt(now lease.Reading) proofRecord {
	r = r.at(now)
	r.Seen, r.Age, r.Stopped, r.loaded = now.Wall, 0, false, false
	return r
}

// withOperatorsClock returns the record for StartStaleReads. An earlier start with a fast clock leaves Seen in the
// future, so the clock is accepted if it was past the last proof when this process started. r must be a result of at.
func (r proofRecord) withOperatorsClock(now lease.Reading, uptime time.Duration) proofRecord {
	proved := time.UnixMilli(r.Seen).Add(-r.Age)
	age := time.UnixMilli(now.Wall).Sub(proved)
	if r.loaded && age >= uptime {
		r.Seen, r.Age = now.Wall, age
		r.loaded = false
	}
	return r
}

// check returns why not even an operator can allow stale reads. Like left, it needs a result of at.
func (r proofRecord) check() error {
	switch {
	case r.Committed == 0:
		return errors.New("it has no record of when its state was last current, which needs cluster version 11")
	case r.loaded:
		return fmt.Errorf("%w: the time is at least %s", ErrClockBehind, r.time(-r.Age).Format(time.RFC3339))
	case r.Age >= maxStaleAge:
		return fmt.Errorf("%w: it was last current at %s", ErrStateTooOld, r.time(-r.Age).Format(time.RFC3339))
	}
	return nil
}

// left returns for how long the node may still serve stale reads.
func (r proofRecord) left() time.Duration {
	if r.Stopped || r.check() != nil {
		return 0
	}
	return max(r.Limit-r.Age, min(r.Started, maxStaleAge-r.Age))
}

// obstacle returns why no time is left, or nil. Its arguments are those of withOperatorsClock.
func (r proofRecord) obstacle(now lease.Reading, uptime time.Duration) error {
	switch refusal := r.withOperatorsClock(now, uptime).check(); {
	case r.left() > 0:
		return nil
	case refusal != nil:
		return refusal
	case r.loaded:
		return errors.New("its clock is behind the time that it had before the restart")
	case r.Stopped:
		return errors.New("they were stopped")
	case r.Limit > 0:
		return errors.New("they have expired: its state was last current at " + r.time(-r.Age).Format(time.RFC3339))
	}
	return errors.New("the setting stale-reads is off")
}

// time returns Seen plus d, in whole seconds.
func (r proofRecord) time(d time.Duration) time.Time {
	return time.UnixMilli(r.Seen).Add(d).UTC().Truncate(time.Second)
}

// isOutdatedBy reports whether the stored record r should be replaced by next, which is that of a node
// that is current or serves stale reads.
func (r proofRecord) isOutdatedBy(next proofRecord) bool {
	every := time.Minute
	switch {
	case r.Committed == 0 || r.loaded || r.Limit != next.Limit || r.Stopped != next.Stopped || r.Unreported != next.Unreported:
		return true
	case r.Age > next.Age+lease.Length: // contact has returned
		return true
	case (time.UnixMilli(next.Seen).Sub(time.UnixMilli(r.Seen)) - (next.boot - r.boot)).Abs() > lease.Length: // the clock was set
		return true
	case next.Limit > 0 && r.Committed != next.Committed:
		every = time.Second // a restarted node encrypts only under keys up to that index
	case next.Limit > 0:
		every = min(every, next.Limit/10)
	}
	return next.boot-r.boot >= every
}

// readProof returns the zero record if the file is missing or damaged.
func (n *Node) readProof() (r proofRecord) {
	if err := n.dir.readJSON(fileProof, &r); err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			n.log.Warn("this node cannot serve stale reads until it has had contact with a leader", "err", err)
		}
		return proofRecord{}
	}
	r.boot, r.loaded, r.behind = n.clock.Boot(), true, n.reading().Wall < r.Seen
	return r
}

// loadProof is called after Raft's files are opened. The record does not describe the files of a resync.
func (n *Node) loadProof() (err error) {
	s, r := &n.stale, n.readProof()
	if n.stateLoss.Load() != nil && r.Committed != 0 {
		r, err = proofRecord{Unreported: r.Unreported}, durable.Remove(n.dir.path(fileProof))
	}
	s.stored = r
	s.record.Store(&r)
	s.contact.Store(int64(n.clock.Boot()))
	return err
}

// currentProof returns the record as of now.
func (n *Node) currentProof() proofRecord { return n.stale.record.Load().at(n.reading()) }

// storeProof writes the record. The caller must hold n.stale's lock.
func (n *Node) storeProof() error {
	r := n.currentProof()
	err := n.dir.writeChecked(fileProof, r)
	if err == nil {
		n.stale.stored = r
	}
	return err
}
