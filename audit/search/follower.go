package search

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"time"

	"github.com/kmsd/kmsd/audit/store"
	"github.com/kmsd/kmsd/internal/sys/sleep"
)

// A Log is an audit log in a directory: a node's own, or a copy of another node's.
type Log struct {
	Name string // of the node that writes it
	Dir  string
	// Wait returns when the log has a line later than after, or with an error when ctx is done or
	// no more lines will follow. If it is nil, the Follower polls twice a second.
	Wait func(ctx context.Context, after uint64) error
	// Head returns the sequence number of the last line. If it is set, an Index's results include
	// all events up to that line.
	Head func() uint64
}

// A Consumer receives events from a Follower. Each log's events arrive in order, one at a time, but
// different logs are delivered concurrently.
type Consumer interface {
	// After returns the sequence number of the last line of a log that the consumer no longer
	// needs, or 0. The Follower calls it when it starts following the log, and continues after that
	// line.
	After(log Log) (seq uint64)
	// Add receives the next event of the named log. The consumer must copy anything that it
	// retains, and must not block for long, because the other consumers wait for it.
	//
	// If e.Seq jumps ahead, the lines in between were deleted or lost. If it goes back, the log
	// lost its newest lines, for example in a power failure, and has grown again. Events that the
	// consumer has already seen may then be repeated.
	Add(log string, e *Event)
}

// A Follower reads logs as they grow. It parses each line once, for all consumers.
type Follower struct {
	consumers []Consumer
	logger    *slog.Logger
	// abort, if set, receives a read error, which is then not retried.
	abort func(error)
}

// NewFollower returns a Follower for the given consumers. Read errors are reported to logger.
func NewFollower(logger *slog.Logger, consumers ...Consumer) *Follower {
	return &Follower{consumers: consumers, logger: logger}
}

const (
	// pollInterval is how often a log without a Wait function is polled.
	pollInterval = 500 * time.Millisecond
	// batchDelay is how long lines may accumulate before they are read, because waking up for each
	// line costs more than reading it.
	batchDelay = 100 * time.Millisecond
	// retryDelay is how long the Follower waits after a failure.
	retryDelay = 10 * time.Second
)

// Follow passes the log's events to the consumers until ctx is done or the log ends. Errors are
// logged and retried. Different logs may be followed concurrently.
func (f *Follower) Follow(ctx context.Context, log Log) {
	after := make([]uint64, len(f.consumers))
	first := ^uint64(0)
	for i, c := range f.consumers {
		after[i] = c.After(log)
		first = min(first, after[i])
	}
	in := store.NewReader(log.Dir, first)
	defer in.Close()
	var (
		event      Event
		seq        = first
		lastLogged string
		ended      bool
		head       = log.head() // these lines were written before they are read
	)
	for ctx.Err() == nil {
		line, next, err := in.Next()
		gap, isGap := errors.AsType[*store.GapError](err)
		switch {
		case err == nil:
			seq = next
			if e := event.parseAt(line, seq); e != nil { // store.Verify reports other lines
				f.add(log.Name, e, after)
			}
		case isGap:
			for i := range after {
				after[i] = min(after[i], gap.First-1)
			}
		case err == io.EOF && ended:
			return
		case err == io.EOF:
			f.pass(log.Name, head)
			ended = !log.wait(ctx, seq) // read once more: lines written before the end may be unread
			head = log.head()
		case f.abort != nil:
			f.abort(err)
			return
		default:
			if err.Error() != lastLogged {
				lastLogged = err.Error()
				f.logger.Warn("audit: records cannot be read", "log", log.Name, "err", err)
			}
			sleep.For(ctx, retryDelay)
		}
	}
}

// add gives an event to the consumers that have not had it.
func (f *Follower) add(log string, e *Event, after []uint64) {
	for i, c := range f.consumers {
		if e.Seq > after[i] {
			c.Add(log, e)
			after[i] = e.Seq
		}
	}
}

// pass keeps searches from waiting for damaged lines at the end of a log.
func (f *Follower) pass(log string, head uint64) {
	for _, c := range f.consumers {
		if x, ok := c.(*Index); ok {
			if l := x.log(log); l != nil {
				l.pass(head)
			}
		}
	}
}

func (l *Log) head() uint64 {
	if l.Head == nil {
		return 0
	}
	return l.Head()
}

// wait returns when there may be a line after seq. It reports false if the log has ended.
func (l *Log) wait(ctx context.Context, seq uint64) bool {
	if l.Wait != nil {
		more := l.Wait(ctx, seq) == nil
		sleep.For(ctx, batchDelay)
		return more
	}
	sleep.For(ctx, pollInterval)
	return true
}
