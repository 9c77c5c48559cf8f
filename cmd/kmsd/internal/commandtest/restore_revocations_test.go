package commandtest

import (
	"encoding/json"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/backupcmd"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/archives"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// endedAfterBackup is a rollback to a backup after which an access key was deleted, and a key scheduled for deletion.
type endedAfterBackup struct {
	*forkNode
	rollback                   []string
	accessKey, key, ciphertext string
}

func (n *forkNode) endAfterBackup() *endedAfterBackup {
	e := &endedAfterBackup{forkNode: n, key: n.newKey()}
	e.ciphertext = n.encrypt(e.key)
	n.iam("CreateUser", "UserName", "ana")
	e.accessKey = firstValue(n.iam("CreateAccessKey", "UserName", "ana"), "AccessKeyId")
	e.rollback = n.withKeys("restore", n.backup("old"), "--data", n.data)
	n.iam("DeleteAccessKey", "UserName", "ana", "AccessKeyId", e.accessKey)
	n.call("kms ScheduleKeyDeletion", `{"KeyId":%q}`, e.key)
	return e
}

func (e *endedAfterBackup) rollBack(flags, answers string) result {
	return e.runWithInput(answers, slices.Concat(e.rollback, strings.Fields(flags))...)
}

func (e *endedAfterBackup) wantWorking(want bool) {
	e.t.Helper()
	decrypts, _ := e.try("kms Decrypt", `{"CiphertextBlob":%q}`, e.ciphertext)
	listed := strings.Contains(e.iam("ListAccessKeys", "UserName", "ana"), e.accessKey)
	if decrypts != want || listed != want {
		e.t.Errorf("the key decrypts: %t, the access key exists: %t; want %t", decrypts, listed, want)
	}
}

func TestRollbackUndoesNoRevocationUnasked(t *testing.T) {
	runForkNode(t, func(t *testing.T, n *forkNode) {
		e := n.endAfterBackup()
		for _, c := range []struct{ flags, answer, says string }{
			{"--yes", "undo\n", "(?s)--yes does not decide.*--keep-revocations.*--undo-revocations"},
			{"--yes --keep-newer --json", "", "--yes does not decide"},
			{"", "yes\n", "(?s)" + e.accessKey + ".*: deleted.*" + e.key + ": pending deletion.*answer keep or undo"},
			{"", "", "answer keep or undo"},
			{"--undo-revocations", "no\n", "(?s)THE ROLLBACK UNDOES THIS.*not confirmed"},
			{"--undo-revocations --keep-revocations --yes", "", "cannot be combined"},
			{"--undo-revocations --missing --yes", "", "only to a rollback"},
		} {
			got := e.rollBack(c.flags, c.answer)
			namesUndoFile := strings.Contains(got.out+got.err, "before-restore-")
			if got.code != cli.ExitUsage || !regexp.MustCompile(c.says).MatchString(got.err) || namesUndoFile {
				t.Errorf("%s, with the answer %q: got %+v", c.flags, c.answer, got)
			}
		}
		e.wantWorking(false)
		if undo, _ := filepath.Glob(filepath.Join(n.dir, "before-restore-*")); len(undo) > 0 {
			t.Errorf("a refused rollback has left %q", undo)
		}
	})
}

func TestRollbackFollowsTheChoiceAboutRevocations(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		flags, answers string
		undoes         bool
	}{
		{"--keep-revocations --keep-newer --yes", "", false},
		{"--undo-revocations --remove-newer --yes", "", true},
		{"", "remove\nkeep\n", false},
		{"", "keep\nundo\n", true},
	} {
		t.Run(c.flags+c.answers, func(t *testing.T) {
			runForkNode(t, func(t *testing.T, n *forkNode) {
				e := n.endAfterBackup()
				n.newKey()
				n.wantPrinted(e.rollBack("--yes", ""), cli.ExitUsage, "remove newer keys or values and bring back")
				n.wantPrinted(e.rollBack(c.flags, c.answers), cli.ExitOK, "is restored")
				e.wantWorking(c.undoes)
			})
		})
	}
}

var (
	printedUndo     = regexp.MustCompile(`To undo the restore: (?:sudo )?kmsd (.*)`)
	printedUndoFile = regexp.MustCompile(`To undo the restore: .*?kmsd restore (\S+)`)
)

func TestUndoFileCannotKeepRevocations(t *testing.T) {
	runForkNode(t, func(t *testing.T, n *forkNode) {
		e := n.endAfterBackup()
		n.putSecret("CreateSecret", "newer", "x")
		undo := e.undoCommand("--remove-newer --undo-revocations")

		n.expect(cli.ExitRefused, n.withKeys("restore", undo[1], "--keep-revocations", "--yes"), "as with an undo file. Pass --undo-revocations")
		n.expect(cli.ExitUsage, n.withKeys("restore", undo[1], "--yes"), "as with an undo file. Pass --undo-revocations")
		n.wantPrinted(n.runWithInput("keep\n", n.withKeys("restore", undo[1], "--data", n.data)...), cli.ExitRefused, "cannot be kept")
		e.wantWorking(true)

		// The backup is still the cluster's past.
		n.wantPrinted(e.rollBack("--keep-revocations --yes", ""), cli.ExitOK, "Nothing differs")
		n.wantPrinted(n.runWithInput("yes\n", undo...), cli.ExitOK, "is restored")
		e.wantWorking(false)
		if !n.hasSecret("newer") {
			t.Error("the undo file has not brought back the secret")
		}
	})
}

func TestWrongChoiceIsCorrectedThroughTheUndoFile(t *testing.T) {
	runForkNode(t, func(t *testing.T, n *forkNode) {
		e := n.endAfterBackup()
		for range 2 {
			n.wantPrinted(n.runWithInput("yes\n", e.undoCommand("--undo-revocations")...), cli.ExitOK, "is restored")
		}
		n.wantPrinted(e.rollBack("--keep-revocations --yes", ""), cli.ExitOK, "is restored")
		e.wantWorking(false)
	})
}

// undoCommand rolls back, and returns the arguments of the printed command that undoes that.
func (e *endedAfterBackup) undoCommand(flags string) []string {
	done := e.wantPrinted(e.rollBack(flags+" --yes", ""), cli.ExitOK, printedUndo.String())
	return strings.Fields(printedUndo.FindStringSubmatch(done.out)[1])
}

func TestRollbackListsOnceAndSummarizesAtEachDecision(t *testing.T) {
	runForkNode(t, func(t *testing.T, n *forkNode) {
		n.iam("CreateUser", "UserName", "ben")
		n.iam("CreateGroup", "GroupName", "admins")
		n.iam("AddUserToGroup", "UserName", "ben", "GroupName", "admins")
		e := n.endAfterBackup()
		n.iam("RemoveUserFromGroup", "UserName", "ben", "GroupName", "admins")
		newer, doomed := n.newKey(), n.newKey()
		n.call("kms ScheduleKeyDeletion", `{"KeyId":%q}`, doomed)
		summaryWith := func(line string) string { return `Summary:\n(  [^\n]*\n)*  ` + line + `\n(  [^\n]*\n)*` }
		lost, kept := summaryWith(`KEY MATERIAL IS LOST[^\n]*: key \(2\)`), summaryWith(`Kept[^\n]*: key \(2\)`)

		if got := e.rollBack("--yes", ""); !regexp.MustCompile(lost + "$").MatchString(got.out) {
			t.Errorf("before the refusal, got %s", got.out)
		}
		got := n.wantPrinted(e.rollBack("", "keep\nkeep\n"), cli.ExitOK,
			lost+"Type keep.*"+doomed+": pending deletion\n.*"+kept+"Keys that clients[^\n]*\nType keep.*"+kept+"The cluster is restored")
		for _, entry := range []string{newer + "\n", e.key + ": pending deletion\n", "remove-user-from-group"} {
			if count := strings.Count(got.err, entry); count != 1 {
				t.Errorf("%q is listed %d times:\n%s", entry, count, got.err)
			}
		}
		if !strings.Contains(got.out, "remove-user-from-group") || strings.Contains(got.out, "delete-access-key") {
			t.Errorf("want only the commands that the answers leave, got %s", got.out)
		}
	})
}

func TestPreviewListsWhatMayGiveAccessBack(t *testing.T) {
	runForkNode(t, func(t *testing.T, n *forkNode) {
		n.iam("CreateUser", "UserName", "ben")
		n.iam("CreateGroup", "GroupName", "admins")
		n.iam("AddUserToGroup", "UserName", "ben", "GroupName", "admins")
		e := n.endAfterBackup()
		n.iam("RemoveUserFromGroup", "UserName", "ben", "GroupName", "admins")
		n.iam("CreateUser", "UserName", "newer")
		const leave = "aws iam remove-user-from-group --user-name ben --group-name admins"

		n.wantPrinted(e.rollBack("--undo-revocations", "no\n"), cli.ExitUsage,
			"ACCESS MAY COME BACK.*delete-access-key --access-key-id "+e.accessKey+".*"+leave+".*kmsd key delete "+e.key)
		var kept backupcmd.RestoreResult
		n.check(json.Unmarshal([]byte(e.rollBack("--keep-revocations --yes --json", "").out), &kept))
		if len(kept.RegainedAccess) != 1 || !slices.Equal(kept.RegainedAccess[0].Commands, []string{leave}) {
			t.Errorf("with the revocations kept, the access that comes back is %+v", kept.RegainedAccess)
		}
		if len(kept.Ended) != 2 || kept.Revocations != fsm.KeepRevocations || kept.CanceledDeletions != nil {
			t.Errorf("got %+v", kept)
		}
		if !strings.Contains(n.iam("GetGroup", "GroupName", "admins"), "ben") {
			t.Error("the membership was not rolled back")
		}
	})
}

func TestPreviewSaysIfTheCallersCredentialEnds(t *testing.T) {
	runForkNode(t, func(t *testing.T, n *forkNode) {
		atSocket := n.withKeys("restore", n.backup("old"), "--keep-revocations", "--data", n.data)
		remote := slices.Concat(atSocket[:len(atSocket)-2], []string{"--endpoint", "https://" + n.api, "--ca-bundle", n.created.CAFile})
		wantWarning := func(args []string, want bool) {
			t.Helper()
			got := n.runWithInput("no\n", args...)
			if !strings.Contains(got.err, "Type yes") || strings.Contains(got.err, "YOUR OWN CREDENTIAL") != want {
				t.Errorf("want the warning: %t, got %+v", want, got)
			}
		}
		wantWarning(remote, false)
		created := n.iam("CreateAccessKey")
		n.useKey(firstValue(created, "AccessKeyId"), firstValue(created, "SecretAccessKey"))
		wantWarning(remote, true)
		wantWarning(atSocket, false)
	})
}

func TestRollbackAtAHeldVersionCanOnlyUndo(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	forArchives(t, []string{"f8cddcc-single"}, func(t *testing.T, name string) {
		c := archives.Unpack(t, name)
		time.Sleep(time.Until(c.Made.Add(time.Minute)))
		n := &forkNode{testNode: newSimulatedNode(t), identity: filepath.Join(c.Dir, archives.IdentityFile), caller: c.Root}
		n.init("--cluster-hold-version", "--from-backup", filepath.Join(c.Dir, archives.BackupFile), "--recovery-identity", n.identity)
		n.serve("--cluster-hold-version")
		n.created.AccessKeyID, n.created.SecretAccessKey = c.Root.AccessKeyID, c.Root.SecretAccessKey
		n.asRoot()
		e := n.endAfterBackup()

		n.wantPrinted(e.rollBack("--keep-revocations --yes", ""), cli.ExitRefused, "has version 14. Pass --undo-revocations")
		n.wantPrinted(e.rollBack("--yes", ""), cli.ExitUsage, "has version 14. Pass --undo-revocations")
		e.wantWorking(false)
		undo := e.undoCommand("--undo-revocations")
		e.wantWorking(true)

		n.putSecret("CreateSecret", "newer-or-revived", "x")
		n.expect(cli.ExitUsage, append(undo, "--yes"), "an earlier rollback brought back.", "Pass --keep-newer or --remove-newer")
	})
}
