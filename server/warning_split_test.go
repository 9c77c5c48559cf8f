package server

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/server/doctor"
)

func TestSplitWarningsAdviseComparingBeforeWiping(t *testing.T) {
	t.Parallel()
	former := []cluster.SplitNode{{ID: "fenced"}, {ID: "back"}, {ID: "rival", Rival: true}}
	got := splitWarnings(former, []cluster.SplitNode{{ID: "survivor"}}, func(id string) bool { return id == "fenced" })
	for i, want := range []string{"is fenced", "is back", "Choose one", "was recovered into a new cluster"} {
		beforeWipe, _, _ := strings.Cut(got[i].Warning, "wipe")
		if !strings.Contains(beforeWipe, want) || !strings.Contains(beforeWipe, "compare") || got[i].Level != doctor.Failed {
			t.Errorf("got %q, want %q and a comparison", got[i], want)
		}
	}
}

// These appear on healthy nodes, in a table that escapes double spaces.
func TestFixesForOtherNodesDoNotStopThisOne(t *testing.T) {
	t.Parallel()
	for _, fix := range []string{doctor.WarnForkedMember.Fix, doctor.WarnTwoClusters.Fix, doctor.WarnSucceeded.Fix, doctor.WarnRival.Fix} {
		if strings.Contains(fix, "systemctl") || strings.Contains(fix, "  ") {
			t.Errorf("the fix is %s", fix)
		}
	}
}
