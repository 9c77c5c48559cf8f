package manual_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/manual"
)

// shown names, for each problem in docs/operate/troubleshooting.md, the functions of test/ that
// cause it with real processes and apply the remedy.
var shown = map[string][]string{
	"A node fails":                                                {"TestCrashesUnderLoad", "TestRemovedMember", "TestFailover"},
	"A node is cut off from the majority":                         {"isolate", "split"},
	"The leader stalls":                                           {"TestDrillWrongMTU"},
	"A follower stalls":                                           {"TestDrillWrongMTU"},
	"The network drops large packets":                             {"TestDrillWrongMTU"},
	"A link is slow":                                              {"TestDrillSlowLinks"},
	"Quorum is lost":                                              {"TestCrashesUnderLoad", "TestRecover"},
	"A host or process is suspended":                              {"freezeLeader"},
	"Less than 5% and less than 2 GiB are free":                   {"TestFullDisk"},
	"The disk is full":                                            {"TestFullDisk"},
	"Snapshots fail":                                              {"TestNoRoomForSnapshots"},
	"Destroyed secrets remain after a day":                        {"TestNoRoomForSnapshots"},
	"The audit log cannot be written":                             {"TestNoRoomForRecords"},
	"The leader runs out of file descriptors":                     {"TestDrillLeaderWithoutDescriptors"},
	"The data volume is not mounted":                              {"TestDrillUnmountedDataVolume"},
	"kmsd crashes":                                                {"TestCrashIsNoExitCode", "TestCrashesUnderLoad"},
	"Syncs fail on most nodes at once, as in a full storage pool": {"TestDrillDoctorAllSyncsFailBriefly", "TestDrillDoctorAllSyncsKeepFailing"},
	"The disk fails or hangs":                                     {"hangingDisk"},
	"The Raft log is corrupt or missing, or several snapshots are corrupt":    {"damagedLog", "TestDamagedFiles"},
	"One clock is more than 60 seconds off":                                   {"wrongClock"},
	"The only node's clock was ahead when it created a CA or its certificate": {"TestOnlyClockWasAhead"},
	"A node exits with code 70":                                               {"TestUpgrade"},
	"The seal key is missing":                                                 {"missingSeal"},
	"The seal's KMS or HSM is unreachable":                                    {"TestKMSSeal", "TestModuleSeal"},
	"The API certificate has expired":                                         {"endedCertificate"},
	"A Raft log sync fails, or the disk is reverted to an older image":        {"olderImage"},
}

// TestTroubles: every problem on the troubleshooting page is reproduced by a test.
func TestTroubles(t *testing.T) {
	t.Parallel()
	var tests strings.Builder
	for _, dir := range []string{"test/integration", "test/clients"} {
		files, err := filepath.Glob(manual.Path(t, dir+"/*_test.go"))
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range files {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			tests.Write(text)
		}
	}
	_, sections, _ := strings.Cut(manual.Read(t, manual.Troubleshooting), "\n## ") // the table of symptoms only leads to them
	page := strings.ReplaceAll(sections, "| problem | effect | what to do |\n", "")
	rows := map[string]bool{}
	for _, row := range regexp.MustCompile(`(?m)^\| (.+?) \|`).FindAllStringSubmatch(page, -1) {
		what := link.ReplaceAllString(row[1], "]")
		what = strings.NewReplacer("[", "", "]", "").Replace(what)
		rows[what] = true
		if len(shown[what]) == 0 {
			t.Errorf("no test is named that shows: %s", what)
		}
	}
	for row, functions := range shown {
		if !rows[row] {
			t.Errorf("%s has no row: %s", manual.Troubleshooting, row)
		}
		for _, name := range functions {
			if !regexp.MustCompile(`(?m)^func (\(\w+ \*?\w+\) )?` + name + `\(`).MatchString(tests.String()) {
				t.Errorf("%s is to be shown by %s, which is not there", row, name)
			}
		}
	}
}
