//go:build failover

package integration_test

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"
)

// printTable prints the table in docs/design/consistency.md.
func printTable(killed, quiet []window, costs []row) {
	var failed []int
	var slowest []time.Duration
	for _, w := range killed {
		failed = append(failed, len(w.failed))
		slowest = append(slowest, w.slowest)
	}
	rows := []row{
		{"longest gap between two reads of a client, no kill", spread(gaps(quiet), duration)},
		{"longest gap between two reads of a client of a survivor", spread(gaps(killed), duration)},
		{"failed reads on the survivors", spread(failed, strconv.Itoa)},
		{"from the kill to the next write", spread(outages(killed), duration)},
		{"slowest write, including those under way", spread(slowest, duration)},
	}
	fmt.Printf("\n| %d kills of the leader | p50 | p90 | max |\n|---|---|---|---|\n", len(killed))
	for _, r := range slices.Concat(rows, costs) {
		fmt.Printf("| %s | %s | %s | %s |\n", r.what, r.p50, r.p90, r.most)
	}
	fmt.Println()
}

func gaps(all []window) (out []time.Duration) {
	for _, w := range all {
		out = append(out, w.gap)
	}
	return out
}

func outages(all []window) (out []time.Duration) {
	for _, w := range all {
		out = append(out, w.outage)
	}
	return out
}

// A row of the table.
type row struct {
	what string
	percentiles
}

type percentiles struct{ p50, p90, most string }

// spread returns the median, the 90th percentile and the maximum.
func spread[T cmp.Ordered](values []T, text func(T) string) percentiles {
	sorted := slices.Sorted(slices.Values(values))
	at := func(percent int) string { return text(sorted[(len(sorted)*percent+99)/100-1]) }
	return percentiles{at(50), at(90), at(100)}
}

// duration formats d without the digits that would vary between runs.
func duration(d time.Duration) string {
	switch {
	case d >= time.Second:
		return fmt.Sprintf("%.2f s", d.Seconds())
	case d >= 10*time.Millisecond:
		return fmt.Sprintf("%d ms", d.Milliseconds())
	}
	return fmt.Sprintf("%.1f ms", 1000*d.Seconds())
}
