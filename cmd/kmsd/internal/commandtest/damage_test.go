package commandtest

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/memnet"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/wire/admin"
)

// appendFailingEntry commits an entry that cannot be applied to a stopped node's log, and returns its index.
func (n *testNode) appendFailingEntry() uint64 {
	t := n.t
	t.Helper()
	sealer, err := seal.OpenFile(filepath.Join(n.dir, "seal.key"))
	if err != nil {
		t.Fatal(err)
	}
	member, err := cluster.Open(t.Context(), cluster.Config{
		DataDir: n.data, Seal: sealer, ListenAddr: memnet.Addr(0, 0), Logger: slog.New(slog.DiscardHandler), Clock: bubbleClock{},
		Resolve: func(string) (string, bool) { return "", false },
		Host:    cluster.Host{Network: memnet.New(1).Machine(0), DiskSpace: memnet.EmptyDisk, TrustDates: true},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer member.Close(context.Background()) //nolint:errcheck // the node has failed
	member.Serve(cluster.Handlers{})
	time.Sleep(5 * time.Second)
	_, _, err = member.Propose(t.Context(), fsm.Command{Type: fsm.TypeCreateAlias, Version: 1, Body: []byte{0x80}})
	if _, failure := member.FatalError(); failure == nil {
		t.Fatalf("the entry has not stopped the node: %v", err)
	}
	return member.Status().Applied + 1
}

// A bubbleClock follows virtual time.
type bubbleClock struct{}

func (bubbleClock) Wall() time.Time     { return time.Now() }
func (bubbleClock) Boot() time.Duration { return time.Duration(time.Now().UnixNano()) }

func TestRecoverStopsBeforeAnEntry(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init()
		n.serve()
		n.backupWithNewKey()
		n.stop()
		index := n.appendFailingEntry()
		recoverWith := []string{"recover", "--yes", "--config", n.config}
		if got := n.run(recoverWith...); got.code == cli.ExitOK || !strings.Contains(got.err, fmt.Sprint("--stop-before ", index)) {
			t.Fatalf("without the flag: %+v", got)
		}
		if got := n.run(append(recoverWith, "--stop-before", fmt.Sprint(index-1))...); got.code != cli.ExitRefused {
			t.Fatalf("before a valid entry: %+v", got)
		}
		got := n.run(append(recoverWith, "--stop-before", fmt.Sprint(index))...)
		if got.code != cli.ExitOK || !strings.Contains(got.err, fmt.Sprintf("Log entries %d to %[1]d", index)) || !strings.Contains(got.err, "1 CreateAlias") {
			t.Fatalf("recover: %+v", got)
		}
		if got := n.run("doctor", "--config", n.config); !strings.Contains(got.out, "before-recovery") || strings.Contains(got.out, "rm -r") {
			t.Errorf("doctor lets the dropped entries be deleted: %+v", got)
		}
		n.serve()
		if d := n.examine().want("warning node .*writes that a recovery dropped"); d.Next.ID != "resume" {
			t.Errorf("the next step is %+v", d.Next)
		}
		n.backupWithNewKey()
	})
}

func TestDroppedAppendIsReported(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init()
		n.serve()
		n.backupWithNewKey()
		synctest.Wait()
		var status admin.GetStatusResponse
		if err := json.Unmarshal([]byte(n.ask("status", "--json").out), &status); err != nil {
			t.Fatal(err)
		}
		crashed := map[string][]byte{}
		for _, name := range []string{"raft/raft.db", "raft/raft.journal", "position.json"} {
			crashed[name], _ = os.ReadFile(filepath.Join(n.data, name))
		}
		n.stop()
		const pageSize, frameHead = 4096, 8
		journal := crashed["raft/raft.journal"]
		binary.BigEndian.PutUint64(journal[len(journal)-pageSize+frameHead:], status.Applied+1)
		for name, data := range crashed {
			err := os.Remove(filepath.Join(n.data, name))
			if data != nil {
				err = os.WriteFile(filepath.Join(n.data, name), data, 0o600)
			}
			if err != nil && !os.IsNotExist(err) {
				t.Fatal(err)
			}
		}
		n.serve()
		n.examine().want(fmt.Sprintf("warning node .*the last append to the Raft log, from entry %d, was unreadable", status.Applied+1))
	})
}
