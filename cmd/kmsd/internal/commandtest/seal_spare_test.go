package commandtest

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

func TestSealChangeDropsASpareOnlyOnRequest(t *testing.T) {
	runForkNode(t, func(t *testing.T, n *forkNode) {
		first, spare, next := n.keyFileSeal("first.key"), n.keyFileSeal("spare.key"), n.keyFileSeal("next.key")
		change := func(args ...string) result {
			return n.run(append([]string{"seal", "change", "--config", n.config}, args...)...)
		}
		wantSeals := func(want int) {
			t.Helper()
			if got := cluster.SealCount(n.data); got != want {
				t.Fatalf("the node has %d seals, want %d", got, want)
			}
		}
		n.wantPrinted(change("--to", first), cli.ExitOK, "was resealed") // it has no spare yet
		n.wantPrinted(change("--to", first, "--to", spare, "--no-spare"), cli.ExitUsage, "cannot be used with a second --to")
		n.wantPrinted(change("--to", first, "--to", spare), cli.ExitOK, "was resealed")

		before := n.digest(filepath.Join(n.data, "seal"))
		n.wantPrinted(change("--to", next), cli.ExitUsage, "(?s)has a spare seal.*second --to.*--no-spare")
		n.wantPrinted(change("--to", next, "--seal-spare", spare), cli.ExitUsage, "To keep it, add: --to "+regexp.QuoteMeta(spare))
		if _, err := os.Stat(filepath.Join(n.dir, "next.key")); err == nil || n.digest(filepath.Join(n.data, "seal")) != before {
			t.Error("a refused change has written a file")
		}

		n.wantPrinted(change("--to", next, "--to", spare), cli.ExitOK, "was resealed")
		wantSeals(2)
		n.wantPrinted(change("--to", next, "--no-spare", "--seal-spare", spare), cli.ExitOK, "Remove the setting seal-spare")
		wantSeals(1)
	})
}

func TestDoctorsRepairOfALostSealNamesTheSpare(t *testing.T) {
	runForkNode(t, func(t *testing.T, n *forkNode) {
		n.changeSeal(n.keyFileSeal("first.key"), "--to", n.keyFileSeal("spare.key"))
		n.restartServer()
		n.check(os.Remove(filepath.Join(n.dir, "first.key")))
		time.Sleep(time.Minute)
		advice := n.run("doctor", "--config", n.config, "--gone", "seal").out
		command := regexp.MustCompile(`kmsd (seal change .*SPARE-SEAL.*)`).FindStringSubmatch(advice)
		if command == nil {
			t.Fatalf("got:\n%s", advice)
		}
		line := strings.Replace(command[1], "SPARE-SEAL", n.keyFileSeal("spare.key"), 1)
		n.wantPrinted(n.run(strings.Fields(line)...), cli.ExitOK, "was resealed")
		n.restartServer()
		n.wantExit(cli.ExitOK, "", "config", "check", "--seal", n.keyFileSeal("spare.key"))
	})
}
