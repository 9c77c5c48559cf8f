package main

import (
	"context"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kmsd/kmsd/test/bench/internal/node"
)

// A client puts load on one node.
type client struct{ *node.Client }

// encryptions returns Encrypt requests for the given number of keys, all in the first account.
func (c client) encryptions(keys int) (calls []node.Call, err error) {
	for i := range keys {
		call, err := c.Sign("Encrypt", node.Encryption(i))
		if err != nil {
			return nil, err
		}
		calls = append(calls, call)
	}
	return calls, nil
}

// A load holds the results of clients that ran in a closed loop.
type load struct {
	took   []time.Duration // sorted
	failed int
	err    error // the last one
	lasted time.Duration
}

func (l *load) rate() float64 { return float64(len(l.took)) / l.lasted.Seconds() }

// quantile returns the q-quantile of the latencies.
func (l *load) quantile(q float64) time.Duration {
	if len(l.took) == 0 {
		return 0
	}
	return l.took[min(len(l.took)-1, int(q*float64(len(l.took))))]
}

// run sends the calls round-robin over the given number of connections until ctx is done.
func (c client) run(ctx context.Context, connections int, calls []node.Call) *load {
	return c.runSome(ctx, connections, calls, math.MaxInt64)
}

// runSome is like run, but limits the number of calls.
func (c client) runSome(ctx context.Context, connections int, calls []node.Call, most int64) *load {
	var sent atomic.Int64
	var mu sync.Mutex
	var wg sync.WaitGroup
	out, began := new(load), time.Now()
	for i := range connections {
		wg.Go(func() {
			var took []time.Duration
			var failed int
			var last error
			for n := i; ctx.Err() == nil && sent.Add(1) <= most; n++ {
				began := time.Now()
				if _, err := c.Do(calls[n%len(calls)]); err != nil {
					failed, last = failed+1, err
					continue
				}
				took = append(took, time.Since(began))
			}
			mu.Lock()
			defer mu.Unlock()
			out.took, out.failed = append(out.took, took...), out.failed+failed
			if last != nil {
				out.err = last
			}
		})
	}
	wg.Wait()
	out.lasted = time.Since(began)
	slices.Sort(out.took)
	return out
}

// runFor is like run, but stops after d.
func (c client) runFor(d time.Duration, connections int, calls []node.Call) *load {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	defer cancel()
	return c.run(ctx, connections, calls)
}

// encryptUntil encrypts over one connection until ctx is done. It works for any duration, although
// a signature is only valid for five minutes.
func (c client) encryptUntil(ctx context.Context) (failed int, last error) {
	for ctx.Err() == nil {
		calls, err := c.encryptions(compared / node.Accounts)
		if err != nil {
			return failed, err
		}
		some, cancel := context.WithTimeout(ctx, time.Minute)
		l := c.run(some, 1, calls)
		cancel()
		if failed += l.failed; l.failed > 0 {
			last = l.err
		}
	}
	return failed, last
}
