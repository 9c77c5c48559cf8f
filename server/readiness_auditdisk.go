package server

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kmsd/kmsd/internal/sys/sleep"
)

const (
	// A node is not ready while its audit records have waited this long for the disk, because every call waits
	// with them. Where each record is synced, a slow disk needs longer.
	auditBlockedLimit     = 750 * time.Millisecond
	auditBlockedLimitSync = 2 * time.Second
	// auditPauseLimit applies instead if clients would probably wait on every other node too. The audit log
	// counts as failed after the same time.
	auditPauseLimit = 10 * time.Second

	// auditDiskTopic asks a member for how long its records have waited. The answer is in nanoseconds, as JSON.
	auditDiskTopic = "disk"
	// auditDiskPoll is the delay between two such requests to a member, and auditDiskTimeout bounds each.
	auditDiskPoll    = 100 * time.Millisecond
	auditDiskTimeout = 2 * time.Second
)

var errAuditBlocked = errors.New("the audit log's disk does not respond")

// An auditDiskWatch tells a stalled or slow audit disk, which clients should avoid, from a pause of storage
// that all nodes share, which they can only wait out.
//
// A wait counts as a pause if another member is blocked too, and none is free to take the clients. The rest
// may be silent or not ready.
type auditDiskWatch struct {
	limit   time.Duration
	blocked func() time.Duration // for how long this node's records have waited
	probe   func()
	others  func() []string
	call    func(ctx context.Context, member, topic string, body []byte) ([]byte, error)

	// avoided is set when this node has passed the limit while a member is free. It lasts until the disk is
	// quick again, or no member is free. Otherwise a slow disk would attract clients after each write.
	avoided atomic.Bool

	mu      sync.Mutex
	members []diskHistory // guarded by mu; empty unless the members are being polled
}

func (n *Server) newAuditDiskWatch() *auditDiskWatch {
	w := &auditDiskWatch{
		limit:   auditBlockedLimit,
		blocked: n.cfg.auditBlocked,
		probe:   n.cfg.auditProbe,
		others:  n.cluster.OtherMembers,
		call:    n.logCopies.Call,
	}
	if n.cfg.AuditSync {
		w.limit = auditBlockedLimitSync
	}
	return w
}

// answerAuditDisk handles auditDiskTopic. An idle node would not notice a pause, so it probes its disk for the
// next answer. A node that is not ready can take no clients, so it reports a quick disk as failed.
func (n *Server) answerAuditDisk(ctx context.Context, _ []byte) ([]byte, error) {
	n.cfg.auditProbe()
	blocked := n.cfg.auditBlocked()
	takesClients := n.service.Ready(ctx) == nil && !n.draining.Load()
	if !takesClients && blocked < quickWait(n.auditDisk.limit) {
		blocked = auditPauseLimit
	}
	return json.Marshal(blocked)
}

// check returns an error if clients should stop waiting for this node's disk. It costs no I/O.
func (w *auditDiskWatch) check() error {
	blocked := w.blocked()
	if w.avoided.Load() || blocked >= auditPauseLimit {
		return errAuditBlocked
	}
	if blocked < w.limit || w.anyMember(diskHistory.sharesPause) || len(w.others()) == 0 {
		return nil
	}
	return errAuditBlocked
}

// anyMember reports whether a member passes a test, which is told for how long this node's records have waited.
func (w *auditDiskWatch) anyMember(test func(h diskHistory, ours time.Duration) bool) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	ours := w.blocked()
	return slices.ContainsFunc(w.members, func(h diskHistory) bool { return test(h, ours) })
}

func (w *auditDiskWatch) needsReports() bool {
	blocked := w.blocked()
	return blocked < auditPauseLimit && (blocked >= quickWait(w.limit) || w.avoided.Load())
}

// run asks the other members about their disks whenever this node's is blocked or avoided, until ctx is done.
func (w *auditDiskWatch) run(ctx context.Context) {
	for sleep.For(ctx, max(quickWait(w.limit)-w.blocked(), auditDiskPoll)) {
		if w.needsReports() {
			w.pollOthers(ctx)
		}
	}
}

// pollOthers polls each member separately, so that a silent one delays no report, until none is needed.
func (w *auditDiskWatch) pollOthers(ctx context.Context) {
	others := w.others()
	w.resetMembers(len(others))
	defer w.resetMembers(0)
	var polls sync.WaitGroup
	defer polls.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for i, member := range others {
		polls.Go(func() { w.poll(ctx, i, member) })
	}
	w.followOwnDisk(ctx)
}

func (w *auditDiskWatch) resetMembers(count int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.members = slices.Repeat([]diskHistory{{limit: w.limit}}, count)
}

// followOwnDisk keeps w.avoided current for as long as reports are needed.
func (w *auditDiskWatch) followOwnDisk(ctx context.Context) {
	defer w.avoided.Store(false)
	own := diskHistory{limit: w.limit}
	for w.needsReports() && sleep.For(ctx, auditDiskPoll) {
		blocked := w.blocked()
		own.note(time.Now(), blocked, blocked)
		stillSlow := w.avoided.Load() && own.quickFor < auditDiskPoll
		avoided := (blocked >= w.limit || stillSlow) && w.anyMember(diskHistory.isFree)
		w.avoided.Store(avoided)
		if avoided { // no more calls arrive that would try the disk
			w.probe()
		}
	}
}

// poll keeps w.members[i] current.
func (w *auditDiskWatch) poll(ctx context.Context, i int, member string) {
	for ctx.Err() == nil {
		asked := time.Now()
		theirs, err := w.ask(ctx, member)
		if err != nil {
			theirs = auditPauseLimit // like a failed disk, the member is neither free nor paused
		}
		w.mu.Lock()
		w.members[i].note(asked, theirs, w.blocked())
		w.mu.Unlock()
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
