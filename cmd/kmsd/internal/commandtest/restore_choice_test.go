package commandtest

import (
	"encoding/json"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/backupcmd"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

func TestRollbackRemovesNothingNewerUnasked(t *testing.T) {
	t.Parallel()
	for name, add := range map[string]func(n *forkNode, key string){
		"key":            func(n *forkNode, _ string) { n.newKey() },
		"secret":         func(n *forkNode, _ string) { n.putSecret("CreateSecret", "new", "x") },
		"secret version": func(n *forkNode, _ string) { n.putSecret("PutSecretValue", "old", "y") },
		"parameter":      func(n *forkNode, _ string) { n.call("ssm PutParameter", `{"Name":"new","Value":"x","Type":"String"}`) },
		"key material": func(n *forkNode, key string) {
			n.call("kms RotateKeyOnDemand", `{"KeyId":%q}`, key)
			until(n.t, "the rotation", func() bool { return strings.Contains(n.call("kms ListKeyRotations", `{"KeyId":%q}`, key), "ON_DEMAND") })
		},
	} {
		t.Run(name, func(t *testing.T) {
			runForkNode(t, func(t *testing.T, n *forkNode) {
				key := n.newKey()
				n.putSecret("CreateSecret", "old", "x")
				rollback := n.withKeys("restore", n.backup("old"), "--data", n.data)
				add(n, key)
				for _, c := range []struct{ flags, answer, says string }{
					{"--yes", "remove\n", "(?s)--yes does not decide.*--keep-newer.*--remove-newer"},
					{"--yes --json", "", "--yes does not decide"},
					{"", "yes\n", "(?s)answer keep or remove.*--keep-newer.*--remove-newer"},
					{"", "", "answer keep or remove"},
					{"--remove-newer", "no\n", "not confirmed"},
					{"--remove-newer --keep-newer --yes", "", "cannot be combined"},
					{"--remove-newer --missing --yes", "", "only to a rollback"},
				} {
					got := n.runWithInput(c.answer, slices.Concat(rollback, strings.Fields(c.flags))...)
					if got.code != cli.ExitUsage || !regexp.MustCompile(c.says).MatchString(got.err) {
						t.Errorf("%s, with the answer %q: got %+v", c.flags, c.answer, got)
					}
				}
				if undo, _ := filepath.Glob(filepath.Join(n.dir, "before-restore-*")); len(undo) > 0 {
					t.Errorf("a refused rollback has left %q", undo)
				}
				// The list shows that the newer item is still there, and then that it is gone.
				n.wantPrinted(n.runWithInput("remove\n", rollback...), cli.ExitOK, "LOST")
				n.wantPrinted(n.run(append(rollback, "--yes")...), cli.ExitOK, "Nothing differs")
			})
		})
	}
}

func TestRollbackSaysWhichDeletionsItCancels(t *testing.T) {
	runForkNode(t, func(t *testing.T, n *forkNode) {
		deleteKey := func(key string) { n.call("kms ScheduleKeyDeletion", `{"KeyId":%q}`, key) }
		erased, disabled, earlier := n.newKey(), n.newKey(), n.newKey()
		deleteKey(earlier)
		n.putSecret("CreateSecret", "old-db", "x")
		rollback := n.withKeys("restore", n.backup("old"), "--data", n.data)
		newer := n.newKey()
		deleteKey(erased)
		deleteKey(newer)
		n.call("kms DisableKey", `{"KeyId":%q}`, disabled)
		n.call("kms CancelKeyDeletion", `{"KeyId":%q}`, earlier)
		deleteKey(earlier)
		n.call("secretsmanager DeleteSecret", `{"SecretId":"old-db"}`)

		for _, flag := range []string{"--remove-newer", "--keep-newer"} {
			_, list, _ := strings.Cut(n.runWithInput("no\n", append(rollback, flag)...).err, "ENDED after the backup")
			for name, want := range map[string]bool{erased: true, "old-db": true, newer: flag == "--keep-newer", disabled: true, earlier: false} {
				if strings.Contains(list, name) != want {
					t.Errorf("%s: want %s to be listed: %t, got %s", flag, name, want, list)
				}
			}
		}
		var result backupcmd.RestoreResult
		n.check(json.Unmarshal([]byte(n.run(append(rollback, "--keep-newer", "--undo-revocations", "--yes", "--json")...).out), &result))
		if got := result.CanceledDeletions; len(got) != 3 || !slices.Contains(got, erased) || !slices.Contains(got, newer) {
			t.Errorf("the canceled deletions are %q", got)
		}
		for key, want := range map[string]bool{erased: false, newer: false, earlier: true} {
			if got := n.call("kms DescribeKey", `{"KeyId":%q}`, key); strings.Contains(got, "PendingDeletion") != want {
				t.Errorf("after the rollback: got %s", got)
			}
		}
	})
}

func TestRollbackWithoutALossNeedsNoChoice(t *testing.T) {
	runForkNode(t, func(t *testing.T, n *forkNode) {
		key := n.newKey()
		rollback := n.withKeys("restore", n.backup("old"), "--data", n.data)
		for flags, answer := range map[string]string{"--yes": "", "": "yes\n"} {
			n.call("kms CreateAlias", `{"AliasName":"alias/new","TargetKeyId":%q}`, key)
			n.call("kms TagResource", `{"KeyId":%q,"Tags":[{"TagKey":"a","TagValue":"b"}]}`, key)
			n.wantPrinted(n.runWithInput(answer, slices.Concat(rollback, strings.Fields(flags))...), cli.ExitOK, "Reverted.*Removed.*is restored")
		}
	})
}
