package commandtest

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testaudit"
)

func TestAuditSearch(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	dir := testaudit.WriteSearchableLogs(t)
	for flags, want := range map[string]string{
		"":                         "4 2 3 1",
		"--limit=0":                "4 2 3 1",
		"--key=alias/orders":       "2 3 1",
		"--key=" + testaudit.Alias: "2 3 1",
		"--key=1234abcd-12ab-34cd-56ef-1234567890ab --refused": "3",
		"--principal=ann":      "4 1",
		"--principal=user/bob": "2",
		"--principal=AKIAbob":  "2",
		"--principal=111111111111 --operation=kms:decrypt": "2",
		"--account=111111111111":                           "4 2 3 1",
		"--since=2026-12-01 --until=2026-12-01":            "4 2 3 1",
		"--since -2h":                                      "",
		"--since=2026-12-02":                               "",
		"--until=2026-11-30":                               "",
	} {
		got := runCLI(t, slices.Concat([]string{"audit", "search", dir}, strings.Fields(flags))...)
		if got.code != cli.ExitOK || got.err != "" || testaudit.EventIDs(got.out) != want {
			t.Errorf("%s: got %s, code %d, %s, want %s", flags, testaudit.EventIDs(got.out), got.code, got.err, want)
		}
	}
	if got := runCLI(t, "audit", "search", dir, "--limit=2"); got.code != cli.ExitOK || testaudit.EventIDs(got.out) != "4 2" || !strings.Contains(got.err, "--limit=0 shows all") {
		t.Errorf("a truncated list: got %+v", got)
	}
	for _, wrong := range []string{"--since=soon", "--until=-x"} {
		if got := runCLI(t, "audit", "search", dir, wrong); got.code != cli.ExitUsage {
			t.Errorf("%s: got %+v", wrong, got)
		}
	}
	if got := runCLI(t, "audit", "search", filepath.Join(dir, "nothing")); got.code != cli.ExitFailed {
		t.Errorf("a missing directory: got %+v", got)
	}
}
