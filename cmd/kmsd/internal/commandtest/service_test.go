package commandtest

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/testhost"
)

func TestFailingSealIsNotAnotherRootKey(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init()
		n.serve()
		backup := filepath.Join(n.backupFlags()[1], "kmsd.backup")
		mustWork(t, os.Remove(filepath.Join(n.dir, "seal.key")))
		for _, args := range [][]string{{"restore", backup}, {"backup", "compare", backup}} {
			got := n.run(append(args, "--config", n.config)...)
			namesCause := strings.Contains(got.err, "seal.key: no such file") && strings.Contains(got.err, "--recovery-identity")
			if got.code != cli.ExitFailed || !namesCause || strings.Contains(got.err, "another root key") {
				t.Errorf("%q: %+v", args, got)
			}
		}
	})
}

func TestBucketURLIsNotAMissingFile(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const url, says = "s3://backups/kmsd.backup", "download it first"
		n := newSimulatedNode(t)
		n.init()
		n.serve()
		n.asRoot()
		identity := fileWith(t, []byte(n.created.RecoveryIdentity))
		for _, args := range [][]string{
			{"restore", url, "--data", n.data},
			{"restore", url, "--data", n.data, "--missing"},
			{"restore", url, "--data", n.data, "--key", "alias/a"},
			{"restore", url, "--data", n.data, "--resource", "a"},
			{"backup", "compare", url, "--data", n.data},
			{"backup", "verify", url},
			{"policy", "review", "--backup", url},
			{"doctor", "--backup", url},
		} {
			if got := n.run(append(args, "--recovery-identity", identity)...); got.code == cli.ExitOK || !strings.Contains(got.out+got.err, says) {
				t.Errorf("%q: %+v", args, got)
			}
		}
	})
}

// Root compares directories that the service's user can change.
func TestComparisonFollowsNoLinks(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init()
		n.serve()
		copied, target := filepath.Join(n.dir, "copy"), fileWith(t, nil)
		mustWork(t, errors.Join(os.MkdirAll(filepath.Join(copied, "raft"), 0o700), os.Chmod(target, 0o755)))
		node, err := os.ReadFile(filepath.Join(n.data, "node.json"))
		mustWork(t, errors.Join(err, os.WriteFile(filepath.Join(copied, "node.json"), node, 0o600)))
		mustWork(t, os.Symlink(target, filepath.Join(copied, "raft", "raft.db")))

		n.wantExit(cli.ExitFailed, "has a symbolic link, raft.db", "backup", "compare", copied)
		if info, err := os.Stat(target); err != nil || info.Mode().Perm() != 0o755 || info.Size() != 0 {
			t.Errorf("the link's target has changed: %v, %v", info, err)
		}
	})
}

func TestInitAndJoinOnNewVolumes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		format := func(n *testNode, refused ...string) {
			found := filepath.Join(n.data, "lost+found", "#12")
			mustWork(t, errors.Join(os.MkdirAll(filepath.Dir(found), 0o700), os.WriteFile(found, nil, 0o600)))
			n.wantExit(cli.ExitFailed, "lost+found is not empty", refused...)
			mustWork(t, os.Remove(found)) // the refusal has left it
		}
		n := newSimulatedNode(t)
		format(n, "init")
		n.init()
		n.serve()

		token := strings.TrimSpace(n.ask("token", "create").out)
		second := n.neighbor()
		format(second, "join", "--token", token, n.clusterAddr)
		second.wantExit(cli.ExitOK, "", "join", "--token", token, n.clusterAddr)

		restored := n.neighbor()
		mustWork(t, os.MkdirAll(filepath.Join(restored.data, "lost+found"), 0o700))
		restored.init(n.backupFlags()...)
	})
}

// TestSealChangeCreatesTheServicesKeyFile is not parallel, because the command changes the whole process's user.
func TestSealChangeCreatesTheServicesKeyFile(t *testing.T) {
	if os.Geteuid() != 0 || runtime.GOOS != "linux" {
		testhost.Lacks(t, "root on Linux")
	}
	defer syscall.Umask(0o022) // a change of the user makes it strict
	const service = 54321
	owner := func(path string) int {
		info, err := os.Stat(path)
		if err != nil {
			return -1
		}
		return int(info.Sys().(*syscall.Stat_t).Uid)
	}
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init()
		n.serve()
		fromBackup := n.backupFlags()
		n.stop()
		key, spare := filepath.Join(n.dir, "seal.key"), filepath.Join(n.dir, "spare.key")
		mustWork(t, errors.Join(os.Chmod(n.dir, 0o755), os.Remove(key)))
		mustWork(t, filepath.WalkDir(n.data, func(path string, _ fs.DirEntry, err error) error {
			return errors.Join(err, os.Lchown(path, service, service))
		}))

		change := []string{"seal", "change", "--to", "file:" + key}
		n.wantExit(cli.ExitFailed, "add --from-backup", change...)
		n.wantExit(cli.ExitFailed, "data directory's file system", append(append(change, "--seal-on-same-disk=false"), fromBackup...)...)
		if owner(key) != -1 {
			t.Fatal("a change that failed has left a key file")
		}
		n.wantExit(cli.ExitOK, "", append(change, fromBackup...)...)
		if owner(key) != service {
			t.Errorf("the key file belongs to %d", owner(key))
		}

		n.wantExit(cli.ExitOK, "", "seal", "change", "--to", "file:"+key+".2", "--to", "file:"+spare)
		if owner(key+".2") != service || owner(spare) != 0 {
			t.Errorf("the key file belongs to %d, and the spare to %d", owner(key+".2"), owner(spare))
		}
		n.wantExit(cli.ExitOK, "sudo chown 54321 "+spare, "seal", "change", "--seal", "file:"+spare, "--to", "file:"+spare, "--no-spare")
		hidden := filepath.Join(n.dir, "hidden", "seal.key")
		mustWork(t, os.Mkdir(filepath.Dir(hidden), 0o700))
		n.wantExit(cli.ExitOK, "sudo chown 54321 "+hidden, "seal", "change", "--seal", "file:"+spare, "--to", "file:"+hidden)
		n.wantExit(cli.ExitOK, "run sudo kmsd seal change", "recover", "--yes", "--seal", "file:"+hidden)
		n.wantExit(cli.ExitOK, "", "seal", "change", "--seal", "file:"+hidden, "--to", "file:"+key)
		n.wantExit(cli.ExitOK, "", change...) // with the service's own key file
		mustWork(t, filepath.WalkDir(n.data, func(path string, _ fs.DirEntry, err error) error {
			if owner(path) != service {
				t.Errorf("%s belongs to %d", path, owner(path))
			}
			return err
		}))
	})
}
