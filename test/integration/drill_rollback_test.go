//go:build drill

package integration_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/test/kit/manual"
)

var printedUndo = regexp.MustCompile(`(?m)^To undo the restore: (.*)$`)

// The operator rolls back with each choice about revocations, and then restores the undo file with the printed command.
func TestDrillRollbackWithEachChoice(t *testing.T) {
	d := startBadDay(t, withKeyFile, false)
	client := d.kms(d.n1)
	created, err := client.CreateKey(t.Context(), &kms.CreateKeyInput{})
	must(t, "CreateKey", 0, err)
	key := created.KeyMetadata.KeyId
	sealed, err := client.Encrypt(t.Context(), &kms.EncryptInput{KeyId: key, Plaintext: []byte("erased")})
	must(t, "Encrypt", 0, err)
	d.backUpTo(d.n1)
	d.goOn()
	_, err = client.ScheduleKeyDeletion(t.Context(), &kms.ScheduleKeyDeletionInput{KeyId: key})
	must(t, "ScheduleKeyDeletion", 0, err)

	wantWorking := func(when string, want bool) {
		t.Helper()
		for _, m := range d.alive() {
			_, signErr := d.kms(m, as(d.revoked)).ListKeys(t.Context(), &kms.ListKeysInput{})
			_, keyErr := d.kms(m).Decrypt(t.Context(), &kms.DecryptInput{CiphertextBlob: sealed.CiphertextBlob})
			if (signErr == nil) != want || (keyErr == nil) != want {
				t.Fatalf("%s, %s answers the deleted access key with %v, and the deleted key with %v", when, m.name, signErr, keyErr)
			}
		}
	}
	onNode := rollbackOnNode.FindStringSubmatch(manual.Read(t, manual.Rollback))[1]
	rollback := strings.Replace(onNode, "FILE", "kmsd.backup", 1) + " --keep-newer"
	if out, ok := d.shell(d.n1, rollback); ok || !strings.Contains(out, "--keep-revocations or --undo-revocations") {
		t.Fatalf("the answer yes has decided about revocations:\n%s", out)
	}
	wantWorking("without a choice", false)

	first := d.mustRun(d.n1, rollback+" --keep-revocations")
	wantWorking("after keeping", false)
	d.mustRun(d.n1, rollback+" --undo-revocations")
	wantWorking("after undoing", true)

	d.mustRun(d.n1, printedUndo.FindStringSubmatch(first)[1])
	wantWorking("after restoring the undo file", false)
	d.wantRepaired(d.n1, "resume") // the ledger includes the newer keys, which the rollbacks had disabled
}
