package commandtest

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/backupfile"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

// removals are the commands that end the use of a cluster's first recovery identity.
var removals = map[string][]string{
	"rotate-recovery":   {"rotate-recovery"},
	"backup recipients": {"backup", "recipients", otherRecipient},
}

func (n *testNode) rootKeyID() string { return firstValue(n.ask("status", "--json").out, "rootKeyId") }

// thiefOpens reports whether the first recovery identity and the root key in an earlier backup open a later one.
func (n *forkNode) thiefOpens(earlier, later string) bool {
	n.t.Helper()
	keys, err := (&backupfile.RecoveryFlags{RecoveryIdentity: []string{n.identity}}).Keys()
	n.check(err)
	_, err = keys.Open(earlier)
	n.check(err)
	_, err = keys.Open(later)
	return err == nil
}

func TestRemovingARecipientNeedsAChoice(t *testing.T) {
	runForkNode(t, func(t *testing.T, n *forkNode) {
		root := n.rootKeyID()
		for _, command := range removals {
			for _, c := range []struct{ flags, answer, says string }{
				{"", "", "(?s)ends offline spare seals.*Earlier backups then open only with the old identity.*not confirmed.*--rotate-root.*--keep-root"},
				{"", "yes\n", "answer rotate or keep"},
				{"--yes", "rotate\n", "(?s)--yes does not decide.*ends offline spare seals.*--rotate-root.*--keep-root"},
				{"--rotate-root --keep-root --yes", "", "can't be used together"},
			} {
				got := n.runWithInput(c.answer, slices.Concat(command, strings.Fields(c.flags), []string{"--data", n.data})...)
				if got.code != cli.ExitUsage || got.out != "" || !regexp.MustCompile(c.says).MatchString(got.err) {
					t.Errorf("%s %s, with the answer %q: got %+v", command, c.flags, c.answer, got)
				}
			}
		}
		h := newShareHolders(t)
		n.expect(cli.ExitUsage, slices.Concat([]string{"rotate-recovery", "--yes"}, h.flags))
		if shares, _ := os.ReadDir(h.flags[slices.Index(h.flags, "--shares-dir")+1]); len(shares) > 0 {
			t.Errorf("%d shares were written", len(shares))
		}
		n.wantRecipients(n.created.RecoveryRecipient)

		n.succeed("backup", "recipients", n.created.RecoveryRecipient, otherRecipient, "--yes") // adding one needs no choice
		n.wantRecipients(n.created.RecoveryRecipient, otherRecipient)
		time.Sleep(time.Minute)
		if n.rootKeyID() != root {
			t.Error("the root key was rotated")
		}
	})
}

func TestOnlyRotationLocksOutARemovedRecipient(t *testing.T) {
	t.Parallel()
	for name, command := range removals {
		for _, c := range []struct {
			flags, answer string
			stillOpens    bool
		}{
			{"--rotate-root --yes", "", false},
			{"--json", "rotate\n", false},
			{"--keep-root --yes", "", true},
			{"", "keep\n", true},
		} {
			t.Run(name+" "+c.flags+" "+strings.TrimSpace(c.answer), func(t *testing.T) {
				runForkNode(t, func(t *testing.T, n *forkNode) {
					ciphertext := n.encrypt(n.newKey())
					earlier := n.backup("earlier")
					got := n.runWithInput(c.answer, slices.Concat(command, strings.Fields(c.flags), []string{"--data", n.data})...)
					n.wantPrinted(got, cli.ExitOK, "")
					if status := n.ask("status", "--json").out; strings.Contains(status, "rootKeyRotation") {
						t.Errorf("the command has ended during a rotation:\n%s", status)
					}
					later := n.backup("later")
					if opens := n.thiefOpens(earlier, later); opens != c.stillOpens {
						t.Errorf("the old identity opens a new backup: got %v, want %v", opens, c.stillOpens)
					}
					n.call("kms Decrypt", `{"CiphertextBlob":%q}`, ciphertext)
					if name != "rotate-recovery" {
						return
					}
					current := testtext.WriteFile(t, regexp.MustCompile(`AGE-SECRET-KEY-PQ-\w+`).FindString(got.out))
					n.wantPrinted(n.run("backup", "verify", later, "--recovery-identity", current), cli.ExitOK, "")
					// Somebody who has lost the old identity keeps the root key for this.
					rollback := n.ask("restore", earlier, "--recovery-identity", current, "--yes")
					if restored := rollback.code == cli.ExitOK; restored != c.stillOpens {
						t.Errorf("restoring the earlier backup with the new identity: got %+v", rollback)
					}
				})
			})
		}
	}
}

// The key of a rotation that is already running can be in a backup for the old identity.
func TestRemovalWaitsForARunningRotationAndStartsAnother(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNamedCluster(t, 3)
		n := c.nodes[0]
		first := n.rootKeyID()
		c.nodes[2].stop()
		time.Sleep(10 * time.Second)
		n.wantPrinted(n.ask("rotate-root"), cli.ExitOK, "")

		done := make(chan result)
		go func() { done <- n.run("rotate-recovery", "--rotate-root", "--data", n.data) }()
		time.Sleep(time.Minute)
		c.nodes[2].serve()
		roots := []string{first}
		for {
			select {
			case got := <-done:
				n.wantPrinted(got, cli.ExitOK, "an earlier rotation is waiting for these nodes to seal the new key: n2")
				if roots = slices.Compact(append(roots, n.rootKeyID())); len(roots) != 3 {
					t.Errorf("the root keys were %q, want three", roots)
				}
				return
			case <-time.After(200 * time.Millisecond):
				roots = append(roots, n.rootKeyID())
			}
		}
	})
}

func TestUnfinishedRotationNamesTheMembersAndKeepsTheIdentity(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNamedCluster(t, 3)
		n := c.nodes[0]
		first := n.rootKeyID()
		c.nodes[2].stop()
		time.Sleep(10 * time.Second)

		got := n.ask("rotate-recovery", "--rotate-root", "--json")
		n.wantPrinted(got, cli.ExitFailed, "(?s)not finished: it is waiting for these nodes to seal the new key: n2\n.*continues in the background.*so keep it")
		if status := n.ask("status", "--json").out; !strings.Contains(status, firstValue(got.out, "recoveryRecipient")) || strings.Contains(got.err, "Discard") {
			t.Errorf("want the printed identity in effect, and no advice to discard it:\n%s%s", status, got.err)
		}

		// Now a rotation is running, so this command cannot start its own.
		got = n.ask("backup", "recipients", otherRecipient, "--rotate-root", "--yes")
		n.wantPrinted(got, cli.ExitFailed, "(?s)not finished: an earlier rotation is waiting for .*: n2\n.*run: sudo kmsd rotate-root")
		c.nodes[2].serve()
		until(t, "the earlier rotation", func() bool { return !strings.Contains(n.ask("status").out, "Root key") })
		second := n.rootKeyID()
		n.wantPrinted(n.ask("backup", "recipients", otherRecipient, "--rotate-root", "--yes"), cli.ExitOK, "was rotated")
		if third := n.rootKeyID(); second == first || third == second {
			t.Errorf("the root keys were %s, %s and %s", first, second, third)
		}
	})
}

func TestRemovalNoticesARecipientThatIsAddedDuringTheWait(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNamedCluster(t, 3)
		n, thief := c.nodes[0], unknownRecipient(t)
		c.nodes[2].stop()
		time.Sleep(10 * time.Second)
		done := make(chan result)
		go func() {
			done <- n.run("backup", "recipients", otherRecipient, "--rotate-root", "--yes", "--data", n.data)
		}()
		time.Sleep(10 * time.Second)
		n.wantPrinted(n.ask("backup", "recipients", otherRecipient, thief, "--yes"), cli.ExitOK, "")
		c.nodes[2].serve()
		n.wantPrinted(<-done, cli.ExitFailed, "added the backup recipient "+thief[:32])
	})
}

func TestRemovalChecksThePermissionToRotateFirst(t *testing.T) {
	runForkNode(t, func(t *testing.T, n *forkNode) {
		n.stop()
		n.serve(networkCustody)
		n.iam("CreateUser", "UserName", "ana")
		key := n.iam("CreateAccessKey", "UserName", "ana")
		asAna := func(actions string, args ...string) result {
			n.asRoot()
			n.iam("PutUserPolicy", "UserName", "ana", "PolicyName", "rotate", "PolicyDocument", `{"Version":"2012-10-17","Statement":{"Effect":"Allow",
				"Action":["kmsd:SetRecoveryRecipient","kmsd:SetBackupRecipients",`+actions+`],"Resource":"*"}}`)
			n.useKey(firstValue(key, "AccessKeyId"), firstValue(key, "SecretAccessKey"))
			return n.run(append(args, "--rotate-root", "--yes", "--endpoint", "https://"+n.api, "--ca-bundle", n.created.CAFile)...)
		}
		for _, command := range removals {
			for has, lacks := range map[string]string{`"kmsd:GetStatus"`: "kmsd:RotateRootKey", `"kmsd:RotateRootKey"`: "kmsd:GetStatus"} {
				if got := asAna(has, command...); got.code != cli.ExitRefused || got.out != "" || !strings.Contains(got.err, lacks) {
					t.Errorf("%s without %s: got %+v", command, lacks, got)
				}
			}
		}
		n.wantRecipients(n.created.RecoveryRecipient)

		root := n.rootKeyID()
		n.wantPrinted(asAna(`"kmsd:GetStatus","kmsd:RotateRootKey"`, "rotate-recovery"), cli.ExitOK, "was rotated")
		if n.rootKeyID() == root {
			t.Error("the root key was not rotated")
		}
	})
}

// The identity in use may be one that the operator has supplied, which rotate-recovery would keep.
func TestRotateRecoveryDoesNotPretendToEndASuppliedIdentity(t *testing.T) {
	runForkNode(t, func(t *testing.T, n *forkNode) {
		newIdentity := func(name string) (file, recipient string) {
			file = filepath.Join(n.dir, name)
			return file, strings.TrimSpace(n.run("kubernetes", "identity", file).out)
		}
		stolen, supplied := newIdentity("stolen.txt")
		n.identity = stolen
		n.succeed("backup", "recipients", supplied, "--keep-root", "--yes")
		earlier, root := n.backup("earlier"), n.rootKeyID()

		got := n.ask("rotate-recovery", "--rotate-root")
		if got.code != cli.ExitRefused || got.out != "" || n.rootKeyID() != root {
			t.Fatalf("got %+v", got)
		}
		n.wantRecipients(supplied)
		_, next := newIdentity("next.txt")
		n.setPrintedRecipients(strings.Replace(got.err, "PUBLIC-KEY", next, 1))
		if n.thiefOpens(earlier, n.backup("later")) {
			t.Error("after the printed command, the old identity opens a new backup")
		}
	})
}

// A second run would remove no recipient, and so not ask again.
func TestUnknownOutcomeOfARemovalNamesTheFlag(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut {
			panic(http.ErrAbortHandler)
		}
		w.Header().Set("x-amzn-RequestId", "1")
		fmt.Fprint(w, `{"backupRecipients":["age1old"]}`)
	}))
	defer server.Close()
	m := newMachine(t)
	m.useKey("AKIAAAAAAAAAAAAAAAAA", "secret")
	got := m.runWithInput("rotate\n", "backup", "recipients", otherRecipient, "--endpoint", server.URL)
	m.wantPrinted(got, cli.ExitUnknown, "Repeat the command with --rotate-root")
}
