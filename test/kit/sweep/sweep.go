// Package sweep marks long tests, and scales those with generated cases. By default these run a seeded
// sample. With KMSD_TEST_FULL=1, which "make release-check" sets, they run all cases. It is not part of
// the product.
package sweep

import (
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"testing"
)

// Full reports whether sweeps run all their cases.
func Full() bool { return os.Getenv("KMSD_TEST_FULL") == "1" }

// Size returns the number of cases to run.
func Size(sample, full int) int {
	if Full() {
		return full
	}
	return sample
}

// Seed returns KMSD_TEST_SEED, or 1 if that is not set. If the test fails, it logs the seed.
func Seed(t testing.TB) uint64 {
	t.Helper()
	seed := uint64(1)
	if text := os.Getenv("KMSD_TEST_SEED"); text != "" {
		var err error
		if seed, err = strconv.ParseUint(text, 10, 64); err != nil {
			t.Fatalf("KMSD_TEST_SEED: %v", err)
		}
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("to repeat this run, set KMSD_TEST_SEED=%d", seed)
		}
	})
	return seed
}

// Sample returns n of the cases, chosen by Seed, in their original order. In a full run it returns
// all of them.
func Sample[T any](t testing.TB, cases []T, n int) []T {
	t.Helper()
	if Full() || n >= len(cases) {
		return cases
	}
	chosen := rand.New(rand.NewPCG(Seed(t), 0)).Perm(len(cases))[:n]
	slices.Sort(chosen)
	sample := make([]T, n)
	for i, index := range chosen {
		sample[i] = cases[index]
	}
	return sample
}
