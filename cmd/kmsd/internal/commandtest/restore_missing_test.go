package commandtest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/archives"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

// Both sides of a fork rotate the root key, and create their own AWS managed key for parameters.
func TestRestoreMissingAfterAFork(t *testing.T) {
	sweep.Long(t)
	runForkNode(t, func(t *testing.T, n *forkNode) {
		disabled, rotated := n.newKey(), n.newKey()
		destroyed := n.putSecret("CreateSecret", "destroyed", "one")
		n.iam("CreateUser", "UserName", "ana")
		accessKey := firstValue(n.iam("CreateAccessKey", "UserName", "ana"), "AccessKeyId")
		revert := n.image()

		n.rotateRoot()
		key := n.newKey()
		n.call("kms RotateKeyOnDemand", `{"KeyId":%q}`, rotated)
		blobs := []string{n.encrypt(key), n.encrypt(rotated)}
		secret := n.putSecret("CreateSecret", "new", "value-1")
		parameter := strings.Replace(strings.Split(key, ":key/")[0], ":kms:", ":ssm:", 1) + ":parameter/p"
		n.call("ssm PutParameter", `{"Name":"p","Type":"SecureString","Value":"value-2"}`)
		managed := firstValue(n.call("kms DescribeKey", `{"KeyId":"alias/aws/ssm"}`), "Arn")
		n.call("kms DisableKey", `{"KeyId":%q}`, disabled)
		n.iam("DeleteAccessKey", "UserName", "ana", "AccessKeyId", accessKey)
		n.succeed("account", "revoke-sessions", "--yes")
		file := n.backup("newer")
		dir := revert()
		before := n.digest(dir)

		n.destroySecret("destroyed")
		n.newKey()
		n.call("ssm PutParameter", `{"Name":"q","Type":"SecureString","Value":"value-3"}`)
		want := map[string]string{
			key: "missing", managed: "missing", "part of " + rotated: "missing", secret: "missing", parameter: "missing", destroyed: "destroyed",
			disabled: "revocation", accessKey: "revocation", "sessions": "revocation", "root key": "revocation",
		}
		n.wantVerdicts(file, want)
		n.rotateRoot()
		delete(want, "root key")
		n.wantVerdicts(dir, want)
		n.expect(cli.ExitFailed, n.withKeys("backup", "compare", dir), "kmsd restore "+dir+" --missing ",
			"aws iam delete-access-key --access-key-id "+accessKey+" --user-name ana --endpoint-url https:", "kmsd key disable "+disabled+" --endpoint https:",
			"kmsd account revoke-sessions --endpoint https:")

		n.expect(cli.ExitUsage, n.withKeys("restore", dir, "--missing"), "not confirmed")
		n.wantVerdicts(dir, want)
		out := n.expect(cli.ExitOK, n.withKeys("restore", dir, "--missing", "--yes"), "Restored: 5 resources.", "LOST REVOCATIONS")
		if strings.Contains(out, "value-") || n.hasSecret("destroyed") || !n.hasSecret("new") {
			t.Errorf("a value was printed, or the wrong secrets exist:\n%s", out)
		}
		n.call("ssm GetParameter", `{"Name":"p","WithDecryption":true}`)
		if ok, _ := n.try("kms Decrypt", `{"CiphertextBlob":%q}`, blobs[0]); ok {
			t.Error("a restored key is enabled")
		}
		n.call("kms EnableKey", `{"KeyId":%q}`, key)
		for _, blob := range blobs {
			n.call("kms Decrypt", `{"CiphertextBlob":%q}`, blob)
		}
		n.expect(cli.ExitOK, n.withKeys("restore", file, "--missing", "--yes"), "Restored: 0 resources.")

		n.expect(cli.ExitFailed, n.withKeys("backup", "compare", file), "LOST REVOCATIONS")
		n.call("kms DisableKey", `{"KeyId":%q}`, disabled)
		n.iam("DeleteAccessKey", "UserName", "ana", "AccessKeyId", accessKey)
		n.succeed("account", "revoke-sessions", "--yes")
		n.expect(cli.ExitOK, n.withKeys("backup", "compare", file), "It can be discarded")
		n.expect(cli.ExitFailed, n.withKeys("backup", "compare", dir), "only copy of audit records: the cluster lacks record")
		if n.digest(dir) != before {
			t.Error("the source has changed")
		}
		n.check(os.Rename(filepath.Join(dir, "audit"), filepath.Join(n.dir, "audit")))
		n.expect(cli.ExitOK, n.withKeys("backup", "compare", dir), "It can be discarded")
	})
}

func TestRestoreMissingAsksForUndecidedItems(t *testing.T) {
	runForkNode(t, func(t *testing.T, n *forkNode) {
		changed := n.putSecret("CreateSecret", "changed", "one")
		revert := n.image()
		n.putSecret("PutSecretValue", "changed", "two")
		doomed, wanted := n.newKey(), n.putSecret("CreateSecret", "wanted", "one")
		n.call("kms ScheduleKeyDeletion", `{"KeyId":%q}`, doomed)
		dir := revert()
		n.destroySecret("changed")
		n.wantVerdicts(dir, map[string]string{changed: "undecided", doomed: "undecided", wanted: "missing"})

		restore := n.withKeys("restore", dir, "--missing")
		n.expect(cli.ExitFailed, append(restore, "--yes"), "Restored: 1 resource.", "--include-undecided restores them:\n  "+doomed+"\n  "+changed)
		if got := n.runWithInput("yes\n", restore...); got.code != cli.ExitFailed {
			t.Errorf("after yes: %+v", got)
		}
		n.wantVerdicts(dir, map[string]string{changed: "undecided", doomed: "undecided"})
		if got := n.runWithInput("all\n", restore...); got.code != cli.ExitOK || !n.hasSecret("changed") {
			t.Errorf("after all: %+v", got)
		}
	})
}

// What a rollback has removed or revived may have been meant.
func TestCompareAfterARollback(t *testing.T) {
	runForkNode(t, func(t *testing.T, n *forkNode) {
		n.iam("CreateUser", "UserName", "ana")
		accessKey := firstValue(n.iam("CreateAccessKey", "UserName", "ana"), "AccessKeyId")
		older := n.backup("older")
		key := n.newKey()
		n.iam("DeleteAccessKey", "UserName", "ana", "AccessKeyId", accessKey)
		newer := n.backup("newer")
		n.wantVerdicts(older, map[string]string{})
		n.succeed(n.withKeys("restore", older, "--remove-newer", "--undo-revocations", "--yes")...)
		n.wantVerdicts(older, map[string]string{})
		n.wantVerdicts(newer, map[string]string{key: "undecided", accessKey: "undecided"})
		n.expect(cli.ExitOK, n.withKeys("restore", newer, "--missing", "--yes", "--include-undecided"), "Restored: 1 resource.")
	})
}

func TestRestoreMissingNeedsConsent(t *testing.T) {
	runForkNode(t, func(t *testing.T, n *forkNode) {
		created := n.succeed("account", "create", "--json")
		n.caller = archives.Credential{AccessKeyID: firstValue(created, "accessKeyId"), SecretAccessKey: firstValue(created, "secretAccessKey")}
		grown := n.putSecret("CreateSecret", "grown", "one")
		revert := n.image()
		key := n.newKey()
		n.putSecret("PutSecretValue", "grown", "two")
		n.putSecret("PutSecretValue", "grown", "three")
		dir := revert()

		restore := n.withKeys("restore", dir, "--missing", "--yes")
		n.expect(cli.ExitFailed, restore, "Restored: 0 resources.", "kmsd restore-agreement "+key+"\n", "kmsd restore-agreement "+grown+"\n")
		n.expect(cli.ExitFailed, append(restore, "--without-owner"), "Restored: 1 resource.", "always requires the owner's agreement")
		n.useKey(n.caller.AccessKeyID, n.caller.SecretAccessKey)
		n.succeed("restore-agreement", grown)
		n.asRoot()
		n.expect(cli.ExitOK, restore, "Restored: 1 resource.", "kmsd secret rollback "+grown+" --to ")

		n.destroySecret("grown") // the agreement is used up
		n.expect(cli.ExitRefused, n.withKeys("restore", dir, "--resource", grown), "has not agreed")
	})
}

func TestCompareKeptCopies(t *testing.T) {
	sweep.Long(t)
	runForkNode(t, func(t *testing.T, n *forkNode) {
		revert := n.image()
		key := n.newKey()
		dir := revert()
		compare := func(path string) []string { return []string{"backup", "compare", path, "--config", n.config} }
		n.expect(cli.ExitFailed, compare(n.data), "the node is running")
		n.expect(cli.ExitFailed, compare(t.TempDir()), "has no Raft files")
		n.expect(cli.ExitUsage, []string{"backup", "compare", dir}, "--config")
		n.expect(cli.ExitUsage, n.withKeys("restore", dir, "--yes"), "A rollback needs one backup file")

		n.check(os.WriteFile(filepath.Join(dir, "REMOVED"), nil, 0o600))
		n.expect(cli.ExitFailed, compare(dir), key)
		outside, forgotten := filepath.Join(n.dir, "raft.forgotten"), filepath.Join(n.data, "raft.forgotten.2")
		n.check(os.Rename(filepath.Join(dir, "raft"), outside))
		n.expect(cli.ExitFailed, compare(outside), "only inside the data directory")
		n.check(os.Rename(outside, forgotten))
		n.expect(cli.ExitFailed, []string{"backup", "compare", forgotten, "--recovery-identity", n.identity}, key)
		n.succeed("restore", forgotten, "--missing", "--yes", "--config", n.config)
		n.expect(cli.ExitFailed, compare(forgotten), "lacks no key or value", `"eventName":"CreateKey"`)

		n.stop()
		if got := n.run("recover", "--yes", "--config", n.config); got.code != cli.ExitOK {
			t.Fatalf("%+v", got)
		}
		n.serve()
		n.succeed(compare(filepath.Join(n.data, "before-recovery"))...)
	})
}

// A copy of the node's own directory has no audit record that the cluster lacks.
func TestCompareDirectoryThatTheClusterContains(t *testing.T) {
	runForkNode(t, func(t *testing.T, n *forkNode) {
		n.newKey()
		n.image()
		time.Sleep(time.Minute)
		image := filepath.Join(n.dir, "image")
		n.expect(cli.ExitOK, n.withKeys("backup", "compare", image), "It can be discarded")
		n.check(os.CopyFS(filepath.Join(image, "raft.forgotten"), os.DirFS(filepath.Join(image, "raft"))))
		n.expect(cli.ExitFailed, n.withKeys("backup", "compare", image), "kmsd backup compare "+filepath.Join(image, "raft.forgotten"))
	})
}

func TestRestoreSingleResourcesAfterAFork(t *testing.T) {
	sweep.Long(t)
	runForkNode(t, func(t *testing.T, n *forkNode) {
		key := n.newKey()
		revert := n.image()
		n.backup("without")
		n.rotateRoot()
		lost := n.newKey()
		n.backup("older")
		n.call("kms RotateKeyOnDemand", `{"KeyId":%q}`, lost)
		blob := n.encrypt(lost)
		n.call("ssm PutParameter", `{"Name":"p","Type":"SecureString","Value":"value","KeyId":%q}`, key)
		newest := n.backup("newest")
		revert()
		n.rotateRoot()
		n.backup("after")
		n.check(os.WriteFile(filepath.Join(n.dir, "broken.backup"), []byte("broken"), 0o600))

		n.expect(cli.ExitOK, n.withKeys("restore", n.dir, "--key", lost), "Using "+newest, "was restored")
		n.call("kms EnableKey", `{"KeyId":%q}`, lost)
		n.call("kms Decrypt", `{"CiphertextBlob":%q}`, blob)
		n.expect(cli.ExitRefused, n.withKeys("restore", n.dir, "--key", lost), "has all key material", "skipping "+n.dir)
		n.expect(cli.ExitFailed, n.withKeys("restore", n.dir, "--key", "alias/none"), "no backup that could be read")
		n.succeed(n.withKeys("restore", newest, "--resource", "p")...)
		n.call("ssm GetParameter", `{"Name":"p","WithDecryption":true}`)

		other := n.neighbor()
		other.init()
		other.serve()
		other.asRoot()
		keys := []string{"--recovery-identity", n.identity, "--recovery-identity", testtext.WriteFile(t, other.created.RecoveryIdentity)}
		for _, command := range [][]string{{"restore", newest, "--key", lost}, {"restore", newest, "--missing", "--yes"}, {"backup", "compare", newest}} {
			other.want(cli.ExitRefused, "", ".* belongs to another cluster\n", append(command, keys...)...)
		}
	})
}

func TestRestoredValuesKeepTheirDenials(t *testing.T) {
	runForkNode(t, func(t *testing.T, n *forkNode) {
		root, ana := n.caller, firstValue(n.iam("CreateUser", "UserName", "ana"), "Arn")
		n.iam("PutUserPolicy", "UserName", "ana", "PolicyName", "all", "PolicyDocument",
			`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"*","Resource":"*"}}`)
		accessKey := n.iam("CreateAccessKey", "UserName", "ana")
		policy := func(denied, allowed string) string {
			principal := `"Principal":{"AWS":"` + ana + `"},"Resource":"*"`
			return `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"` + allowed + `",` + principal +
				`},{"Effect":"Deny","Action":"` + denied + `",` + principal + `}]}`
		}
		secret := n.putSecret("CreateSecret", "s", "one")
		n.putSecret("PutSecretValue", "s", "two")
		n.call("secretsmanager PutResourcePolicy", `{"SecretId":"s","ResourcePolicy":%q}`, policy("secretsmanager:GetSecretValue", "secretsmanager:DescribeSecret"))
		n.call("ssm PutParameter", `{"Name":"p","Type":"String","Value":"value","Tier":"Advanced"}`)
		parameter := firstValue(n.call("ssm GetParameter", `{"Name":"p"}`), "ARN")
		n.call("ssm PutResourcePolicy", `{"ResourceArn":%q,"Policy":%q}`, parameter, policy("ssm:GetParameter", "ssm:GetParameters"))
		file := n.backup("old")
		n.destroySecret("s")
		n.call("ssm DeleteParameter", `{"Name":"p"}`)
		n.succeed(n.withKeys("restore", file, "--resource", secret)...)
		n.succeed(n.withKeys("restore", file, "--resource", parameter)...)

		policies := n.call("secretsmanager GetResourcePolicy", `{"SecretId":"s"}`) + n.call("ssm GetResourcePolicies", `{"ResourceArn":%q}`, parameter)
		if strings.Count(policies, "Deny") != 2 || strings.Contains(policies, "Allow") {
			t.Errorf("the policies are %s", policies)
		}
		for _, caller := range []archives.Credential{root, {AccessKeyID: firstValue(accessKey, "AccessKeyId"), SecretAccessKey: firstValue(accessKey, "SecretAccessKey")}} {
			n.caller = caller
			allowed := caller.AccessKeyID == root.AccessKeyID
			if read, answer := n.try("ssm GetParameter", `{"Name":"p"}`); read != allowed || n.hasSecret("s") != allowed {
				t.Errorf("want allowed=%v, got %s", allowed, answer)
			}
		}
	})
}

func TestAdviceForItemsDestroyedAfterTheirRestore(t *testing.T) {
	sweep.Long(t)
	runForkNode(t, func(t *testing.T, n *forkNode) {
		n.putSecret("CreateSecret", "common", "one")
		revert := n.image()
		n.putSecret("CreateSecret", "destroyed", "one")
		dir := revert()
		compare, restore := n.withKeys("backup", "compare", dir), n.withKeys("restore", dir, "--missing", "--yes")
		const advice = "you can discard the source, although the exit code stays 1"
		if got := n.run(compare...).out + n.succeed(restore...); strings.Contains(got, advice) {
			t.Errorf("without undecided items:\n%s", got)
		}
		n.destroySecret("destroyed")
		n.expect(cli.ExitFailed, compare, advice)
		n.expect(cli.ExitFailed, restore, advice)
	})
}
