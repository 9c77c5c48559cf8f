package server

import (
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/wire/admin"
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

// The warning offers to remove a member, so it must not name one that is only unhealthy.
func TestFloorWarningsNameOnlyTheMembersThatKeepTheVersion(t *testing.T) {
	t.Parallel()
	out := &admin.GetStatusResponse{ClusterVersion: fsm.FloorVersion - 1}
	addFloorWarnings(out, []admin.Member{
		{MemberID: "healthy", Version: fsm.FloorVersion, Healthy: true},
		{MemberID: "lagging", Version: fsm.FloorVersion, LastContact: new(int64(100))},
		{MemberID: "silent", Version: fsm.FloorVersion, LastContact: new(int64(60_000))},
		{MemberID: "old", Version: fsm.FloorVersion - 1, Healthy: true, LastContact: new(int64(100))},
	})
	var named []string
	for _, text := range out.Warnings {
		named = append(named, strings.Fields(text)[0])
	}
	if !slices.Equal(named, []string{"silent", "old"}) {
		t.Errorf("the warnings are %q", out.Warnings)
	}
}
