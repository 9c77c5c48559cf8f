package commandtest

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

const damagedSealedFile = "differs from what kmsd has opened or written"

// damageSealFile flips the last bit of the file in the seal's directory that matches a pattern.
func (n *testNode) damageSealFile(pattern string) {
	n.t.Helper()
	paths, _ := filepath.Glob(filepath.Join(n.data, "seal", pattern))
	if len(paths) != 1 {
		n.t.Fatalf("%s matches %q", pattern, paths)
	}
	content, err := os.ReadFile(paths[0])
	mustWork(n.t, err)
	content[len(content)-1] ^= 1
	mustWork(n.t, os.WriteFile(paths[0], content, 0))
}

// wantNoWarning checks kmsd status after the node's next test.
func (n *testNode) wantNoWarning(text string) {
	n.t.Helper()
	time.Sleep(startCheckTime)
	if got := n.ask("status"); got.code != cli.ExitOK || strings.Contains(got.out, text) {
		n.t.Errorf("want a status without %q, got %+v", text, got)
	}
}

func (n *testNode) changeToShares(old []string) []string {
	n.t.Helper()
	got := n.runWithInput(strings.Join(old, "\n")+"\n", "seal", "change", "--config", n.config, "--to", "shamir:2of3", "--json")
	var out struct{ SealShares []string }
	if err := json.Unmarshal([]byte(got.out), &out); err != nil {
		n.t.Fatalf("seal change: %+v", got)
	}
	n.setSeal("shamir:2of3")
	return out.SealShares[:2]
}

func (n *testNode) serveWithShares(shares []string) {
	n.t.Helper()
	var holders sync.WaitGroup
	holders.Go(func() {
		for _, share := range shares {
			time.Sleep(time.Second)
			n.runWithInput(share+"\n", "unseal", "--data", n.data)
		}
	})
	defer holders.Wait()
	n.serve()
}

func TestDamagedSealedFileUnderShares(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init()
		shares := n.changeToShares(nil)
		n.serveWithShares(shares)
		n.rotateRootKey()
		n.wantNoWarning(damagedSealedFile)
		shares = n.changeToShares(shares)
		n.wantNoWarning(damagedSealedFile)
		n.wantNoWarning(damagedSealedFile) // the node has taken the change

		n.damageSealFile("*.sealed")
		n.wantStartWarning(damagedSealedFile)
		n.wantSealFailing("1")
		n.examine().want("failed seal .*do not restart it.*kmsd seal change .*--to shamir:2of3")
		shares = n.changeToShares(shares)
		n.wantNoWarning(damagedSealedFile)
		n.wantSealFailing("0")
		n.stop()
		n.serveWithShares(shares)
	})
}

func TestDamagedOfflineSpare(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init()
		spare := n.keyFileSeal("spare.key")
		n.changeSeal(n.keyFileSeal("seal.key"), "--to", spare)
		n.serve()
		n.damageSealFile("*.sealed")
		n.wantExit(cli.ExitFailed, "does not open", "config", "check", "--seal", spare)
		n.wantStartWarning(damagedSealedFile)
		n.examine().want("warning seal .*an offline spare.*kmsd seal change")
		n.changeSeal(n.keyFileSeal("seal.key"), "--to", spare)
		n.wantColdStart()
		n.wantExit(cli.ExitOK, "", "config", "check", "--seal", spare)
	})
}

func TestReplacedSealIsAudited(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init()
		n.serve()
		backup := n.backupFlags()
		n.stop()
		n.changeSeal(n.keyFileSeal("second.key"), backup...)
		n.changeSeal(n.keyFileSeal("third.key"))
		n.serve()
		n.wantColdStart()
		time.Sleep(startCheckTime)
		n.asRoot()
		got := n.ask("audit", "search", "--json")
		records := strings.ReplaceAll(got.out, " ", "")
		for text, want := range map[string]int{`"ResealRootKey"`: 2, `"fromBackup":true`: 1, `"fromBackup":false`: 1} {
			if strings.Count(records, text) != want {
				t.Errorf("want %s %d times in %+v", text, want, got)
			}
		}
	})
}
