package main

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	"github.com/kmsd/kmsd/internal/sys/sleep"
	"github.com/kmsd/kmsd/test/bench/internal/node"
)

const (
	// startTime includes the check of the copies' files, which begins after 30 seconds.
	startTime = time.Minute
	// idleSeconds includes the expiry of a file in each log.
	idleSeconds = 600
	searches    = 20
)

// measureAudit compares a node that has the audit files of 400 days with one that has those of a day.
// Both run at the same time, so that the machine's load affects them alike.
func measureAudit(ctx context.Context, t *trial) (workload, result string, err error) {
	days := t.scaled(400)
	var nodes pair[*node.Node]
	for i, days := range []int{1, days} {
		if nodes[i], err = t.newAgedNode(ctx, days, 20); err != nil {
			return "", "", err
		}
	}
	workload = fmt.Sprintf("%d days at 100 calls a second: %d audit files", days, countFiles(auditDir(nodes[1])))
	for _, n := range nodes {
		if _, err := n.Start(ctx); err != nil {
			return "", "", err
		}
	}
	sleep.For(ctx, startTime)
	restart := pair[time.Duration]{nodes[0].CPUTime(), nodes[1].CPUTime()}
	search, err := measureSearches(ctx, nodes)
	if err != nil {
		return "", "", err
	}
	idle := measureIdle(ctx, nodes, time.Duration(t.scaled(idleSeconds))*time.Second)
	result = fmt.Sprintf("a restart costs %.1f s more than with one day's (%.1f s); idling %.2f times as much (%.2f%% of a core); "+
		"a search of the last day %.2f times (%.0f ms)",
		(restart[1] - restart[0]).Seconds(), restart[0].Seconds(), idle[1]/idle[0], 100*idle[0], search[1]/search[0], 1000*search[0])
	return workload, result, ctx.Err()
}

// A pair holds the young node's value, and then the aged one's.
type pair[T any] [2]T

// measureIdle returns the share of a core that each node uses.
func measureIdle(ctx context.Context, nodes pair[*node.Node], period time.Duration) (shares pair[float64]) {
	before := pair[time.Duration]{nodes[0].CPUTime(), nodes[1].CPUTime()}
	sleep.For(ctx, period)
	for i, n := range nodes {
		shares[i] = (n.CPUTime() - before[i]).Seconds() / period.Seconds()
	}
	return shares
}

// measureSearches returns the mean CPU seconds of a search on each node.
func measureSearches(ctx context.Context, nodes pair[*node.Node]) (seconds pair[float64], err error) {
	for round := range 2 * searches {
		i := round % 2
		used, err := cpuTimeOf(nodes[i], func() error {
			missing, err := searchLastDay(ctx, nodes[i])
			if err == nil && len(missing) > 0 {
				err = fmt.Errorf("the search reports missing records: %+v", missing)
			}
			return err
		})
		if err != nil {
			return seconds, err
		}
		seconds[i] += used.Seconds() / searches
	}
	return seconds, nil
}

func countFiles(dir string) int {
	own, _ := filepath.Glob(filepath.Join(dir, "audit-*")) // the patterns are valid
	copies, _ := filepath.Glob(filepath.Join(dir, "nodes", "*", "audit-*"))
	return len(own) + len(copies)
}
