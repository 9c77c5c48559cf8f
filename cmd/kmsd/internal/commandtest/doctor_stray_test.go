package commandtest

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

func TestDoctorRestoresDespiteStrayFiles(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := newSimulatedMachine(t)
		old, h := m.newSetupHost(), m.newSetupHost()
		h.write("recovery.txt", printed(t, old.initAlone(old.fileSeal()...), "recovery identity"))
		old.serve()
		until(t, "an automatic backup", func() bool {
			backups, _ := filepath.Glob(old.path("backups/*.backup"))
			return len(backups) > 0
		})
		h.initAlone(h.fileSeal()...)
		mustWork(t, os.RemoveAll(h.data))
		for _, part := range []string{"raft", "seal", "before-recovery/raft", "recovery/seal", "raft.forgotten.1/raft.db"} {
			mustWork(t, os.MkdirAll(filepath.Join(h.data, part), 0o700))
			if next := h.examine("--gone", "all").Next; next != nil && next.ID == "restore-cluster" {
				t.Errorf("despite %s: %+v", part, next)
			}
			mustWork(t, os.RemoveAll(h.data))
		}

		mustWork(t, os.MkdirAll(filepath.Join(h.data, "lost+found"), 0o700))
		mustWork(t, os.WriteFile(filepath.Join(h.data, ".ann's notes"), nil, 0o600))
		h.examine().wantStep("join", "sudo mv")
		d := h.examine("--gone", "all")
		d.wantStep("restore-cluster", "setup --init")
		h.followRestore(d, old.path("backups"))
		if kept, _ := filepath.Glob(h.data + "-set-aside.*/.ann's notes"); len(kept) != 1 {
			t.Error("the stray file was not kept")
		}
	})
}

// followRestore runs the commands of the step restore-cluster.
func (h *setupHost) followRestore(d *diagnosis, backups string) {
	h.t.Helper()
	fill := strings.NewReplacer("sudo ", "", "BACKUP", backups, "RECOVERY-FILE", h.path("recovery.txt"))
	for _, command := range d.Next.Actions[0].Commands {
		command = fill.Replace(command)
		if args, isSetup := strings.CutPrefix(command, "kmsd setup "); isSetup {
			h.setup(cli.ExitOK, "is restored as of", strings.Fields(args)...)
		} else {
			mustWork(h.t, exec.Command("sh", "-c", command).Run())
		}
	}
}
