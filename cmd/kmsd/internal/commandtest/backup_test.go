package commandtest

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	awskms "github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/wire/admin"
)

// Without backup.dir, the first key causes a warning. A backup through the socket stays on the
// node, and one through the API clears the warning.
func TestUnbackedStatus(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init()
		n.serve()
		n.asRoot()
		if _, err := n.kms().CreateKey(t.Context(), &awskms.CreateKeyInput{}); err != nil {
			t.Fatal(err)
		}
		n.want(cli.ExitOK, `(?s).*\nIn no backup +1 key and 1 key material\n.*Warning +1 key and 1 key material are not in any backup, .*`, "", "status")
		n.want(cli.ExitOK, `.*\n`, "", "backup", "create", "-o", filepath.Join(n.dir, "local.backup"))
		n.want(cli.ExitOK, `(?s).*\nIn no backup +0 keys and 0 key materials\nOnly on the nodes +1 key and 1 key material\n.*`+onOwnDisks+`.*`, "", "status")
		n.env["AWS_CA_BUNDLE"] = n.created.CAFile
		endpoint := "https://" + strings.Replace(n.api, "127.0.0.1", "localhost", 1)
		if got := n.run("backup", "create", "-o", filepath.Join(n.dir, "fetched.backup"), "--endpoint", endpoint); got.code != cli.ExitOK {
			t.Fatalf("%+v", got)
		}
		var s admin.GetStatusResponse
		if err := json.Unmarshal([]byte(n.ask("status", "--json").out), &s); err != nil {
			t.Fatal(err)
		}
		if *s.OnlyOnNodes != (admin.KeyCount{}) || strings.Contains(strings.Join(s.Warnings, "\n"), "backup") {
			t.Errorf("only on the nodes are %+v, with the warnings %q", *s.OnlyOnNodes, s.Warnings)
		}
	})
}

func TestConfigCheckOfBackupDir(t *testing.T) {
	t.Parallel()
	n := newTestNode(t, "")
	if err := os.Mkdir(n.data, 0o700); err != nil {
		t.Fatal(err)
	}
	good := t.TempDir()
	for dir, want := range map[string]result{
		good:                               {code: cli.ExitOK},
		n.data:                             {code: cli.ExitOK, err: "backup.dir is inside the data directory"},
		filepath.Join(good, "missing"):     {code: cli.ExitFailed, err: "no such file or directory"},
		filepath.Join(n.config, "backups"): {code: cli.ExitFailed, err: "not a directory"},
		n.config:                           {code: cli.ExitFailed, err: "not a directory"},
	} {
		got := runCLI(t, "config", "check", "--config", n.config, "--backup-dir", dir)
		if got.code != want.code || !strings.Contains(got.err, want.err) || (got.err == "") != (want.err == "") {
			t.Errorf("%s: got %d and %q, want %d and %q", dir, got.code, got.err, want.code, want.err)
		}
	}
	if entries, err := os.ReadDir(good); err != nil || len(entries) > 0 {
		t.Errorf("the check left %v: %v", entries, err)
	}
}

// A follower retains its newest backup while it knows of no other, and removes it soon after it
// learns of three.
func TestFollowerRemovesSupersededBackup(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		leader := newSimulatedNode(t)
		leader.init()
		leader.serve()
		leader.asRoot()
		follower := leader.neighbor()
		if got := follower.join(strings.TrimSpace(leader.ask("token", "create").out), leader.clusterAddr); got.code != cli.ExitOK {
			t.Fatalf("join: %+v", got)
		}
		dir := t.TempDir()
		old := filepath.Join(dir, "kmsd-"+leader.created.ClusterID[:8]+"-19990101T000000Z.backup")
		if err := os.WriteFile(old, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		follower.serve("--backup-dir", dir)
		time.Sleep(30 * time.Second)
		if _, err := os.Stat(old); err != nil {
			t.Fatalf("the cluster's only backup: %v", err)
		}
		leader.stop()
		leader.serve("--backup-dir", t.TempDir(), "--backup-every", "1m")
		time.Sleep(2 * time.Minute)
		until(t, "the old backup to be removed", func() bool {
			_, err := os.Stat(old)
			return os.IsNotExist(err)
		})
	})
}
