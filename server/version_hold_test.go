package server

import (
	"slices"
	"testing"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/fsm"
)

func TestEveryClusterVersionNamesItsFeatures(t *testing.T) {
	t.Parallel()
	for v := fsm.FloorVersion; v < fsm.NewestVersion; v++ {
		if got := waitingFeatures(&cluster.Status{ClusterVersion: v, Supports: v + 1}); len(got) == 0 {
			t.Errorf("featuresSince lacks cluster version %d", v+1)
		}
	}
}

func TestWaitingFeatures(t *testing.T) {
	t.Parallel()
	for version, want := range map[uint32]bool{0: false, 5: true, 13: true, 14: false} {
		got := waitingFeatures(&cluster.Status{ClusterVersion: version, Supports: 14})
		if slices.Contains(got, "retiring key material") != want || !want && len(got) > 0 {
			t.Errorf("at cluster version %d, these wait: %q", version, got)
		}
	}
}
