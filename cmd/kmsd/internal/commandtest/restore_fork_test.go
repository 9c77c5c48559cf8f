package commandtest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// loseWrites makes a key and a revocation that only the returned directory has.
func (n *forkNode) loseWrites() (dir, ciphertext, revoked string) {
	n.iam("CreateUser", "UserName", "ana")
	revoked = firstValue(n.iam("CreateAccessKey", "UserName", "ana"), "AccessKeyId")
	revert := n.image()
	ciphertext = n.encrypt(n.newKey())
	n.iam("DeleteAccessKey", "UserName", "ana", "AccessKeyId", revoked)
	return revert(), ciphertext, revoked
}

func TestRollbackToANodesDirectory(t *testing.T) {
	sweep.Long(t)
	runForkNode(t, func(t *testing.T, n *forkNode) {
		dir, ciphertext, revoked := n.loseWrites()
		before := n.digest(dir)
		n.putSecret("CreateSecret", "later", "one")
		n.expect(cli.ExitFailed, n.withKeys("backup", "compare", dir), "kmsd restore "+dir+" --keep-newer --undo-revocations")

		n.expect(cli.ExitUsage, n.withKeys("restore", dir, "--yes"), "is a directory")
		link := filepath.Join(n.dir, "link")
		n.check(os.Symlink(filepath.Join(dir, "audit"), link))
		for _, inside := range []string{dir, link} {
			n.expect(cli.ExitUsage, n.withKeys("restore", dir, "--keep-newer", "--yes", "--undo-dir", inside), "would be deleted")
		}
		n.expect(cli.ExitRefused, n.withKeys("restore", dir, "--keep-newer", "--keep-revocations", "--yes"), "not an earlier state of this cluster")
		out := n.expect(cli.ExitOK, n.withKeys("restore", dir+"/.", "--keep-newer", "--undo-revocations", "--yes"),
			filepath.Dir(dir)+"/before-restore-", "kmsd backup compare "+dir)
		if strings.Contains(out, "ACCESS MAY COME BACK") {
			t.Errorf("the preview advises undoing the source's writes:\n%s", out)
		}

		n.call("kms Decrypt", `{"CiphertextBlob":%q}`, ciphertext)
		if strings.Contains(n.iam("ListAccessKeys", "UserName", "ana"), revoked) || !n.hasSecret("later") || n.digest(dir) != before {
			t.Error("the revocation or the later secret is lost, or the source has changed")
		}
		n.wantVerdicts(dir, map[string]string{})
	})
}

// After a rollback, a comparison could no longer list the revocations of the newer backup.
func TestNoRollbackIsAdvisedWhileABackupIsNewerThanTheSource(t *testing.T) {
	sweep.Long(t)
	runForkNode(t, func(t *testing.T, n *forkNode) {
		backups := t.TempDir()
		makeBackups := func() {
			n.stop()
			n.serve("--backup-dir", backups, "--backup-within=1m")
			time.Sleep(time.Minute)
		}
		makeBackups()
		revert := n.image()
		n.newKey()
		n.stop()
		beforeBackup := filepath.Join(n.dir, "before-backup")
		n.copyData(beforeBackup)
		n.serve()
		makeBackups()
		afterBackup := revert()
		makeBackups()

		n.expect(cli.ExitFailed, n.withKeys("backup", "compare", beforeBackup), "kmsd restore "+beforeBackup+" --missing")
		n.expect(cli.ExitFailed, n.withKeys("backup", "compare", afterBackup), "kmsd restore "+afterBackup+" --keep-newer")
	})
}

func TestRestoreMissingShowsRevocationsBeforeItAsks(t *testing.T) {
	runForkNode(t, func(t *testing.T, n *forkNode) {
		dir, _, revoked := n.loseWrites()
		n.iam("CreateUser", "UserName", "ben")
		n.expect(cli.ExitFailed, n.withKeys("backup", "compare", dir), "kmsd restore "+dir+" --missing")
		got := n.runWithInput("no\n", n.withKeys("restore", dir, "--missing")...)
		beforeQuestion, _, asked := strings.Cut(got.err, "Type yes")
		if got.code != cli.ExitUsage || !asked || !strings.Contains(beforeQuestion, "delete-access-key --access-key-id "+revoked) {
			t.Errorf("got %+v", got)
		}
	})
}

func TestWhatARollbackLeftBehindIsNotAdvised(t *testing.T) {
	runForkNode(t, func(t *testing.T, n *forkNode) {
		older := n.backup("older.backup")
		key := n.newKey()
		time.Sleep(time.Second)
		n.succeed(n.withKeys("restore", older, "--remove-newer", "--yes")...)
		out := n.expect(cli.ExitFailed, n.withKeys("backup", "compare", filepath.Dir(older)), "/before-restore-", key, "was rolled back")
		if strings.Contains(out, "Next, on") {
			t.Errorf("the comparison of the undo file has a next step:\n%s", out)
		}
	})
}

func TestDoctorTriesItsOwnSealBesideARunningNode(t *testing.T) {
	runForkNode(t, func(t *testing.T, n *forkNode) {
		n.examine().wantNone("failed seal")
		n.examine("--seal", "file:"+filepath.Join(n.dir, "missing.key")).want("failed seal .*missing.key").wantCode(cli.ExitFailed)
	})
}
