package integration_test

import (
	"context"
	"encoding/base64"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// largeBackup writes a backup of 5,000 keys and of the largest records that can be stored, and
// returns a ciphertext of the key that has the largest policy, description and tags. It fills the
// state in this process, which is much faster than through a node's API.
func (f *deployment) largeBackup(path string) (ciphertext []byte) {
	t := f.t
	s := testkit.Start(t)
	for range 4999 {
		s.NewKey(t)
	}
	policy := `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":"` + testkit.Account + `"},"Action":"kms:*","Resource":"*","Sid":"`
	policy += strings.Repeat("x", 32700-len(policy)) + `"}]}`
	key := s.Must(t, "CreateKey", testkit.JSON{"Policy": policy, "Description": strings.Repeat("語", 8192)})["KeyMetadata"].(testkit.JSON)["KeyId"].(string)
	for i := range 50 {
		tag := testkit.JSON{"TagKey": fmt.Sprintf("%s%02d", strings.Repeat("語", 126), i), "TagValue": strings.Repeat("語", 256)}
		s.Must(t, "TagResource", testkit.JSON{"KeyId": key, "Tags": []testkit.JSON{tag}})
	}
	s.NewAlias(t, "alias/largest", key)
	s.NewUser(t, testkit.Account, "padded", `{"Version":"2012-10-17",`+strings.Repeat(" ", 130_000)+`"Statement":{"Effect":"Allow","Action":"kms:ListKeys","Resource":"*"}}`)
	s.AddLargestRecord(t)

	//lint:ignore SA1019 Recovery identities are X25519 keys.
	identity, err := age.GenerateX25519Identity()
	must(t, "making an identity", 0, err)
	s.WriteBackup(t, path, identity.Recipient().String())
	f.root.RecoveryIdentity, f.root.ClusterID = identity.String(), testkit.ClusterID
	f.root.AccessKeyID, f.root.SecretAccessKey = testkit.AccessKey, "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"
	ciphertext, err = base64.StdEncoding.DecodeString(s.NewBlob(t, key))
	must(t, "decoding the ciphertext", 0, err)
	return ciphertext
}

// rolledBack is what kmsd restore --json prints.
type rolledBack struct {
	UndoFile string
	Changes  []struct{ Change, Type, Name string }
}

// TestRestoreOfManyKeys restores 5,000 keys and the largest records with the real commands: while
// a client creates keys, then without keeping them, and then the undo file.
func TestRestoreOfManyKeys(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	source, f := newDeployment(t), newDeployment(t)
	path := filepath.Join(f.dir, "large.backup")
	ciphertext := source.largeBackup(path)
	f.restored(source, path)
	m := f.members[0]
	client := f.kms(m, func(o *kms.Options) { o.Region = testkit.Region })
	restore := func(file string, flags ...string) (out rolledBack) {
		f.json(m.admin(append([]string{"restore", file, "--recovery-identity", f.identity(), "--yes", "--json"}, flags...)...), &out)
		_, err := client.Decrypt(t.Context(), &kms.DecryptInput{CiphertextBlob: ciphertext})
		must(t, "Decrypt after the restore", 0, err)
		return out
	}
	stateOf := func(id string) string {
		out, err := client.DescribeKey(t.Context(), &kms.DescribeKeyInput{KeyId: &id})
		if err != nil {
			return code(err)
		}
		return string(out.KeyMetadata.KeyState)
	}

	first, _ := create(t, client)
	created := []string{first}
	ctx, stop := context.WithCancel(t.Context())
	var creating sync.WaitGroup
	creating.Go(func() {
		for tick := time.Tick(50 * time.Millisecond); ctx.Err() == nil; <-tick {
			out, err := client.CreateKey(t.Context(), &kms.CreateKeyInput{})
			if err != nil {
				t.Errorf("CreateKey during the restore: %v", err)
				return
			}
			created = append(created, *out.KeyMetadata.KeyId)
		}
	})
	func() {
		defer creating.Wait()
		defer stop()
		restore(path, "--keep-newer")
	}()
	if got := stateOf(first); got != "Disabled" {
		t.Errorf("a key from before the restore is %s", got)
	}

	plain := restore(path, "--remove-newer")
	removed := map[string]bool{}
	for _, c := range plain.Changes {
		removed[c.Name[strings.LastIndex(c.Name, "/")+1:]] = c.Change == "removed" && c.Type == "key"
	}
	for _, id := range created { // so the first restore has lost none
		if !removed[id] {
			t.Errorf("the key %s is not listed as removed", id)
		}
	}
	if got := stateOf(first); got != "NotFoundException" {
		t.Errorf("a newer key is %s after a restore that does not keep it", got)
	}

	restore(plain.UndoFile, "--undo-revocations")
	if got := stateOf(first); got != "Disabled" {
		t.Errorf("a newer key is %s after the undo", got)
	}
	tags, err := client.ListResourceTags(t.Context(), &kms.ListResourceTagsInput{KeyId: describe(t, client, "alias/largest")})
	if err != nil || len(tags.Tags) != 50 {
		t.Errorf("the largest key has lost its tags: %v", err)
	}
}

func describe(t *testing.T, client *kms.Client, name string) *string {
	t.Helper()
	out, err := client.DescribeKey(t.Context(), &kms.DescribeKeyInput{KeyId: aws.String(name)})
	must(t, "DescribeKey", out, err)
	return out.KeyMetadata.KeyId
}
