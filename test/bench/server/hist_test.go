package main

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// Quantiles are at most one step of 1/64 above the true ones, and never below.
func TestQuantiles(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		var h hist
		all := make([]time.Duration, 1+random.IntN(500))
		for i := range all {
			all[i] = time.Duration(random.Int64N(1 << (1 + random.IntN(40))))
			h.add(all[i])
		}
		slices.Sort(all)
		for _, q := range []float64{0, .5, .9, .99} {
			want, got := all[int(q*float64(len(all)))], h.quantile(q)
			if got < want || got > want+want/64 {
				t.Fatalf("the quantile %v of %d times is %v, want %v", q, len(all), got, want)
			}
		}
	}
}
