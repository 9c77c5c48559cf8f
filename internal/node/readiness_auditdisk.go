package node

import (
	"context"
	"encoding/json"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kmsd/kmsd/internal/sys/sleep"
	"github.com/kmsd/kmsd/kms"
)

const (
	// A node is not ready while its audit records have waited this long for the disk, because every call waits
	// with them. Where each record is synced, a slow disk needs longer.
	auditBlockedLimit     = 750 * time.Millisecond
	auditBlockedLimitSync = 2 * time.Second
	// auditPauseLimit applies instead if clients would probably wait on another node too. The audit log
	// counts as failed after the same time.
	auditPauseLimit = 10 * time.Second

	// auditDiskTopic asks a member for how long its records have waited. The answer is in nanoseconds, as JSON.
	auditDiskTopic = "disk"
	// auditDiskPoll is the delay between two such requests to a member, and auditDiskTimeout bounds each.
	auditDiskPoll    = 100 * time.Millisecond
	auditDiskTimeout = 2 * time.Second
)

var errAuditBlocked = errors.New("the audit log's disk does not respond")

// An auditDiskWatch tells a stalled audit disk, which clients should avoid, from a pause of storage that
// the nodes share, which they can only wait out.
//
// One other blocked member suffices for a pause, because the rest may be silent or of an earlier release.
type auditDiskWatch struct {
	limit   time.Duration
	blocked func() time.Duration // for how long this node's records have waited
	others  func() []string
	call    func(ctx context.Context, member, topic string, body []byte) ([]byte, error)

	// confirmed is set once another member has passed the limit too, until this node's disk resumes. The last
	// node to resume must keep its calls: so many have gathered that they can exhaust an SDK's retry quota.
	confirmed atomic.Bool
	// suspectedAt is when another member was last on its way to the limit.
	suspectedAt atomic.Pointer[time.Time]
}

func (n *Node) newAuditDiskWatch() *auditDiskWatch {
	w := &auditDiskWatch{limit: auditBlockedLimit, blocked: n.cfg.auditBlocked, others: n.cluster.OtherMembers, call: n.logCopies.Call}
	if n.cfg.AuditSync {
		w.limit = auditBlockedLimitSync
	}
	return w
}

// answerAuditDisk handles auditDiskTopic. An idle node would not notice a pause, so it probes its disk for the next answer.
func (n *Node) answerAuditDisk(context.Context, []byte) ([]byte, error) {
	n.cfg.auditProbe()
	return json.Marshal(n.cfg.auditBlocked())
}

// check returns an error if clients should stop waiting for this node's disk. It costs no I/O.
func (w *auditDiskWatch) check() error {
	blocked := w.blocked()
	if blocked < w.limit {
		return nil
	}
	if blocked < auditPauseLimit && (w.isShared() || len(w.others()) == 0) {
		return nil
	}
	return errAuditBlocked
}

// isShared reports whether another member's disk has paused too. A suspicion lasts long enough to be confirmed.
func (w *auditDiskWatch) isShared() bool {
	at := w.suspectedAt.Load()
	return w.confirmed.Load() || (at != nil && time.Since(*at) < w.limit)
}

// askAfter is how long records wait before the members are asked. It lets their answers arrive within the limit.
func (w *auditDiskWatch) askAfter() time.Duration { return w.limit / 3 }

func (w *auditDiskWatch) needsReports() bool {
	blocked := w.blocked()
	return blocked >= w.askAfter() && blocked < auditPauseLimit
}

// run asks the other members about their disks whenever this node's is blocked, until ctx is done.
func (w *auditDiskWatch) run(ctx context.Context) {
	for sleep.For(ctx, max(w.askAfter()-w.blocked(), auditDiskPoll)) {
		if w.needsReports() {
			w.pollOthers(ctx)
		}
	}
}

// pollOthers polls each member separately, so that a silent one delays no report, until none is needed.
func (w *auditDiskWatch) pollOthers(ctx context.Context) {
	defer w.confirmed.Store(false)
	var polls sync.WaitGroup
	defer polls.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for _, member := range w.others() {
		polls.Go(func() { w.poll(ctx, member) })
	}
	for w.needsReports() && ctx.Err() == nil {
		sleep.For(ctx, auditDiskPoll)
	}
}

func (w *auditDiskWatch) poll(ctx context.Context, member string) {
	for ctx.Err() == nil && !w.confirmed.Load() {
		theirs, err := w.ask(ctx, member)
		if errors.Is(err, kms.ErrUnavailable) { // earlier releases refuse the topic, and log each request
			return
		}
		if err == nil {
			w.noteReport(theirs)
		}
		sleep.For(ctx, auditDiskPoll)
	}
}

func (w *auditDiskWatch) ask(ctx context.Context, member string) (blocked time.Duration, err error) {
	ctx, cancel := context.WithTimeout(ctx, auditDiskTimeout)
	defer cancel()
	answer, err := w.call(ctx, member, auditDiskTopic, nil)
	if err != nil {
		return 0, err
	}
	err = json.Unmarshal(answer, &blocked)
	return blocked, err
}

// noteReport judges for how long a member's records have waited. Its first record may have come later than
// this node's, so a third of this node's wait is already suspicious.
func (w *auditDiskWatch) noteReport(theirs time.Duration) {
	switch {
	case theirs >= auditPauseLimit: // that disk has failed
	case theirs >= w.limit:
		w.confirmed.Store(true)
	case theirs >= max(w.blocked(), w.limit)/3:
		w.suspectedAt.Store(new(time.Now()))
	}
}
