//go:build failpoint

package integration_test

import (
	"slices"
	"testing"
)

// TestEveryKeySpecInSnapshots stores keys of every spec in snapshots and truncates the log. The
// node restarts from the snapshots, and a joining node receives the keys.
func TestEveryKeySpecInSnapshots(t *testing.T) {
	t.Parallel()
	f := newDeployment(t)
	first := f.newMember()
	f.readInit(first.run("init", "--json"))
	first.env = []string{"KMSD_FAILPOINT_SETTINGS=snapshots"}
	first.launch()
	first.awaitReady()
	all := useKeys(t, f.kms(first))
	for range 2 { // the second of them began after the keys were made
		seen := first.snapshots()
		poll(t, pollInterval, "another snapshot", func() bool {
			first.make(nil)
			return slices.ContainsFunc(first.snapshots(), func(s string) bool { return !slices.Contains(seen, s) })
		})
	}
	must(t, "stopping the node", 0, first.Stop())
	first.launch()
	first.awaitReady()
	checkKeys(t, "from a snapshot", all, f.kms(first))
	joined := f.join(f.token())
	if len(joined.snapshots()) == 0 {
		t.Error("the node that joined has no snapshot")
	}
	checkKeys(t, "from another's snapshot", all, f.everyKMS(f.members)...)
	f.checkDigests()
	f.end()
	f.checkFiles(canaries(all))
}
