package server_test

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	awskms "github.com/aws/aws-sdk-go-v2/service/kms"
)

// TestRatesOnEveryNode checks that a rate limit set through one node applies on every node. Writes
// are counted once for the cluster, and reads per node.
func TestRatesOnEveryNode(t *testing.T) {
	t.Parallel()
	run(t, func(t *testing.T, c *testCluster) {
		follower := (c.Leader() + 1) % len(c.Nodes)
		c.admin(follower, "SetConfig", `{"throttle":"custom","rates":{"ListKeys":0.01,"CreateAlias":0.01}}`, &obj{})
		var reads, writes int
		count := func(passed *int, err error) {
			switch code := errorCode(err); {
			case err == nil, code == "NotFoundException":
				*passed++
			case code != "ThrottlingException":
				t.Fatal(err)
			}
		}
		alias := &awskms.CreateAliasInput{AliasName: aws.String("alias/x"), TargetKeyId: aws.String("1234abcd-12ab-34cd-56ef-1234567890ab")}
		for i := range c.Nodes {
			for range 3 {
				_, err := c.client(i).ListKeys(t.Context(), &awskms.ListKeysInput{})
				count(&reads, err)
				_, err = c.client(i).CreateAlias(t.Context(), alias)
				count(&writes, err)
			}
		}
		if reads != len(c.Nodes) || writes != 1 {
			t.Errorf("%d reads and %d writes passed, want %d and 1", reads, writes, len(c.Nodes))
		}
	})
}
