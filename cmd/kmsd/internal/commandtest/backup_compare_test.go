package commandtest

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

// keepCopy moves the Raft files of another directory into the node's, as a kept copy.
func (n *forkNode) keepCopy(dir string) string {
	path := filepath.Join(n.data, "raft.forgotten.1")
	n.stop()
	n.check(os.Rename(filepath.Join(dir, "raft"), path))
	n.serve()
	return path
}

// printedCompare returns the arguments of the comparison that kmsd status suggests.
func (n *forkNode) printedCompare() []string {
	n.t.Helper()
	found := regexp.MustCompile(`kmsd (backup compare '.*)`).FindStringSubmatch(n.succeed("status"))
	if found == nil {
		n.t.Fatal("kmsd status suggests no comparison")
	}
	return strings.Fields(strings.NewReplacer("'", "", "/etc/kmsd/kmsd.yaml", n.config).Replace(found[1]))
}

func TestKeptCopyOutlivesRootKeys(t *testing.T) {
	sweep.Long(t)
	runForkNode(t, func(t *testing.T, n *forkNode) {
		revert := n.image()
		key := n.newKey()
		blob := n.encrypt(key)
		copied := n.keepCopy(revert())
		for range 3 {
			n.rotateRoot()
			time.Sleep(2 * time.Second)
			if files, _ := filepath.Glob(filepath.Join(n.data, "seal", "root.*")); len(files) != 1 {
				t.Fatalf("the node has older root keys: %q", files)
			}
			n.expect(cli.ExitFailed, n.printedCompare(), key)
			n.expect(cli.ExitFailed, []string{"backup", "compare", copied, "--recovery-identity", n.identity}, key)
		}
		n.succeed("restore", copied, "--missing", "--yes", "--config", n.config)
		n.call("kms EnableKey", `{"KeyId":%q}`, key)
		n.call("kms Decrypt", `{"CiphertextBlob":%q}`, blob)

		// The older keys are nowhere else, and their loss does not block a rotation.
		n.check(os.WriteFile(filepath.Join(copied, "roots.sealed"), []byte("damaged"), 0o600))
		n.expect(cli.ExitFailed, n.withKeys("backup", "compare", copied), "reading the Raft files")
		n.rotateRoot()
	})
}

// The recovered node has only one root key, whichever step the rotation had reached.
func TestKeptCopyOutlivesARecoveryDuringARotation(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	for delay := 250 * time.Millisecond; delay < 2*time.Second; delay += 500 * time.Millisecond {
		t.Run(delay.String(), func(t *testing.T) {
			runForkNode(t, func(t *testing.T, n *forkNode) {
				revert := n.image()
				key := n.newKey()
				copied := n.keepCopy(revert())
				n.succeed("rotate-root")
				time.Sleep(delay)
				n.stop()
				if got := n.run("recover", "--yes", "--config", n.config); got.code != cli.ExitOK {
					t.Fatalf("%+v", got)
				}
				n.serve()
				n.expect(cli.ExitFailed, []string{"backup", "compare", copied, "--config", n.config}, key)
			})
		})
	}
}

func TestBeforeRecoveryOutlivesItsSeal(t *testing.T) {
	runForkNode(t, func(t *testing.T, n *forkNode) {
		n.newKey()
		n.stop()
		next := "file:" + filepath.Join(n.dir, "next.key")
		if got := n.run("recover", "--yes", "--config", n.config); got.code != cli.ExitOK {
			t.Fatalf("%+v", got)
		}
		n.serve()
		n.stop()
		if got := n.run("seal", "change", "--config", n.config, "--to", next); got.code != cli.ExitOK {
			t.Fatalf("%+v", got)
		}
		n.serve("--seal", next)
		compare := []string{"backup", "compare", filepath.Join(n.data, "before-recovery"), "--config", n.config, "--seal", next}
		n.succeed(compare...)
		n.rotateRoot()
		time.Sleep(2 * time.Second)
		n.succeed(compare...)
	})
}

// An operator who repeated only the deletion of the old key would lose the values.
func TestCompareListsMovedValues(t *testing.T) {
	runForkNode(t, func(t *testing.T, n *forkNode) {
		old, next := n.newKey(), n.newKey()
		for range 2 {
			n.call("ssm PutParameter", `{"Name":"p","Type":"SecureString","Value":"value","KeyId":%q,"Overwrite":true}`, old)
		}
		revert := n.image()
		n.succeed("key", "move-values", old, "--to", next, "--yes")
		file := n.backup("moved")
		revert()

		out := n.expect(cli.ExitFailed, n.withKeys("backup", "compare", file), "LOST REVOCATIONS")
		if strings.Count(out, "kmsd key move-values "+old+" --to "+next+" --endpoint ") != 1 {
			t.Errorf("want the move once:\n%s", out)
		}
		n.succeed("key", "move-values", old, "--to", next, "--yes")
		n.succeed(n.withKeys("backup", "compare", file)...)
	})
}

// Other writes to the same records here must not hide what the source has done.
func TestCompareListsChangesOfBothSides(t *testing.T) {
	sweep.Long(t)
	runForkNode(t, func(t *testing.T, n *forkNode) {
		key := n.newKey()
		create := []string{"kmip", "client", "create", "db", "--key", key, "--key-type=ecdsa", "--out", filepath.Join(n.dir, "db")}
		if got := n.run(append(create, "--endpoint", "https://"+n.api, "--ca-bundle", n.created.CAFile)...); got.code != cli.ExitOK {
			t.Fatalf("%+v", got)
		}
		revert := n.image()
		rotations := [][]string{{"rotate-ca", "--yes"}, {"kmip", "rotate-ca", "--yes"}}
		for _, rotate := range rotations {
			time.Sleep(2 * time.Second)
			n.succeed(rotate...)
			n.succeed(append(rotate, "--finish")...)
		}
		n.created.CAFile = testtext.WriteFile(t, n.succeed("ca"))
		time.Sleep(2 * time.Second)
		n.call("kms EnableKeyRotation", `{"KeyId":%q}`, key)
		file := n.backup("newer")
		revert()

		time.Sleep(2 * time.Second)
		n.created.CAFile = testtext.WriteFile(t, n.succeed("ca"))
		n.call("kms RotateKeyOnDemand", `{"KeyId":%q}`, key)
		for _, rotate := range rotations {
			n.succeed(rotate...)
		}
		n.wantVerdicts(file, map[string]string{key: "undecided", "API CA": "revocation", "KMIP CA": "revocation"})
		n.call("kms EnableKeyRotation", `{"KeyId":%q}`, key)
		for _, rotate := range rotations {
			n.succeed(append(rotate, "--finish")...)
		}
		n.succeed(n.withKeys("backup", "compare", file)...)
	})
}

func TestRestoreMissingSkipsWhatWasDestroyedAfterItsRestore(t *testing.T) {
	runForkNode(t, func(t *testing.T, n *forkNode) {
		revert := n.image()
		destroyed, later := n.putSecret("CreateSecret", "destroyed", "one"), n.putSecret("CreateSecret", "later", "one")
		managed := firstValue(n.call("kms DescribeKey", `{"KeyId":"alias/aws/secretsmanager"}`), "Arn")
		dir := revert()
		n.succeed(n.withKeys("restore", dir, "--key", managed)...)
		n.succeed(n.withKeys("restore", dir, "--resource", destroyed)...)
		n.destroySecret("destroyed")
		n.wantVerdicts(dir, map[string]string{destroyed: "undecided", later: "missing"})

		restore := n.withKeys("restore", dir, "--missing", "--yes")
		n.expect(cli.ExitFailed, restore, "and destroyed since", "Restored: 1 resource.")
		if n.hasSecret("destroyed") || !n.hasSecret("later") {
			t.Error("the wrong secret was restored")
		}
		n.succeed(append(restore, "--include-undecided")...)
	})
}

// expireAuditRecords leaves the node's log as retention would, with only a later record.
func (n *forkNode) expireAuditRecords() {
	time.Sleep(5 * time.Second)
	n.call("kms ListKeys", "{}")
	n.stop()
	dir := filepath.Join(n.data, "audit")
	files, _ := filepath.Glob(filepath.Join(dir, "*.jsonl"))
	var lines []string
	for _, file := range files {
		text, err := os.ReadFile(file)
		n.check(errors.Join(err, os.Remove(file)))
		lines = slices.AppendSeq(lines, strings.Lines(string(text)))
	}
	newest := strings.Replace(files[0], fmt.Sprintf("%020d", 1), fmt.Sprintf("%020d", len(lines)), 1)
	n.check(os.WriteFile(newest, []byte(lines[len(lines)-1]), 0o600))
	n.check(os.RemoveAll(filepath.Join(dir, "index")))
	n.serve()
}

func TestRestoreMissingSkipsWhatExpiredRecordsCouldShow(t *testing.T) {
	runForkNode(t, func(t *testing.T, n *forkNode) {
		n.putSecret("CreateSecret", "common", "one")
		revert := n.image()
		destroyed := n.putSecret("CreateSecret", "destroyed", "one")
		restore := n.withKeys("restore", revert(), "--missing", "--yes")
		n.succeed(restore...)
		n.destroySecret("destroyed")
		n.expireAuditRecords()

		n.expect(cli.ExitFailed, restore, "restored here before", "restores them:\n  "+destroyed)
		if n.hasSecret("destroyed") {
			t.Error("the destroyed secret is back")
		}
		n.succeed(append(restore, "--include-undecided")...)
	})
}

func TestRestoreMissingSkipsWhatWasDestroyedAfterARollback(t *testing.T) {
	runForkNode(t, func(t *testing.T, n *forkNode) {
		revert := n.image()
		destroyed := n.putSecret("CreateSecret", "destroyed", "one")
		file := n.backup("newer")
		revert()
		n.succeed(n.withKeys("restore", file, "--undo-revocations", "--yes")...)
		n.destroySecret("destroyed")
		n.wantVerdicts(file, map[string]string{destroyed: "undecided"})
	})
}

// A replica that only the source has would bring back the material of a key that the cluster has deleted.
func TestReplicaOfADestroyedKeyIsUndecided(t *testing.T) {
	sweep.Long(t)
	runForkNode(t, func(t *testing.T, n *forkNode) {
		primary := firstValue(n.call("kms CreateKey", `{"MultiRegion":true}`), "Arn")
		revert := n.image()
		n.call("kms ReplicateKey", `{"KeyId":%q,"ReplicaRegion":"sa-east-1"}`, primary)
		replica := strings.Replace(primary, testRegion, "sa-east-1", 1)
		file := n.backup("newer")
		revert()
		n.wantVerdicts(file, map[string]string{replica: "missing"})

		n.call("kms ScheduleKeyDeletion", `{"KeyId":%q,"PendingWindowInDays":7}`, primary)
		n.stop()
		time.Sleep(8 * 24 * time.Hour)
		n.serve()
		n.succeed("resume", "--yes")
		time.Sleep(11 * time.Minute) // a single node first watches its clock
		until(t, "the deletion", func() bool {
			exists, _ := n.try("kms DescribeKey", `{"KeyId":%q}`, primary)
			return !exists
		})
		n.expect(cli.ExitFailed, n.withKeys("restore", file, "--missing", "--yes"), "restores them:", "\n  "+replica+"\n")
	})
}

// The records of tags and of a parameter that has lost its first version do not show their age.
func TestCompareListsDeletionsOfUndatedRecords(t *testing.T) {
	sweep.Long(t)
	runForkNode(t, func(t *testing.T, n *forkNode) {
		const tag = `{"KeyId":%q,"Tags":[{"TagKey":%q,"TagValue":"yes"}]}`
		const put = `{"Name":"p","Type":"String","Value":"value","Overwrite":true}`
		key, untagged := n.newKey(), n.newKey()
		n.call("kms TagResource", tag, key, "shared")
		n.call("ssm PutParameter", put)
		older := n.backup("older")
		revert := n.image()
		n.call("kms UntagResource", `{"KeyId":%q,"TagKeys":["shared"]}`, key)
		n.call("ssm DeleteParameter", `{"Name":"p"}`)
		newer := n.backup("newer")
		revert()

		n.call("kms TagResource", tag, key, "other")
		n.call("kms TagResource", tag, untagged, "other")
		for range 101 {
			n.call("ssm PutParameter", put)
		}
		n.expect(cli.ExitFailed, n.withKeys("backup", "compare", newer), "--key-id "+key+" --tag-keys shared", "either deleted there or created here")
		n.succeed(n.withKeys("backup", "compare", older)...)
	})
}

func TestCompareFindsAuditRecordsAnywhere(t *testing.T) {
	sweep.Long(t)
	runForkNode(t, func(t *testing.T, n *forkNode) {
		revert := n.image()
		n.call("kms CreateKey", `{"Description":"the last write"}`)
		dir := revert()
		n.succeed(n.withKeys("restore", dir, "--missing", "--yes")...)

		other := filepath.Join(dir, "trail")
		n.check(os.Rename(filepath.Join(dir, "audit"), other))
		n.expect(cli.ExitFailed, n.withKeys("backup", "compare", dir), other+" may be the only copy of audit records",
			"searches will not find", "run:\n  kmsd audit search NEW-PATH\n")
		if got := n.run("audit", "search", other); !strings.Contains(got.out, "CreateKey") {
			t.Errorf("the suggested search: %+v", got)
		}
		n.expect(cli.ExitFailed, n.withKeys("backup", "compare", n.keepCopy(dir)), "Save them before you discard it", "the last write")
	})
}

// The changed record is still valid JSON, and the index has it.
func TestCompareVerifiesTheClustersAuditRecords(t *testing.T) {
	runForkNode(t, func(t *testing.T, n *forkNode) {
		for _, description := range []string{"first", "middle", "last"} {
			n.call("kms CreateKey", `{"Description":%q}`, description)
			time.Sleep(2 * time.Second)
		}
		n.image()
		compare := n.withKeys("backup", "compare", filepath.Join(n.dir, "image"))
		n.expect(cli.ExitOK, compare, "It can be discarded")

		files, _ := filepath.Glob(filepath.Join(n.data, "audit", "*.jsonl"))
		text, err := os.ReadFile(files[0])
		n.check(err)
		n.check(os.WriteFile(files[0], []byte(strings.Replace(string(text), "middle", "muddle", 1)), 0o600))
		n.expect(cli.ExitFailed, compare, "only copy of audit records", "is missing or damaged")
	})
}

func TestRestoreMissingSkipsDisplacedVersions(t *testing.T) {
	sweep.Long(t)
	runForkNode(t, func(t *testing.T, n *forkNode) {
		const put = `{"Name":"p","Type":"String","Value":"value","Overwrite":true}`
		n.call("ssm PutParameter", put)
		revert := n.image()
		n.call("ssm PutParameter", put)
		restore := n.withKeys("restore", revert(), "--missing", "--yes")
		n.succeed(restore...)
		for range 101 {
			n.call("ssm PutParameter", put)
		}
		n.expect(cli.ExitFailed, restore, "restored here before", "Restored: 0 resources.")
	})
}

func TestCompareRefusesADamagedSnapshot(t *testing.T) {
	runForkNode(t, func(t *testing.T, n *forkNode) {
		n.rotateRoot() // writes a snapshot
		n.image()
		image := filepath.Join(n.dir, "image")
		snapshots, _ := filepath.Glob(filepath.Join(image, "raft", "snapshots", "*", "state.bin"))
		for _, path := range snapshots {
			n.check(os.Truncate(path, 100))
		}
		n.expect(cli.ExitFailed, n.withKeys("backup", "compare", image), "the state cannot be read from this disk")
	})
}

func TestCompareListsRemovedMembersAndTokens(t *testing.T) {
	sweep.Long(t)
	runForkNode(t, func(t *testing.T, n *forkNode) {
		member := n.neighbor()
		if got := member.join(strings.TrimSpace(n.succeed("token", "create")), n.clusterAddr); got.code != cli.ExitOK {
			t.Fatalf("%+v", got)
		}
		stored, err := os.ReadFile(filepath.Join(member.data, "node.json"))
		n.check(err)
		id := firstValue(string(stored), "nodeId")
		token := firstValue(n.succeed("token", "create", "--json"), "tokenId")
		revert := n.image()
		revocations := [][]string{{"remove-peer", id, "--yes"}, {"token", "revoke", token}}
		for _, revoke := range revocations {
			n.succeed(revoke...)
		}
		compare := n.withKeys("backup", "compare", n.backup("newer"))
		revert()

		n.expect(cli.ExitFailed, compare, "LOST REVOCATIONS", "    On ", ":\n    sudo kmsd remove-peer "+id+"\n", "kmsd token revoke "+token+" --endpoint ")
		for _, revoke := range revocations {
			n.succeed(revoke...)
		}
		n.succeed(compare...)
	})
}

func TestCompareIgnoresANodesOwnStop(t *testing.T) {
	sweep.Long(t)
	runForkNode(t, func(t *testing.T, n *forkNode) {
		n.newKey()
		other := n.joined()
		time.Sleep(5 * time.Second)
		other.stop()
		n.expect(cli.ExitOK, []string{"audit", "search", "--operation", "StopNode", "--json"}, `"clean":true`)
		compare := n.withKeys("backup", "compare", other.data)
		n.expect(cli.ExitOK, compare, "It can be discarded")

		// This time nobody copies the stop.
		other.serve()
		time.Sleep(5 * time.Second)
		n.stop()
		other.stop()
		n.serve()
		n.expect(cli.ExitOK, compare, "It can be discarded")
	})
}
