package commandtest

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/memnet"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// wantCopyWarning checks whether node i's status warns of its copies after a while, and returns the status.
func (e *examinedCluster) wantCopyWarning(i int, after time.Duration, want bool) string {
	e.t.Helper()
	time.Sleep(after)
	m := newMachine(e.t)
	m.host.Network = e.network.Machine(i)
	got := m.run("status", "--json", "--data", e.Nodes[i].Server.Config().DataDir)
	if got.code != cli.ExitOK || strings.Contains(got.out, "searches lack") != want {
		e.t.Fatalf("want a warning: %t, got %+v", want, got)
	}
	return got.out
}

func TestStatusReportsGapInCopy(t *testing.T) {
	sweep.Long(t)
	runExamined(t, func(t *testing.T, e *examinedCluster) {
		const twoChecks = 65 * time.Second
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		e.Must(0, "ListKeys", map[string]any{})
		e.wantCopyWarning(1, twoChecks, false)
		dir := filepath.Join(e.Nodes[1].AuditDir, "nodes", e.Nodes[0].Server.Cluster().ID())
		const inFirstBlock = 300 // without a search, a check reads only the ends of a copy
		overwrite(t, filepath.Join(dir, "audit-*"), func(int) int { return inFirstBlock })
		e.Must(0, "ListKeys", map[string]any{})
		status := e.wantCopyWarning(1, twoChecks, true)
		e.on(0).want("warning audit kms1: this node's searches lack")

		accepted := regexp.MustCompile(`create the file ([^"]+)`).FindStringSubmatch(status)[1]
		check(os.WriteFile(accepted, nil, 0o600))
		e.wantCopyWarning(1, twoChecks, false)
		check(os.Remove(accepted))

		e.Stop(1)
		check(os.Rename(dir, filepath.Join(e.Nodes[1].AuditDir, "..", "moved-copy")))
		e.Start(1)
		e.wantCopyWarning(1, twoChecks, false)
	})
}

func TestSearchRevealsDamageWithinCopy(t *testing.T) {
	sweep.Long(t)
	runExamined(t, func(t *testing.T, e *examinedCluster) {
		const twoChecks = 65 * time.Second
		for range 6 {
			e.Must(0, "ListKeys", map[string]any{})
			time.Sleep(2 * time.Second) // so that each record is copied in its own block
		}
		overwriteMiddle(t, filepath.Join(e.Nodes[1].AuditDir, "nodes", e.Nodes[0].Server.Cluster().ID(), "audit-*"))
		if _, refusal := e.DoIn(1, testkit.Root, "cloudtrail", "LookupEvents", testkit.JSON{}); refusal != nil {
			t.Fatal(refusal)
		}
		e.wantCopyWarning(1, twoChecks, true)
	})
}

func TestStatusReportsDamageInOwnLog(t *testing.T) {
	sweep.Long(t)
	runExamined(t, func(t *testing.T, e *examinedCluster) {
		const twoChecks = 65 * time.Second
		for range 20 {
			e.Must(0, "ListKeys", map[string]any{})
		}
		e.wantCopyWarning(0, twoChecks, false)
		files, _ := filepath.Glob(filepath.Join(e.Nodes[0].AuditDir, "audit-*"))
		text, err := os.ReadFile(files[0])
		if err != nil {
			t.Fatal(err)
		}
		file, err := os.OpenFile(files[0], os.O_WRONLY, 0)
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		lineStart := strings.LastIndex(string(text[:len(text)/2]), "\n") + 1
		if _, err := file.WriteAt([]byte("damaged"), int64(lineStart)); err != nil {
			t.Fatal(err)
		}
		if _, refusal := e.DoIn(0, testkit.Root, "cloudtrail", "LookupEvents", testkit.JSON{}); refusal != nil {
			t.Fatal(refusal)
		}
		status := e.wantCopyWarning(0, twoChecks, true)

		accepted := regexp.MustCompile(`its own audit log.*create the file ([^"]+)`).FindStringSubmatch(status)[1]
		if err := os.WriteFile(accepted, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		e.wantCopyWarning(0, twoChecks, false)
	})
}

func TestStatusReportsLaggingCopy(t *testing.T) {
	sweep.Long(t)
	runExamined(t, func(t *testing.T, e *examinedCluster) {
		leader := e.Leader()
		a, b := (leader+1)%3, (leader+2)%3
		e.network.Cut(memnet.Route{From: a, To: b}, memnet.Route{From: b, To: a})
		e.wantCopyWarning(a, 190*time.Second, true)
		e.wantCopyWarning(leader, 0, false)
		e.network.Heal()
		e.wantCopyWarning(a, 40*time.Second, false)
	})
}
