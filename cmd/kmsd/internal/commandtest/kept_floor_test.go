package commandtest

import (
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/archives"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// oldestArchive has cluster version 1.
const oldestArchive = "730e63f-cluster"

// A dead member keeps the oldest cluster below the floor. The leader follows a jump of the clocks by
// hours, but not one by days.
func TestKeptClusterWithADeadMember(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	later := map[string]time.Duration{"hours later": 5 * time.Hour, "days later": 5 * 24 * time.Hour}
	forArchives(t, []string{"hours later", "days later"}, func(t *testing.T, name string) {
		c := archives.Unpack(t, oldestArchive)
		dead := c.Nodes[2].ID
		c.Nodes = c.Nodes[:2]
		time.Sleep(time.Until(c.Made.Add(later[name])))
		k := startKept(t, c)
		time.Sleep(time.Minute)
		k.awaitVersion(1)
		k.wantAnswers(c.Uses, false)

		create := &archives.Exchange{By: c.Root, Service: "kms", Region: testRegion, Operation: "CreateKey", Body: "{}"}
		keys := k.Nodes[0].Cluster().State().Keys()
		for i := range k.Nodes {
			status, answer, err := create.Ask(t.Context(), k.client, k.Endpoint(i), k.clock.Wall())
			if err != nil || status != http.StatusServiceUnavailable || !strings.Contains(answer, "kmsd status") {
				t.Errorf("CreateKey on node %d: %d %s, %v", i, status, answer, err)
			}
			for _, command := range []string{"status", "doctor"} {
				if got := k.command(i, command); !strings.Contains(got.out, dead+" keeps the cluster at version 1") {
					t.Errorf("%s on node %d: %+v", command, i, got)
				}
			}
		}
		if got := k.Nodes[0].Cluster().State().Keys(); got != keys {
			t.Errorf("the cluster has %d keys, earlier %d", got, keys)
		}

		// These nodes run as kmsd dev, whose admin API removes no member.
		if err := k.Nodes[0].Cluster().RemovePeer(t.Context(), dead, false); err != nil {
			t.Fatal(err)
		}
		k.awaitVersion(fsm.NewestVersion)
		if status, answer := k.ask(0, create); status != http.StatusOK {
			t.Errorf("CreateKey after the removal: %d %s", status, answer)
		}
		if got := k.command(0, "status"); strings.Contains(got.out, "keeps the cluster") {
			t.Errorf("status after the removal: %+v", got)
		}
		k.wantAnswers(c.Uses, false)
	})
}

// A hold gives a cluster that is recovered or restored from an old one the floor, and says so.
func TestKeptClusterIsNotHeldBelowTheFloor(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	forArchives(t, []string{oldestArchive, "6085827-single"}, func(t *testing.T, name string) {
		c := archives.Unpack(t, name)
		time.Sleep(time.Until(c.Made.Add(time.Minute)))
		n := newSimulatedNode(t)
		data, sealFile := n.data, filepath.Join(n.dir, "seal.key")
		args := []string{"--json", "--config", n.config, "--cluster-hold-version"}
		if c.Backup == nil {
			data, sealFile = c.Nodes[0].Data, c.Nodes[0].Seal
			args = append(args, "--data", data, "--seal", "file:"+sealFile, "--yes")
			args = append([]string{"recover"}, args...)
		} else {
			args = append(args, "--from-backup", filepath.Join(c.Dir, archives.BackupFile), "--recovery-identity", filepath.Join(c.Dir, archives.IdentityFile))
			args = append([]string{"init"}, args...)
		}
		got := runCLI(t, args...)
		var made struct{ NodeID string }
		decodeResult(t, got, &made)
		if !strings.Contains(got.err, cluster.HoldFloorNotice) {
			t.Errorf("got %+v", got)
		}
		c.Nodes = []archives.Node{{ID: made.NodeID, Data: data, Seal: sealFile}}
		stored, err := cluster.ReadState(t.Context(), data, nil, func() (seal.Sealer, error) { return seal.OpenFile(sealFile) })
		if err != nil {
			t.Fatal(err)
		}
		if got := stored.Machine.View().ClusterVersion(); got != fsm.FloorVersion {
			t.Errorf("cluster version %d, want %d", got, fsm.FloorVersion)
		}
		startKept(t, c).wantAnswers(c.Uses, false)
	})
}
