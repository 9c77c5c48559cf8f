package integration_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

// wantText checks that an output has all the texts.
func wantText(t *testing.T, output string, texts ...string) {
	t.Helper()
	for _, want := range texts {
		if !strings.Contains(output, want) {
			t.Errorf("%q is missing in:\n%s", want, output)
		}
	}
}

// TestRestoreNamesAndReturnsWhatItRemoves: with --yes, too, a restore names the lost keys and the
// undo file, from which a key and a rotation's material come back one by one.
func TestRestoreNamesAndReturnsWhatItRemoves(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	f := startOne(t)
	m := f.members[0]
	client := f.kms(m)
	rotated, rotatedARN := create(t, client)
	path, _ := f.backup(m, "then.backup")
	_, err := client.RotateKeyOnDemand(t.Context(), &kms.RotateKeyOnDemandInput{KeyId: &rotated})
	must(t, "RotateKeyOnDemand", 0, err)
	sealed, err := client.Encrypt(t.Context(), &kms.EncryptInput{KeyId: &rotated, Plaintext: []byte("rotated")})
	must(t, "Encrypt", sealed, err)
	later, laterARN := create(t, client)
	_, err = client.CreateAlias(t.Context(), &kms.CreateAliasInput{AliasName: aws.String("alias/later"), TargetKeyId: &later})
	must(t, "CreateAlias", 0, err)
	decrypt := func() error {
		_, err := client.Decrypt(t.Context(), &kms.DecryptInput{CiphertextBlob: sealed.CiphertextBlob})
		return err
	}
	restore := func(file string, flags ...string) result {
		return m.admin(append([]string{"restore", file, "--recovery-identity", f.identity()}, flags...)...)
	}

	var before, after struct{ LastBackup string }
	m.askSocket("/v1/status", &before)
	if r := restore(path); r.code != 2 || !m.askSocket("/v1/status", &after) || before != after {
		t.Errorf("a declined restore ends with %d, and moves the last backup from %v to %v", r.code, before, after)
	}

	r := restore(path, "--remove-newer", "--yes")
	f.ok(r)
	undo, _ := filepath.Glob(filepath.Join(f.dir, "before-restore-*.backup"))
	if len(undo) != 1 {
		t.Fatalf("the undo files are %v", undo)
	}
	wantText(t, r.stdout, "KEY MATERIAL IS LOST", "  key "+laterARN+"\n", " of "+rotatedARN+"\n", "kmsd restore "+undo[0]+" --undo-revocations")
	if code(decrypt()) != "InvalidCiphertextException" {
		t.Fatal("the restore has not removed the material")
	}

	r = runCommand(t, nil, "backup", "verify", "--list", undo[0], "--recovery-identity", f.identity())
	wantText(t, r.stdout, laterARN, "alias/later", rotatedARN)
	wantText(t, restore(undo[0], "--key", "alias/latter").stderr, "has no key alias/latter")
	wantText(t, restore(undo[0], "--key", "alias/later").stdout, laterARN+" was restored")
	wantText(t, restore(undo[0], "--key", rotated).stdout, rotatedARN+" has its lost key material again")
	must(t, "Decrypt with the restored material", 0, decrypt())

	// The prompt offers to keep what would be lost.
	code, said := m.typed("keep\n", "restore", path)
	if code != 0 {
		t.Fatalf("exit code %d:\n%s", code, said)
	}
	wantText(t, said, "Type keep", "  key "+laterARN+"\n", "(keys are disabled): key (1)")
	must(t, "Decrypt with the kept material", 0, decrypt())
}

// TestRestoreAcrossRotateRecovery: either identity is enough while the root key is the same, and
// both together are afterwards.
func TestRestoreAcrossRotateRecovery(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	f := startOne(t)
	m := f.members[0]
	path, _ := f.backup(m, "old.backup")
	old := filepath.Join(f.dir, "old.txt")
	must(t, "keeping the old identity", 0, os.Rename(f.identity(), old))
	r := m.admin("rotate-recovery", "--keep-root", "--json")
	f.ok(r)
	var made struct{ RecoveryIdentity, RecoveryRecipient string }
	must(t, "reading the new identity", 0, json.Unmarshal([]byte(r.stdout), &made))
	f.root.RecoveryIdentity = made.RecoveryIdentity
	restore := func(identities ...string) result {
		args := []string{"restore", path, "--yes", "--data", m.data} // without the node's configuration and seal
		for _, identity := range identities {
			args = append(args, "--recovery-identity", identity)
		}
		return runCommand(t, nil, args...)
	}
	f.ok(restore(old))
	f.ok(restore(f.identity()))

	root := m.root().RootKeyID
	f.ok(m.local("rotate-root"))
	f.awaitRoot(root)
	wantText(t, restore(old).stderr, "add --recovery-identity with the identity of "+made.RecoveryRecipient[:32])
	f.ok(restore(old, f.identity()))
	f.ok(m.local("restore", path, "--yes", "--recovery-identity", old)) // the seal opens the undo file
}

// TestClusterFromBackupWarnsOfItsRecipients checks the warning that the backup's recovery identity
// may have been retired. It lasts until the identity is replaced. The account also learns where the
// cluster came from.
func TestClusterFromBackupWarnsOfItsRecipients(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	old, f := startOne(t), newDeployment(t)
	path, _ := old.backup(old.members[0], "old.backup")
	const warning = "RETIRED recovery identity"
	trial := newDeployment(t).newMember()
	wantText(t, trial.run("init", "--from-backup", path, "--recovery-identity", old.identity()).stderr, warning)

	f.restored(old, path)
	m := f.members[0]
	wantText(t, m.local("status").stdout, warning)
	f.ok(m.admin("rotate-recovery", "--rotate-root"))
	if out := m.local("status").stdout; strings.Contains(out, warning) {
		t.Errorf("status still warns:\n%s", out)
	}
	until(t, "the account has a record of the restore", func() bool { return len(m.recipients("RestoreCluster")) > 0 })
}
