package server_test

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	awskms "github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/wire/admin"
)

// An account that is created through one node works on all nodes immediately. Closing it through
// one node locks out its callers, and other accounts' use of its keys, on all nodes.
func TestAccountsOnEveryNode(t *testing.T) {
	t.Parallel()
	run(t, func(t *testing.T, c *testCluster) {
		var made struct{ AccessKeyID, SecretAccessKey string }
		c.admin(0, "CreateAccount", `{"accountId":"444455556666"}`, &made)
		theirs := aws.Credentials{AccessKeyID: made.AccessKeyID, SecretAccessKey: made.SecretAccessKey}
		for i := range c.Nodes {
			if _, err := c.clientAs(i, theirs).ListKeys(t.Context(), &awskms.ListKeysInput{}); err != nil {
				t.Errorf("the new account on node %d: %v", i, err)
			}
		}
		policy := `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"AWS":["444455556666","111122223333"]},"Action":"kms:*","Resource":"*"}}`
		key, err := c.clientAs(1, theirs).CreateKey(t.Context(), &awskms.CreateKeyInput{Policy: &policy})
		if err != nil {
			t.Fatal(err)
		}
		use := func(i int) error {
			_, err := c.client(i).Encrypt(t.Context(), &awskms.EncryptInput{KeyId: key.KeyMetadata.Arn, Plaintext: []byte("x")})
			return err
		}
		for i := range c.Nodes {
			if err := use(i); err != nil {
				t.Errorf("the key of the new account on node %d: %v", i, err)
			}
		}
		c.admin(2, "CloseAccount", `{"accountId":"444455556666"}`, &admin.CloseAccountResponse{})
		for i := range c.Nodes {
			_, err := c.clientAs(i, theirs).ListKeys(t.Context(), &awskms.ListKeysInput{})
			for code, err := range map[string]error{"UnrecognizedClientException": err, "AccessDeniedException": use(i)} {
				if errorCode(err) != code {
					t.Errorf("the closed account on node %d: got %v, want %s", i, err, code)
				}
			}
		}
	})
}
