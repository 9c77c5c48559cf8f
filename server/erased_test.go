package server_test

import (
	"net/http"
	"testing"
	"time"

	awskms "github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam/sigv4"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/test/kit/testsign"
)

// apply proposes a command with ms as the leader's time.
func (c *testCluster) apply(ms int64, args fsm.Args) *awstypes.Error {
	c.t.Helper()
	cmd, err := fsm.NewCommand(fsm.ReqKey{}, fsm.Meta{Time: ms}, args)
	check(c.t, err)
	result, _, err := c.Nodes[c.Leader()].Propose(c.t.Context(), cmd)
	if err != nil || result.Conflict {
		c.t.Fatalf("%T: %+v, %v", args, result, err)
	}
	return result.Err
}

// hasSigningKey reports whether a node verifies a request by the root user without decrypting the
// secret.
func (c *testCluster) hasSigningKey(i int, modIndex uint64) bool {
	c.t.Helper()
	r, err := http.NewRequest(http.MethodPost, "http://localhost/", http.NoBody)
	check(c.t, err)
	now := time.Now()
	if err := testsign.Sign(r, "", root, "kms", testkit.Region, now); err != nil {
		c.t.Fatal(err)
	}
	in := &sigv4.Request{Method: r.Method, Path: "/", Host: r.Host, Header: r.Header}
	sig, err := sigv4.Parse(in, sigv4.JSON)
	check(c.t, err)
	opened := false
	secret := sigv4.Secret{AccessKeyID: testkit.AccessKey, ModIndex: modIndex, Open: func() ([]byte, error) {
		opened = true
		return []byte("not the secret"), nil // so that this probe caches nothing
	}}
	if err := c.Nodes[i].Server.Verifier().Verify(sig, in, secret, now); err != nil && !opened {
		c.t.Errorf("verifying by the cached key: %v", err)
	}
	return !opened
}

// use makes a node cache every decrypted form of the keys' material: symmetric material, a
// private key and its public key, a MAC key, and both halves of the KEM key.
func (c *testCluster) use(i int, symmetric, signing, mac, kem string) {
	c.t.Helper()
	c.encrypt(i, symmetric)
	client, ctx, message := c.client(i), c.t.Context(), []byte("x")
	signed, err := client.Sign(ctx, &awskms.SignInput{KeyId: &signing, Message: message, SigningAlgorithm: types.SigningAlgorithmSpecEcdsaSha256})
	check(c.t, err)
	_, err = client.Verify(ctx, &awskms.VerifyInput{KeyId: &signing, Message: message, Signature: signed.Signature, SigningAlgorithm: types.SigningAlgorithmSpecEcdsaSha256})
	check(c.t, err)
	_, err = client.GenerateMac(ctx, &awskms.GenerateMacInput{KeyId: &mac, Message: message, MacAlgorithm: types.MacAlgorithmSpecHmacSha256})
	check(c.t, err)
	shared, err := client.Encapsulate(ctx, &awskms.EncapsulateInput{KeyId: &kem, EncapsulationAlgorithm: types.EncapsulationAlgorithmSpecMlKem})
	check(c.t, err)
	_, err = client.Decapsulate(ctx, &awskms.DecapsulateInput{
		KeyId: &kem, SharedSecretCiphertextBlob: shared.SharedSecretCiphertextBlob, EncapsulationAlgorithm: types.EncapsulationAlgorithmSpecMlKem,
	})
	check(c.t, err)
}

// destroy deletes keys as at the end of their waiting periods.
func (c *testCluster) destroy(keys ...string) {
	c.t.Helper()
	const day = 24 * int64(time.Hour/time.Millisecond)
	date := 1 + 7*day
	for _, key := range keys {
		if refusal := c.apply(1, &fsm.ScheduleKeyDeletion{Account: testkit.Account, Region: testkit.Region, KeyID: key, Window: 7, DeletionDate: date}); refusal != nil {
			c.t.Fatal(refusal)
		}
	}
	for _, key := range keys {
		// The leader may already have deleted the key automatically.
		refusal := c.apply(date+day, &fsm.DeleteKey{Account: testkit.Account, Region: testkit.Region, KeyID: key, DeletionDate: date})
		if refusal != nil && refusal.Code != awstypes.CodeNotFound {
			c.t.Fatal(refusal)
		}
	}
}

// TestDestroyedSecretsLeaveMemory checks that every node drops the cached material and signing
// keys of destroyed keys, and keeps those of other keys.
func TestDestroyedSecretsLeaveMemory(t *testing.T) {
	t.Parallel()
	run(t, func(t *testing.T, c *testCluster) {
		deleted, kept := c.NewKey(0), c.NewKey(0)
		signing := c.newKeyOf(types.KeySpecEccNistP256, types.KeyUsageTypeSignVerify)
		mac := c.newKeyOf(types.KeySpecHmac256, types.KeyUsageTypeGenerateVerifyMac)
		kem := c.newKeyOf(types.KeySpecMlKem768, types.KeyUsageTypeEncapsulateDecapsulate)
		for i := range c.Nodes {
			c.use(i, deleted, signing, mac, kem)
			c.encrypt(i, kept)
			if n := c.Nodes[i].Server.Materials().Len(); n != 7 {
				t.Errorf("node %d has %d opened materials, want 7", i, n)
			}
		}
		c.destroy(deleted, signing, mac, kem)
		for i := range c.Nodes {
			c.Until("the material leaves memory", func() bool { return c.Nodes[i].Server.Materials().Len() == 1 })
		}

		leader := c.Nodes[c.Leader()].Node
		view, err := leader.View(t.Context())
		check(t, err)
		rootKey, ok := view.AccessKey(testkit.AccessKey)
		if !ok {
			t.Fatal("there is no root credential")
		}
		for i := range c.Nodes {
			if !c.hasSigningKey(i, rootKey.ModIndex) {
				t.Errorf("node %d has no signing key of the root user's: this test shows nothing", i)
			}
		}
		const id = "AKIAI44QH8DHBEXAMPLE"
		sealed, err := leader.Keyring().Seal(service.SecretPurpose, id, []byte("another secret"))
		check(t, err)
		if refusal := c.apply(1, &fsm.ResetRootCredential{Account: testkit.Account, AccessKey: fsm.AccessKey{
			ID: id, Account: testkit.Account, Type: awstypes.PrincipalRoot, UniqueID: testkit.Account, Status: fsm.StatusActive, SecretTerm: 1, Secret: sealed,
		}}); refusal != nil {
			t.Fatal(refusal)
		}
		for i := range c.Nodes {
			c.Until("the signing key leaves memory", func() bool { return !c.hasSigningKey(i, rootKey.ModIndex) })
			if n := c.Nodes[i].Server.Materials().Len(); n != 1 {
				t.Errorf("%d opened materials, want that of the other key", n)
			}
			c.Nodes[i].Server.EvictAllSecrets()
			if n := c.Nodes[i].Server.Materials().Len(); n != 0 {
				t.Errorf("%d opened materials after all were evicted", n)
			}
		}
		// The status reports that the secrets are still on the disks.
		c.Until("the status reports the secrets", func() bool {
			s, err := c.Nodes[0].Server.AdminBackend().Status(t.Context())
			return err == nil && s.DestroyedSecrets != nil && s.DestroyedSecrets.Index > 0 && time.Since(s.DestroyedSecrets.Since) < testkit.Timeout
		})
	})
}
