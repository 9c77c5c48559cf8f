package main

import (
	"math/bits"
	"time"
)

// A hist is a histogram of durations with 64 buckets for each power of two, so a quantile is at
// most 1.6% too high.
type hist struct {
	n     uint64
	steps [64 * 64]uint64
}

// step returns the bucket for a duration in nanoseconds. Each value below 128 has its own bucket.
func step(v uint64) int {
	e := bits.Len64(v)
	if e <= 7 {
		return int(v)
	}
	return (e-6)*64 + int(v>>(e-7))&63
}

// top returns the upper bound of a bucket.
func top(i int) time.Duration {
	if i < 128 {
		return time.Duration(i)
	}
	return time.Duration(uint64(64+i%64+1)<<(i/64-1)) - 1
}

func (h *hist) add(d time.Duration) {
	h.steps[step(uint64(d))]++
	h.n++
}

func merged(parts []hist) *hist {
	sum := new(hist)
	for p := range parts {
		sum.n += parts[p].n
		for i, c := range parts[p].steps {
			sum.steps[i] += c
		}
	}
	return sum
}

// quantile returns the q-quantile of the durations.
func (h *hist) quantile(q float64) time.Duration {
	want, seen := uint64(q*float64(h.n)), uint64(0)
	for i, c := range h.steps {
		if seen += c; seen > want {
			return top(i)
		}
	}
	return 0
}
