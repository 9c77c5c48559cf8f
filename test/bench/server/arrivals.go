package main

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// openLoopConns is enough connections that a call rarely waits for one.
	openLoopConns = 30
	// openLoopFactor lengthens a turn at a fixed rate, so that it has enough calls for a p99.
	openLoopFactor = 5
	// mixedOp is the name of the workload mixed, and mixedRate its default calls per second.
	mixedOp, mixedRate = "Mixed", 400
)

// mixed is a workload of 99% Decrypt and 1% CreateKey. Their latencies are kept apart, because a p99
// of both would fall on the boundary between them.
func mixed(perSecond float64, size int) work {
	writes := work{op: "CreateKey", conns: 3, arrivals: 0.01 * perSecond}
	return work{op: "Decrypt", size: size, conns: openLoopConns, arrivals: 0.99 * perSecond, background: &writes}
}

// duration returns the length of a turn, given that of a closed loop.
func (w work) duration(d time.Duration) time.Duration {
	if w.arrivals > 0 {
		return openLoopFactor * d
	}
	return d
}

// openLoop schedules calls at fixed intervals for d, and makes all of them, however slowly the server
// answers. A call's latency includes its wait for a free caller. It stops at the first error.
func openLoop(ctx context.Context, callers []caller, perSecond float64, d time.Duration) (round, error) {
	var (
		taken, calls atomic.Int64
		calling      sync.WaitGroup
		fromDue      = make([]hist, len(callers))
		fromSent     = make([]hist, len(callers))
		interval     = time.Duration(float64(time.Second) / perSecond)
		start        = time.Now()
	)
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	for i, c := range callers {
		calling.Go(func() {
			for {
				offset := time.Duration(taken.Add(1)-1) * interval
				due := start.Add(offset)
				if offset >= warm+d || pause(ctx, time.Until(due), nil) != nil {
					return
				}
				sent := time.Now()
				if err := c.call(); err != nil {
					fail(err)
					return
				}
				calls.Add(1)
				if offset >= warm {
					fromSent[i].add(time.Since(sent))
					fromDue[i].add(time.Since(due))
				}
			}
		})
	}
	calling.Wait()
	if ctx.Err() != nil {
		return round{}, context.Cause(ctx)
	}
	r, err := newRound(merged(fromDue), calls.Load(), max(d, time.Since(start)-warm))
	sent := merged(fromSent)
	r.sentP50, r.sentP99 = sent.quantile(.5), sent.quantile(.99)
	return r, err
}
