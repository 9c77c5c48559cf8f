package integration_test

import (
	"context"
	"encoding/json"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

// readers decrypt on every node until the returned function is called, which returns the slowest
// reader's count. No call may fail after the SDK's own retries, which a busy machine needs.
func (f *deployment) readers(sealed []byte) (stop func() int) {
	f.t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	counts := make([]int, len(f.members))
	for i, client := range f.everyKMS(f.members) {
		wg.Go(func() {
			for ctx.Err() == nil {
				if _, err := client.Decrypt(ctx, &kms.DecryptInput{CiphertextBlob: sealed}); err != nil && ctx.Err() == nil {
					f.t.Errorf("Decrypt at node %d while the cluster is rolled back: %v", i, err)
					return
				}
				counts[i]++
			}
		})
	}
	return sync.OnceValue(func() int {
		cancel()
		wg.Wait()
		least := counts[0]
		for _, n := range counts {
			least = min(least, n)
		}
		return least
	})
}

// TestRestoreOfARunningCluster restores three serving nodes to a backup. Newer resources are listed
// beforehand, disappear from all nodes at once, and can be brought back the same way.
func TestRestoreOfARunningCluster(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	f := startThree(t, false)
	clients := f.everyKMS(f.members)
	first := clients[0]
	kept, _ := create(t, first)
	out, err := first.Encrypt(t.Context(), &kms.EncryptInput{KeyId: &kept, Plaintext: []byte("kept")})
	must(t, "Encrypt", out, err)
	was, arn := create(t, first)
	_, err = first.CreateAlias(t.Context(), &kms.CreateAliasInput{AliasName: aws.String("alias/orders"), TargetKeyId: &was})
	must(t, "CreateAlias", 0, err)
	path, _ := f.backup(f.members[1], "then.backup")

	_, err = first.DeleteAlias(t.Context(), &kms.DeleteAliasInput{AliasName: aws.String("alias/orders")})
	must(t, "DeleteAlias", 0, err)
	_, err = first.ScheduleKeyDeletion(t.Context(), &kms.ScheduleKeyDeletionInput{KeyId: &was})
	must(t, "ScheduleKeyDeletion", 0, err)
	later, laterARN := create(t, first)
	sealed, err := first.Encrypt(t.Context(), &kms.EncryptInput{KeyId: &later, Plaintext: []byte("later")})
	must(t, "Encrypt", sealed, err)

	args := []string{"restore", path, "--recovery-identity", f.identity()}
	r := f.members[0].local("restore", path) // with the node's own seal, and without confirmation
	for _, want := range []string{
		"alias " + strings.TrimSuffix(arn, "key/"+was) + "alias/orders\n", "Reverted to the backup:\n  key " + arn + "\n",
		"can no longer be decrypted:\n  key " + laterARN + "\n", "not confirmed, nothing was done",
	} {
		if !strings.Contains(r.stderr, want) {
			t.Errorf("code %d without %q:\n%s", r.code, want, r.stderr)
		}
	}
	if _, err := first.DescribeKey(t.Context(), &kms.DescribeKeyInput{KeyId: &later}); err != nil {
		t.Errorf("the key is gone without a yes: %v", err)
	}

	stop := f.readers(out.CiphertextBlob)
	f.ok(f.members[2].local(append(args, "--remove-newer", "--undo-revocations", "--yes")...))
	for i, client := range clients { // the first call at each node after the response
		if _, err := client.DescribeKey(t.Context(), &kms.DescribeKeyInput{KeyId: &later}); code(err) != "NotFoundException" {
			t.Errorf("node %d still has the newer key: %v", i, err)
		}
		got, err := client.DescribeKey(t.Context(), &kms.DescribeKeyInput{KeyId: aws.String("alias/orders")})
		must(t, "DescribeKey", got, err)
		if *got.KeyMetadata.KeyId != was || !got.KeyMetadata.Enabled {
			t.Errorf("node %d has the key %s, enabled %t", i, *got.KeyMetadata.KeyId, got.KeyMetadata.Enabled)
		}
	}
	if n := stop(); n == 0 {
		t.Error("a node has decrypted nothing meanwhile")
	}
	create(t, first)
	var s struct{ Suspended *json.RawMessage }
	f.members[0].mustAsk("/v1/status", &s)
	if s.Suspended == nil {
		t.Error("nothing waits after the restore")
	}
	f.checkDigests()
	f.members[1].crash()
	f.members[1].launch()
	f.members[1].awaitReady()
	f.checkDigests()

	saved, err := filepath.Glob(filepath.Join(f.dir, "before-restore-*.backup"))
	if err != nil || len(saved) != 1 {
		t.Fatalf("the previous states are saved in %v", saved)
	}
	f.ok(f.members[0].admin("restore", saved[0], "--recovery-identity", f.identity(), "--remove-newer", "--undo-revocations", "--yes"))
	back, err := clients[2].Decrypt(t.Context(), &kms.DecryptInput{CiphertextBlob: sealed.CiphertextBlob})
	if err != nil || string(back.Plaintext) != "later" {
		t.Errorf("the newer key is not back: %v", err)
	}
}
