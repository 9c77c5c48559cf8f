package nodecmd

import (
	"slices"
	"testing"

	"github.com/kmsd/kmsd/wire/admin"
)

func TestRiskEndsWithItsCommand(t *testing.T) {
	t.Parallel()
	status := &admin.GetStatusResponse{Fixes: []admin.Fix{{Warning: "it hangs", Command: "findmnt  # repair the mount"}}}
	got := new(setupRun).clusterRisks(&nodeState{status: status, members: new(admin.ListMembersResponse)})
	if want := "Warning: it hangs. Run (repair the mount): findmnt"; !slices.Contains(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
