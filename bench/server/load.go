package main

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// A work describes a workload.
type work struct {
	op          string
	size, conns int
}

// A load is a workload running against one subject.
type load struct {
	work
	subject *subject
	calls   newCaller
}

// A round is the result of one measurement.
type round struct {
	rate     float64 // calls per second
	p50, p99 time.Duration
	resident int64         // bytes
	calls    int64         // including those of the warm-up
	cpuTime  time.Duration // the subject's CPU time for these calls; see meter
	copied   float64       // bytes that these calls added on each other node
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

// run runs all callers in a closed loop for d. It stops at the first error.
func (l *load) run(ctx context.Context, d time.Duration) (round, error) {
	var (
		measuring atomic.Bool
		calls     atomic.Int64
		calling   sync.WaitGroup
		times     = make([]hist, l.conns)
		failed    = make(chan error, l.conns)
	)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for i := range l.conns {
		c, err := l.calls(i)
		if err != nil {
			cancel()
			calling.Wait()
			return round{}, err
		}
		calling.Go(func() {
			defer c.close()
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
	var all hist
	for i := range times {
		all.merge(&times[i])
	}
	if all.n == 0 {
		return round{}, fmt.Errorf("no call ended within %v", d)
	}
	return round{
		rate: float64(all.n) / took.Seconds(), calls: calls.Load(),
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
