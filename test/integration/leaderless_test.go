package integration_test

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

// TestMembersWithoutLeader lists the members on the last surviving node of three.
func TestMembersWithoutLeader(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	f := startThree(t, true)
	last := f.members[0]
	f.members[1].crash()
	f.members[2].crash()
	poll(t, pollInterval, "an answer without a leader", func() bool {
		r := last.local("members")
		return r.code == 0 && strings.Contains(r.stdout, "There is no leader. 1 of 3 voters are reachable, and a quorum requires 2.\n") && strings.Contains(r.stdout, " is not ready: ")
	})
}
