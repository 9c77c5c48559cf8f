package delivery

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/audit/store"
)

// An AwaitedLog is an audit log with synchronous delivery: a record counts as written only once the
// targets have it too.
type AwaitedLog struct {
	*store.Log
	// Targets must each have a record before Append returns.
	Targets []*Sender
	// Limit is the timeout of the wait. A target that exceeds it is not waited for again until it
	// has caught up.
	Limit time.Duration
	// Refuse makes Append fail after the timeout, and makes the log unhealthy until the target has
	// caught up. Otherwise Append succeeds, and the target gets the record later.
	Refuse bool
}

// ErrNotSent is returned while a required target is not accepting records.
var ErrNotSent = errors.New("kmsd: a required audit target is not accepting records")

// Append writes a record as store.Log does, and waits for the targets.
func (l *AwaitedLog) Append(ctx context.Context, r *audit.Record) error {
	if err := l.Healthy(); err != nil {
		return err
	}
	if err := l.Log.Append(ctx, r); err != nil {
		return err
	}
	seq, _ := l.Log.Head() // of the record, or a later one
	limited, cancel := context.WithTimeoutCause(ctx, l.Limit, ErrNotSent)
	defer cancel()
	for _, s := range l.Targets {
		err := ErrNotSent
		if !s.late.Load() {
			err = s.Wait(limited, seq)
		}
		if errors.Is(err, ErrNotSent) {
			s.late.Store(true)
		}
		if err != nil && (l.Refuse || !errors.Is(err, ErrNotSent)) {
			return err
		}
	}
	return nil
}

// Healthy is like store.Log.Healthy, but also returns ErrNotSent while calls must be refused
// because a target is behind.
func (l *AwaitedLog) Healthy() error {
	if err := l.Log.Healthy(); err != nil || !l.Refuse {
		return err
	}
	for _, s := range l.Targets {
		if s.late.Load() {
			return fmt.Errorf("%w: %s", ErrNotSent, s.cfg.Name)
		}
	}
	return nil
}
