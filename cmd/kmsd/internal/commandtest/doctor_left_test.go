package commandtest

import (
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

func TestDoctorRestoresAfterAllNodesHaveLeft(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h := newSimulatedMachine(t).newSetupHost()
		h.write("recovery.txt", printed(t, h.initAlone(h.fileSeal()...), "recovery identity"))
		h.serve()
		until(t, "an automatic backup", func() bool {
			backups, _ := filepath.Glob(h.path("backups/*.backup"))
			return len(backups) > 0
		})
		if got := h.ask("leave", "--force", "--yes"); got.code != cli.ExitOK {
			t.Fatalf("leave: %+v", got)
		}
		time.Sleep(time.Minute)
		h.stop()
		if got := h.run("recover", "--yes", "--config", h.config); !strings.Contains(got.err, "Do not wipe") || !strings.Contains(got.err, "--gone all") {
			t.Errorf("recover: %+v", got)
		}

		d := h.examine("--gone", "all").wantCode(cli.ExitFailed)
		d.wantStep("restore-cluster", "setup --init")
		h.followRestore(d, h.path("backups"))
		if kept, _ := filepath.Glob(h.data + "-set-aside.*/audit"); len(kept) != 1 {
			t.Error("the audit log was not kept")
		}
	})
}
