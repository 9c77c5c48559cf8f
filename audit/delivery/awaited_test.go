package delivery_test

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/audit/delivery"
)

// TestAwaited: a record counts as written when the target has it. A target that hangs delays
// callers by the limit once, and is waited for again when it has everything.
func TestAwaited(t *testing.T) {
	t.Parallel()
	for _, refuse := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			p, m := newFixture(t), &memory{}
			s, err := delivery.Start(delivery.Config{
				Name: "test", Log: p.log, Dir: p.audit(), File: filepath.Join(p.dir, "sent"), Target: m, Urgent: true, Now: time.Now, Logger: slog.New(slog.DiscardHandler),
			})
			if err != nil {
				t.Fatal(err)
			}
			defer stop(s, 0)
			l := &delivery.AwaitedLog{Log: p.log, Targets: []*delivery.Sender{s}, Limit: 2 * time.Second, Refuse: refuse}
			write := func(want error, delay time.Duration) {
				t.Helper()
				if l.Healthy() == nil {
					p.n++
				}
				began := time.Now()
				if err := l.Append(t.Context(), record(p.n, "111122223333", "us-east-1")); !errors.Is(err, want) {
					t.Errorf("refuse %t: got %v, want %v", refuse, err, want)
				}
				if took := time.Since(began); took != delay {
					t.Errorf("refuse %t: it took %v, want %v", refuse, took, delay)
				}
				if err := l.Healthy(); !errors.Is(err, want) {
					t.Errorf("refuse %t: healthy: %v, want %v", refuse, err, want)
				}
			}
			late := error(nil)
			if refuse {
				late = delivery.ErrNotSent
			}
			write(nil, 0)
			if got := len(m.sent); got != 1 {
				t.Errorf("the target has %d records when Append returns", got)
			}

			hangs := make(chan struct{})
			m.mu.Lock()
			m.hangs = hangs
			m.mu.Unlock()
			write(late, 2*time.Second)
			write(late, 0)
			m.mu.Lock()
			m.hangs = nil
			m.mu.Unlock()
			close(hangs)
			time.Sleep(time.Minute)
			write(nil, 0)
			stop(s, time.Minute)
			wantAll(t, m.all(), p.n)
		})
	}
}

// TestAwaitedByNobody checks that a canceled call does not mark a target as late.
func TestAwaitedByNobody(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, m := newFixture(t), &memory{hangs: make(chan struct{})}
		s := p.start(t, m)
		l := &delivery.AwaitedLog{Log: p.log, Targets: []*delivery.Sender{s}, Limit: time.Minute, Refuse: true}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := l.Append(ctx, record(1, "111122223333", "us-east-1")); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v", err)
		}
		if err := l.Healthy(); err != nil {
			t.Error(err)
		}
	})
}
