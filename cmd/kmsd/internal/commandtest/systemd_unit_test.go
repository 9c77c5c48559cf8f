package commandtest

import (
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/manual"
)

// unitSettings reads the systemd unit: each setting's last value.
func unitSettings(t *testing.T) map[string]string {
	t.Helper()
	text, err := os.ReadFile("../../../../deploy/systemd/kmsd.service")
	if err != nil {
		t.Fatal(err)
	}
	out := map[string]string{}
	for line := range strings.Lines(string(text)) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), "="); ok && !strings.HasPrefix(name, "#") {
			out[name] = value
		}
	}
	return out
}

// TestUnitRestartPolicy checks that systemd leaves a node down only after failures that a restart
// cannot fix.
func TestUnitRestartPolicy(t *testing.T) {
	t.Parallel()
	unit := unitSettings(t)
	var final []int
	for word := range strings.FieldsSeq(unit["RestartPreventExitStatus"]) {
		code, err := strconv.Atoi(word)
		if err != nil {
			t.Fatalf("%q is not an exit code: a crash by a signal must cause a restart", word)
		}
		final = append(final, code)
	}
	if want := []int{cli.ExitUsage, cluster.ExitUndecodable, cli.ExitNotConfigured}; !slices.Equal(final, want) {
		t.Errorf("the unit does not restart after %v, want %v", final, want)
	}
	for name, want := range map[string]string{"Restart": "on-failure", "StartLimitIntervalSec": "0", "LimitCORE": "0"} {
		if unit[name] != want {
			t.Errorf("%s=%s, want %s", name, unit[name], want)
		}
	}
	if got, ok := unit["ProcSubset"]; ok {
		t.Errorf("ProcSubset=%s hides net.core.somaxconn from Go", got)
	}
}

// TestShippedBackups checks that the shipped configuration writes backups where the unit lets the
// node write, in a directory that the package creates.
func TestShippedBackups(t *testing.T) {
	t.Parallel()
	read := func(path string) string {
		text, err := os.ReadFile("../../../../deploy/" + path)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	found := regexp.MustCompile(`(?m)^backup:\n  dir: (\S+)$`).FindStringSubmatch(read("kmsd.yaml"))
	if found == nil {
		t.Fatal("deploy/kmsd.yaml has no backup.dir")
	}
	if got := unitSettings(t)["ReadWritePaths"]; got != "-"+found[1] {
		t.Errorf("ReadWritePaths=%s, want -%s", got, found[1])
	}
	creates := regexp.MustCompile(`install -d -o kmsd .*` + regexp.QuoteMeta(found[1]))
	if !creates.MatchString(read("package/postinstall.sh")) {
		t.Errorf("the package does not create %s", found[1])
	}
}

// TestExitCodesAreDocumented compares the table of docs/reference/commands.md with the program's.
func TestExitCodesAreDocumented(t *testing.T) {
	t.Parallel()
	_, table, _ := strings.Cut(manual.Read(t, manual.Commands), "| exit code of a command | meaning |\n|---|---|\n")
	table, _, _ = strings.Cut(table, "\n\n")
	var got []int
	for _, row := range regexp.MustCompile(`(?m)^\| (\d+) \|`).FindAllStringSubmatch(table, -1) {
		code, _ := strconv.Atoi(row[1])
		got = append(got, code)
	}
	want := []int{cli.ExitOK, cli.ExitFailed, cli.ExitUsage, cli.ExitRefused, cli.ExitUnknown, cli.ExitDiffers, cluster.ExitUndecodable, cluster.ExitRestart, cli.ExitNotConfigured}
	if !slices.Equal(got, want) {
		t.Errorf("%s names the exit codes %v, want %v", manual.Commands, got, want)
	}
}
