package main

import (
	"fmt"
	"slices"
	"time"
)

// A row holds the results of one subject's rounds.
type row struct {
	work
	name   string
	rounds []*round
	base   *row // the subject that this one is compared with
}

// A quantity is one result of a round.
type quantity func(*round) float64

func rate(r *round) float64 { return r.rate }

// cpuPerCall is in microseconds.
func cpuPerCall(r *round) float64 { return float64(r.cpuTime.Microseconds()) / float64(r.calls) }

func copiedPerCall(r *round) float64 { return r.copied / float64(r.calls) }
func p50Millis(r *round) float64     { return float64(r.p50) / float64(time.Millisecond) }
func p99Millis(r *round) float64     { return float64(r.p99) / float64(time.Millisecond) }
func residentMiB(r *round) float64   { return float64(r.resident) / (1 << 20) }

func sentP50Millis(r *round) float64 { return float64(r.sentP50) / float64(time.Millisecond) }
func sentP99Millis(r *round) float64 { return float64(r.sentP99) / float64(time.Millisecond) }

// inBackground returns a quantity of the background workload.
func inBackground(of quantity) quantity {
	return func(r *round) float64 { return of(r.background) }
}

// A sample is a sorted list of values, one for each round.
type sample []float64

func (s sample) median() float64 { return s[len(s)/2] }

// String returns the median and the range.
func (s sample) String() string {
	return fmt.Sprintf("%.2f (%.2f–%.2f)", s.median(), s[0], s[len(s)-1])
}

// middleHalf returns the first and the third quartile.
func (s sample) middleHalf() (low, high float64) { return s[len(s)/4], s[len(s)-1-len(s)/4] }

func (r row) median(of quantity) float64 {
	var values sample
	for _, each := range r.rounds {
		values = append(values, of(each))
	}
	slices.Sort(values)
	return values.median()
}

// against returns the per-round ratios to another row. A disturbance in one round slows both
// subjects, so it cancels out.
func (r row) against(base row, of quantity) (ratios sample) {
	for i := range r.rounds {
		ratios = append(ratios, of(r.rounds[i])/of(base.rounds[i]))
	}
	slices.Sort(ratios)
	return ratios
}

// total merges all rounds into one. Unlike a median, it includes work that only a few rounds do.
func (r row) total() *round {
	sum := &round{}
	for _, each := range r.rounds {
		sum.rate += each.rate / float64(len(r.rounds))
		sum.calls += each.calls
		sum.cpuTime += each.cpuTime
		sum.copied += each.copied
	}
	return sum
}

const tableHead = "| call | bytes | connections | server | calls a second | against the first | CPU time per call " +
	"| against the first | p50 | p99 | resident | audit bytes per call on each other node |\n" +
	"|---|---|---|---|---|---|---|---|---|---|---|---|"

func printRows(rows []row) {
	for _, r := range rows {
		fmt.Printf("| %s | %d | %d | %s | %.0f | %.2f | %.0f µs | %.2f | %.2f ms | %.2f ms | %.0f MiB | %.0f |\n",
			r.op, r.size, r.conns, r.name,
			r.median(rate), r.against(*r.base, rate).median(),
			r.median(cpuPerCall), r.against(*r.base, cpuPerCall).median(),
			r.median(p50Millis), r.median(p99Millis), r.median(residentMiB), copiedPerCall(r.total()))
	}
}
