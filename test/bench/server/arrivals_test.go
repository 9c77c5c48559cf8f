package main

import (
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"
)

func TestOpenLoopChargesAStallToTheCallsBehindIt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		calls := 0
		stallsOnce := callerFunc(func() error {
			calls++
			if calls == 500 {
				time.Sleep(100 * time.Millisecond)
			}
			return nil
		})
		r, err := openLoop(t.Context(), []caller{stallsOnce}, 1000, time.Second)
		if err != nil || r.rate != 1000 {
			t.Fatalf("got %v calls per second and %v, want 1000", r.rate, err)
		}
		if r.p99.Round(10*time.Millisecond) != 90*time.Millisecond || r.sentP99 != 0 {
			t.Errorf("p99 is %v from the schedule and %v from the send, want about 90ms and 0", r.p99, r.sentP99)
		}
	})
}

func TestOpenLoopReportsTheRateOfASlowServer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		slow := callerFunc(func() error {
			time.Sleep(2 * time.Millisecond)
			return nil
		})
		r, err := openLoop(t.Context(), []caller{slow}, 1000, time.Second)
		if err != nil || r.rate > 500 {
			t.Errorf("got %v calls per second and %v, want at most 500", r.rate, err)
		}
	})
}

func TestOpenLoopStopsAtAnError(t *testing.T) {
	t.Parallel()
	fails := callerFunc(func() error { return io.EOF })
	if _, err := openLoop(t.Context(), []caller{fails}, 1000, time.Hour); !errors.Is(err, io.EOF) {
		t.Errorf("got %v, want the caller's error", err)
	}
}
