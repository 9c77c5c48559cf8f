package sweep_test

import (
	"slices"
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

func TestSample(t *testing.T) {
	cases := make([]int, 100)
	for i := range cases {
		cases[i] = i
	}
	t.Setenv("KMSD_TEST_FULL", "")
	t.Setenv("KMSD_TEST_SEED", "7")
	first := sweep.Sample(t, cases, 10)
	if len(slices.Compact(slices.Clone(first))) != 10 || !slices.IsSorted(first) {
		t.Errorf("got %v, want ten different cases in order", first)
	}
	if again := sweep.Sample(t, cases, 10); !slices.Equal(first, again) {
		t.Errorf("one seed gave %v and %v", first, again)
	}
	t.Setenv("KMSD_TEST_SEED", "8")
	if other := sweep.Sample(t, cases, 10); slices.Equal(first, other) {
		t.Errorf("two seeds gave %v", first)
	}
	t.Setenv("KMSD_TEST_FULL", "1")
	if all := sweep.Sample(t, cases, 10); !slices.Equal(all, cases) || sweep.Size(1, 2) != 2 {
		t.Errorf("a full run has the cases %v and the size %d", all, sweep.Size(1, 2))
	}
}
