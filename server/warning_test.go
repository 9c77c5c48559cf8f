package server

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/server/doctor"
	"github.com/kmsd/kmsd/wire/admin"
)

// Every warning has a kind, because only warn adds them and no literal makes one.
func TestNoWarningBypassesWarn(t *testing.T) {
	t.Parallel()
	bypass := regexp.MustCompile(`\.Warnings = |[^\]]\bwarning\{|\bWarning: `)
	files, _ := filepath.Glob("*.go")
	for _, name := range files {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if found := bypass.Find(text); found != nil && name != "warning.go" && !strings.HasSuffix(name, "_test.go") {
			t.Errorf("%s has %q: use warn, with a kind from package doctor", name, found)
		}
	}
}

func TestMemberOfAnOlderReleaseHasNoDetails(t *testing.T) {
	t.Parallel()
	out := listMembers([]cluster.MemberStatus{{ID: "old"}}, map[string]cluster.Report{"old": {Warnings: []string{"a warning"}}})
	if m := out.Members[0]; len(m.Warnings) != 1 || m.Fixes != nil {
		t.Errorf("got %+v", m)
	}
	if got := quorumWarning(&admin.Quorum{Voters: 1, Healthy: 1}).Command; got != doctor.FixAddNode {
		t.Errorf("a single node is told to run %q", got)
	}
}
