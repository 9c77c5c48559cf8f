package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// A work describes a workload.
type work struct {
	op           string
	size, conns  int
	arrivals     float64 // calls per second; 0 means that each connection calls as fast as it can
	otherAccount bool    // the caller belongs to a new account
	node         int     // the only node that is called, counting from 1, which leads; 0 means all
	background   *work   // runs at the same time
}

// A load is a workload running against one subject.
type load struct {
	work
	subject  *subject
	calls    newCaller
	external runner // replaces calls
	beside   *load  // runs the background workload
}

// A round is the result of one measurement.
type round struct {
	rate             float64       // calls per second
	p50, p99         time.Duration // from the time at which a call was due
	sentP50, sentP99 time.Duration // from the time at which it was sent
	background       *round        // its costs are part of this round's
	resident         int64         // bytes
	calls            int64         // including those of the warm-up
	cpuTime          time.Duration // the subject's CPU time for these calls; see meter
	copied           float64       // bytes that these calls added on each other node
}

// warm is the warm-up time before a measurement.
const warm = 250 * time.Millisecond

// turn measures one round. Its costs are complete after the subject's next closeTurn.
func (l *load) turn(ctx context.Context, d time.Duration) (*round, error) {
	s := l.subject
	s.closeTurn()
	r, err := l.run(ctx, d)
	if err != nil {
		return nil, err
	}
	s.meter.endTurn(&r, s.read())
	r.resident = s.resident()
	return &r, s.settle(ctx)
}

// run opens the connections, and runs the workload and its background for d.
func (l *load) run(ctx context.Context, d time.Duration) (round, error) {
	if l.external != nil {
		return l.external(ctx, d)
	}
	callers, err := openAll(l.calls, l.conns)
	defer closeAll(callers)
	if err != nil {
		return round{}, err
	}
	if l.beside == nil {
		r, err := l.drive(ctx, callers, d)
		r.calls += int64(len(callers))
		return r, err
	}
	others, err := openAll(l.beside.calls, l.beside.conns)
	defer closeAll(others)
	if err != nil {
		return round{}, err
	}
	var background round
	done := make(chan error)
	go func() {
		var err error
		background, err = l.beside.drive(ctx, others, d)
		done <- err
	}()
	r, err := l.drive(ctx, callers, d)
	err = errors.Join(err, <-done)
	r.background = &background
	r.calls += background.calls + int64(len(callers)+len(others))
	return r, err
}

// openAll opens n callers, and makes one call with each, because a server soon closes a connection that
// has never been used. Those that it returns with an error must be closed, too.
func openAll(open newCaller, n int) (callers []caller, err error) {
	const batch = 64 // first writes share their commits, but too many handshakes at once would time out
	var calling sync.WaitGroup
	failures := make([]error, n)
	for number := range n {
		c, err := open(number)
		if err != nil {
			failures[number] = err
			break
		}
		callers = append(callers, c)
		calling.Go(func() { failures[number] = c.call() })
		if len(callers)%batch == 0 {
			calling.Wait()
		}
	}
	calling.Wait()
	return callers, cmp.Or(failures...)
}

func closeAll(callers []caller) {
	for _, c := range callers {
		c.close()
	}
}

func (w work) drive(ctx context.Context, callers []caller, d time.Duration) (round, error) {
	if w.arrivals > 0 {
		return openLoop(ctx, callers, w.arrivals, d)
	}
	return closedLoop(ctx, callers, d)
}

// closedLoop lets each caller make one call after another for d. It stops at the first error.
func closedLoop(ctx context.Context, callers []caller, d time.Duration) (round, error) {
	var (
		measuring atomic.Bool
		calls     atomic.Int64
		calling   sync.WaitGroup
		times     = make([]hist, len(callers))
		failed    = make(chan error, len(callers))
	)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for i, c := range callers {
		calling.Go(func() {
			for ctx.Err() == nil {
				began := time.Now()
				if err := c.call(); err != nil {
					failed <- err
					return
				}
				calls.Add(1)
				if measuring.Load() {
					times[i].add(time.Since(began))
				}
			}
		})
	}
	err := pause(ctx, warm, failed)
	began := time.Now()
	measuring.Store(true)
	if err == nil {
		err = pause(ctx, d, failed)
	}
	measuring.Store(false)
	took := time.Since(began)
	cancel()
	calling.Wait()
	if err != nil {
		return round{}, err
	}
	return newRound(merged(times), calls.Load(), took)
}

// newRound summarizes the latencies of the calls that were measured during took.
func newRound(all *hist, calls int64, took time.Duration) (round, error) {
	if all.n == 0 {
		return round{}, fmt.Errorf("no call ended within %v", took)
	}
	return round{
		rate: float64(all.n) / took.Seconds(), calls: calls,
		p50: all.quantile(.5), p99: all.quantile(.99),
	}, nil
}

// pause waits for d, or until a caller fails.
func pause(ctx context.Context, d time.Duration, failed <-chan error) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case err := <-failed:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
