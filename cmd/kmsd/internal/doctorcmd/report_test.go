package doctorcmd

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/admincmd"
	"github.com/kmsd/kmsd/server/doctor"
)

const downID = "00000000-0000-4000-8000-000000000003"

func sampleReport() *Report {
	r := &Report{Next: &Step{
		Cause: "There is no answer from " + downID + ".", Then: runAgain,
		Actions: []doctor.Action{{On: downID, Commands: []string{doctor.FixRemovePeer(downID)}}},
	}}
	r.add("", doctor.Swap.OK("swap is off"), doctor.Seal.OK("one seal opens"), doctor.Restore.OK("the backup restores"),
		doctor.Seal.Skip("no settings", nil, fixSetUp), doctor.Backups.Skip("no settings", nil, fixSetUp),
		doctor.DiskSpace.Warn("audit.keep has no size limit, so a burst of calls can fill the volume", nil, doctor.NoFix))
	r.add(downID, doctor.Node.Fail("the node is not healthy", nil, doctor.RunOnNode))
	r.finish()
	r.Findings[0].Symptom = true
	return r
}

func TestTerminalGetsTheCauseFirstAndEachFixOnce(t *testing.T) {
	t.Parallel()
	const want = `Cause: There is no answer from kms3.
Next, on kms3:
  sudo kmsd remove-peer ` + downID + `
Then run kmsd doctor again.

3 ok, 1 warning, 1 failed, 2 skipped
failed   node          kms3: the node is not healthy
warning  disk-space    audit.keep has no size limit, so a burst of calls can
                         fill the volume
skipped  seal          no settings
skipped  backups       no settings
                       fix: sudo kmsd setup
ok       swap, restore
ok       restore       the backup restores
`
	s := screen{width: 80, names: admincmd.NodeNames{downID: "kms3"}}
	var short, verbose strings.Builder
	if err := s.print(&short, sampleReport()); err != nil || short.String() != want {
		t.Errorf("got %v and:\n%s", err, &short)
	}
	s.verbose = true
	if err := s.print(&verbose, sampleReport()); err != nil || !strings.Contains(verbose.String(), "swap is off") {
		t.Errorf("with --verbose, got %v and:\n%s", err, &verbose)
	}
}

func TestPipeGetsEveryFindingAndOnlyRealFixes(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	err := sampleReport().print(&out)
	text := out.String()
	if err != nil || !strings.Contains(text, "swap is off") || !strings.Contains(text, downID+": the node") || strings.Count(text, "fix: ") != 2 {
		t.Errorf("got %v and:\n%s", err, text)
	}
}

func TestCommentsAreNotPartOfCommands(t *testing.T) {
	const command = `ls 'a # b'\''s'\\' # c'`
	const fix = command + "  # or it's gone"
	r := Report{Next: &Step{Actions: []doctor.Action{{On: doctor.Here, Commands: []string{fix, "true"}}}}}
	r.add("", doctor.Node.Fail("a file is missing", nil, fix))
	var out strings.Builder
	err := r.print(&out)
	for _, want := range []string{"fix: " + command + "\n", " note: or it's gone\n", "  " + command + " &&\n  true\nNote: or it's gone\n"} {
		if err != nil || !strings.Contains(out.String(), want) {
			t.Errorf("got %v, want %q in:\n%s", err, want, &out)
		}
	}
}
