package delivery

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/audit/store"
	"github.com/kmsd/kmsd/internal/sys/sleep"
)

// A Target receives the lines of a log in order. Only one goroutine uses it at a time.
type Target interface {
	// Resume resets the target to its last Settle. state is what that call returned, or nil before
	// the first. The target discards anything sent since, which will be sent again.
	Resume(state []byte) error
	// Send passes lines, without their newlines, that are valid until it returns. taken reports
	// whether they have left this machine, so that API responses need not wait for them any longer.
	Send(ctx context.Context, lines [][]byte) (taken bool, err error)
	// Due reports whether Settle should be called. It is called at least once a second.
	Due() bool
	// Settle confirms delivery: it returns once the target can no longer lose the lines sent, with
	// a state to save. An error together with settled concerns other work, which the target retries
	// automatically.
	Settle(ctx context.Context) (state []byte, settled bool, err error)
	// Close drops connections. Resume may follow.
	Close()
}

// Config configures a Sender. All fields except Urgent and Keep are required.
type Config struct {
	Name   string // of the target, for messages and metrics
	Log    *store.Log
	Dir    string // of the log
	File   string // stores the delivery position
	Target Target
	// Urgent is set if API responses wait for the target. Lines are then sent as soon as they are
	// written.
	Urgent bool
	// Keep makes the log retain undelivered records even if that fills its volume.
	Keep   bool
	Now    func() time.Time
	Logger *slog.Logger
}

const (
	// duePoll is how often a Sender calls Target.Due. batchDelay is how long it lets lines
	// accumulate if no response waits for them.
	duePoll    = time.Second
	batchDelay = 100 * time.Millisecond
	// maxSend is where it stops collecting lines for one Send, in bytes.
	maxSend = 256 << 10
	// After a failure the pause grows from firstPause to lastPause.
	firstPause = time.Second
	lastPause  = 10 * time.Second
)

// A Sender sends a log's lines to one target until it is stopped.
type Sender struct {
	cfg    Config
	hold   *store.Hold
	live   context.Context // canceled when Stop is called
	ctx    context.Context // canceled before Stop returns
	halt   context.CancelFunc
	cancel context.CancelFunc
	done   chan struct{}

	start uint64 // the log's first line when the Sender started
	isNew bool   // the target had no position file then

	position position // owned by run
	buf      []byte   // owned by run: the lines of one Send
	lines    [][]byte // owned by run: the same, one by one
	event    search.Event
	unsaved  bool      // owned by run: the position could not be saved
	settling *settling // owned by run; nil: the target settles nothing in the background
	oldest   int64     // owned by run: eventTime of the first line read since settling last began; 0: none

	settled atomic.Uint64 // the last line that the target has confirmed
	behind  atomic.Int64  // eventTime of the oldest line that is not settled, in seconds since 1970; 0: none
	failed  atomic.Uint64
	skipped atomic.Uint64
	outage  atomic.Pointer[outage] // set by a failure, until the target has settled lines again
	late    atomic.Bool            // a response timed out waiting, and the target has not caught up since

	mu           sync.Mutex
	taken        uint64        // the last line that has left the machine; guarded by mu
	takenChanged chan struct{} // closed when taken changes; nil if there is no waiter; guarded by mu
}

// An outage is why a target is not accepting records, and since when.
type outage struct {
	since time.Time
	err   error
}

// Start starts sending the lines that the target does not have yet. That is the whole log if the
// target is new or its position file is damaged. The error is always nil.
func Start(cfg Config) (*Sender, error) {
	s := &Sender{cfg: cfg, done: make(chan struct{})}
	s.hold = cfg.Log.Hold(cfg.Name)
	s.start, _, _ = store.Extent(cfg.Dir) // follow reports the error
	_, err := os.Stat(cfg.File)
	s.isNew = errors.Is(err, fs.ErrNotExist)
	s.loadPosition()
	if cfg.Keep {
		s.hold.Enforce()
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.live, s.halt = context.WithCancel(s.ctx)
	go s.run()
	return s, nil
}

// Stop sends the remaining lines if the target accepts them without a failure, and gives up when
// ctx is done. The log must still be open.
func (s *Sender) Stop(ctx context.Context) {
	s.halt()
	select {
	case <-s.done:
	case <-ctx.Done():
	}
	s.cancel()
	<-s.done
}

// run calls follow, and retries with backoff after each failure.
func (s *Sender) run() {
	defer close(s.done)
	if s.isNew {
		s.save() // so that the next process knows the target, even if it confirms nothing
	}
	for pause := firstPause; ; pause = min(2*pause, lastPause) {
		from := s.position.Seq
		err := s.follow()
		s.abandonSettling()
		s.cfg.Target.Close()
		if err == nil || s.live.Err() != nil {
			return
		}
		s.fail(err)
		if s.position.Seq != from {
			pause = firstPause
		}
		sleep.For(s.live, pause)
	}
}

// fail records a delivery failure. It logs the error unless it is the same as the previous one.
func (s *Sender) fail(err error) {
	s.failed.Add(1)
	had := s.outage.Load()
	now := &outage{s.cfg.Now(), err}
	if had != nil {
		now.since = had.since
	}
	s.outage.Store(now)
	if had == nil || had.err.Error() != err.Error() {
		s.cfg.Logger.Warn("audit: a target is not accepting records", "target", s.cfg.Name, "err", err)
	}
}

// endOutage records that the target is accepting records again.
func (s *Sender) endOutage() {
	if s.outage.Load() == nil {
		return
	}
	s.outage.Store(nil)
	s.cfg.Logger.Info("audit: a target is accepting records again", "target", s.cfg.Name)
}

// follow sends the lines after the position, and new lines as they are written. It returns nil when
// the Sender is stopped and the target has everything.
func (s *Sender) follow() error {
	if err := s.resume(); err != nil {
		return err
	}
	r := store.ResumeReader(s.cfg.Dir, s.position.mark())
	defer r.Close()
	at := s.position.mark()
	for {
		stopping := s.live.Err() != nil // checked before reading, so that lines written before Stop are sent
		head, _ := s.cfg.Log.Head()
		last, err := s.read(r, at)
		if err != nil {
			return err
		}
		atEnd := len(s.lines) == 0
		if !atEnd {
			taken, err := s.cfg.Target.Send(s.ctx, s.lines)
			if err != nil {
				return err
			}
			at = last
			if taken {
				s.setTaken(at.Seq)
			}
		}
		if err := s.settleIfDue(at, atEnd, stopping); err != nil {
			return err
		}
		if atEnd && stopping {
			return nil
		}
		if atEnd {
			s.caughtUp(at.Seq)
			s.await(head) // it differs from at if the last lines are damaged or lost
		}
	}
}

// resume prepares the target for the lines after the position.
func (s *Sender) resume() error {
	s.oldest = 0
	err := s.cfg.Target.Resume(s.position.State)
	if errors.Is(err, errDamagedState) {
		s.discardPosition(err)
		err = s.cfg.Target.Resume(nil)
	}
	return err
}

// caughtUp clears the late flag if the target has all lines up to seq, which is the log's last.
func (s *Sender) caughtUp(seq uint64) {
	if s.takenSignal(seq) == nil {
		s.late.Store(false)
	}
}

// read collects lines for one Send, none at the end of the log, and returns the last of them.
func (s *Sender) read(r *store.Reader, at store.Mark) (store.Mark, error) {
	s.buf, s.lines = s.buf[:0], s.lines[:0]
	var ends []int
	for len(s.buf) < maxSend && (at.Seq != s.position.Until || len(ends) == 0) {
		line, seq, err := r.Next()
		if gap, ok := errors.AsType[*store.GapError](err); ok {
			s.skip(gap)
			continue
		}
		if err == io.EOF {
			break
		}
		if err != nil {
			return at, err
		}
		s.buf, at.Seq = append(s.buf, line...), seq
		ends = append(ends, len(s.buf))
	}
	start := 0
	for _, end := range ends {
		s.lines = append(s.lines, s.buf[start:end])
		start = end
	}
	if len(ends) == 0 {
		return at, nil
	}
	at.Hash = sha256.Sum256(s.lines[len(ends)-1])
	if s.oldest == 0 && s.event.Parse(s.lines[0]) == nil {
		s.oldest = s.event.Time
		s.behind.CompareAndSwap(0, s.oldest)
	}
	return at, nil
}

// skip handles a gap in the log.
func (s *Sender) skip(gap *store.GapError) {
	if gap.First <= gap.After { // the log was truncated and has different lines there
		s.position.Until = 0
		s.rewind(gap.First - 1)
		return
	}
	n := gap.First - gap.After - 1
	s.skipped.Add(n)
	lostWhileStopped := !s.isNew && len(s.cfg.Log.Missing()) > 0
	predatesTarget := gap.After == 0 && gap.First <= s.start && !lostWhileStopped
	if !predatesTarget && gap.First-1 > s.position.Seq {
		s.hold.Skipped(gap.After+1, gap.First-1)
	}
	s.cfg.Logger.Error("audit: records were deleted or damaged before a target received them", "target", s.cfg.Name, "records", n, "from", gap.After+1, "to", gap.First-1)
}

// await returns when the log has more, something may be due, or the Sender is stopped.
func (s *Sender) await(after uint64) {
	ctx, cancel := context.WithTimeout(s.live, duePoll)
	defer cancel()
	if err := s.cfg.Log.Wait(ctx, after); errors.Is(err, store.ErrClosed) {
		<-ctx.Done()
	}
	if !s.cfg.Urgent {
		sleep.For(s.live, batchDelay)
	}
}

// setTaken notifies waiters that the lines up to seq have left the machine.
func (s *Sender) setTaken(seq uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.taken = seq
	if s.takenChanged != nil {
		close(s.takenChanged)
		s.takenChanged = nil
	}
}

// Wait returns nil when the line seq has left the machine, or the context's error.
func (s *Sender) Wait(ctx context.Context, seq uint64) error {
	for {
		takenChanged := s.takenSignal(seq)
		if takenChanged == nil {
			return nil
		}
		select {
		case <-takenChanged:
		case <-ctx.Done():
			return fmt.Errorf("waiting for the audit target %s: %w", s.cfg.Name, context.Cause(ctx))
		}
	}
}

// takenSignal returns nil if the line seq has left the machine, and otherwise a channel that is
// closed when more lines have.
func (s *Sender) takenSignal(seq uint64) <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.taken >= seq {
		return nil
	}
	if s.takenChanged == nil {
		s.takenChanged = make(chan struct{})
	}
	return s.takenChanged
}
