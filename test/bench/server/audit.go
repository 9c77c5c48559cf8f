package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// The audit log's overhead is smaller than the variation in a machine's speed from one second to
// the next. The builds therefore take many short turns, and all CPU time counts, including syncs
// and indexing between turns. The calls of one round fill two audit files, so no file is
// compressed.
const (
	turns     = 80
	turnCalls = 1000
)

const auditHead = `| call | bytes | connections | build | CPU time per call | against the first | least | most |
|---|---|---|---|---|---|---|---|`

// compareAudit prints the cost of a call in each build. Each round uses new servers.
func (p *plan) compareAudit(ctx context.Context, w work) error {
	costs, ratios := make([][]float64, len(p.programs)), make([][]float64, len(p.programs))
	for range p.rounds {
		err := p.onNewServers(ctx, p.starters(w), func(subjects []*subject) error {
			used, err := takeTurns(subjects, w)
			for i, d := range used {
				costs[i] = append(costs[i], float64(d.Microseconds())/(turns*turnCalls))
				ratios[i] = append(ratios[i], float64(d)/float64(used[0]))
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	for i, program := range p.programs {
		slices.Sort(costs[i])
		slices.Sort(ratios[i])
		fmt.Printf("| %s | %d | %d | %s | %.0f µs | %.3f | %.3f | %.3f |\n", w.op, w.size, w.conns, program.name,
			costs[i][p.rounds/2], ratios[i][p.rounds/2], ratios[i][0], ratios[i][p.rounds-1])
	}
	return nil
}

// takeTurns sends the same calls to each subject, and returns the CPU time that each one used.
func takeTurns(subjects []*subject, w work) ([]time.Duration, error) {
	callers, used := make([][]caller, len(subjects)), make([]time.Duration, len(subjects))
	for i, s := range subjects {
		open, err := s.prepare(w)
		if err != nil {
			return nil, err
		}
		for number := range w.conns {
			c, err := open(number)
			if err != nil {
				return nil, err
			}
			defer c.close()
			callers[i] = append(callers[i], c)
		}
		if err := share(callers[i], 10*turnCalls); err != nil { // until the heap size is stable
			return nil, err
		}
		used[i] = -s.processorTime()
	}
	for turn := range turns * len(subjects) {
		if err := share(callers[turn%len(subjects)], turnCalls); err != nil {
			return nil, err
		}
	}
	for i, s := range subjects {
		used[i] += s.processorTime()
	}
	return used, nil
}

// share divides a number of calls among the callers and runs them.
func share(callers []caller, calls int64) error {
	var (
		made atomic.Int64
		all  sync.WaitGroup
		errs = make([]error, len(callers))
	)
	for i, c := range callers {
		all.Go(func() {
			for errs[i] == nil && made.Add(1) <= calls {
				errs[i] = c.call()
			}
		})
	}
	all.Wait()
	return errors.Join(errs...)
}
