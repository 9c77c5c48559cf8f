//go:build drill

package integration_test

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/kms"
)

func TestDrillDeletedKeyInUse(t *testing.T) {
	t.Parallel()
	f := startDrill(t)
	leader := f.leader()
	ledger := leader.write(1)
	e := ledger[0]
	client := f.kms(f.followers(leader)[0], e.inRegion)
	out, err := client.ScheduleKeyDeletion(t.Context(), &kms.ScheduleKeyDeletionInput{KeyId: &e.key})
	must(t, "ScheduleKeyDeletion", out, err)
	if _, err := client.Decrypt(t.Context(), &kms.DecryptInput{CiphertextBlob: e.ciphertext}); err == nil {
		t.Fatal("a key that is pending deletion decrypts")
	}
	leader.wantReported("a used key is pending deletion: " + e.key)
	leader.wantReported("calls were refused")

	for _, command := range []string{"undelete", "enable"} {
		r := leader.admin("key", command, e.key, "--region", e.region, "--endpoint", "https://"+leader.api, "--ca-bundle", f.root.APICAFile)
		if r.code != 0 {
			t.Fatalf("kmsd key %s exited with code %d:\n%s%s", command, r.code, r.stdout, r.stderr)
		}
	}
	for _, m := range f.alive() {
		poll(t, pollInterval, "the warning to end", func() bool { return m.isReady() && !warns(e.key)(m) })
	}
	f.wantRecovered(ledger)
}
