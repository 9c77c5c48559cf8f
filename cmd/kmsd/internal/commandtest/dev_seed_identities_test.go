package commandtest

import (
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/test/kit/memnet"
)

// trustingRoles and keyOfRole extend the manual's file: its user reaches the key through two roles.
const (
	trustingRoles = `roles:
  - name: first
    tags: {team: payments}
    trust: {Statement: [{Effect: Allow, Action: "sts:AssumeRole", Principal: {AWS: "arn:aws:iam::123456789012:user/payments"}}]}
  - name: second
    managed-policies: [ReadOnlyAccess]
    trust: {Statement: [{Effect: Allow, Action: "sts:AssumeRole", Principal: {AWS: "arn:aws:iam::123456789012:role/first"}}]}
`
	keyOfRole = `keys:
  - alias: guarded
    policy:
      Statement: [{Effect: Allow, Action: "kms:*", Resource: "*", Principal: {AWS: [123456789012, "arn:aws:iam::123456789012:role/second"]}}]
`
)

func TestSeededIdentities(t *testing.T) {
	t.Parallel()
	text := strings.NewReplacer("roles:\n", trustingRoles, "keys:\n", keyOfRole).Replace(pageSeed(t))
	synctest.Test(t, func(t *testing.T) {
		m := newSimulatedMachine(t)
		flags := []string{"--nodes", "1", "--data", filepath.Join(memnet.TempDir(t), "data")}
		// The first start leaves the user without a policy or a key. The last must not replace the policy.
		d, _ := m.runSeeded("users: [{name: payments}]", flags...)
		d.stop()
		for _, text := range []string{text, strings.Replace(text, "kms:Encrypt", "kms:ListKeys", 1)} {
			d, _ = m.runSeeded(text, flags...)
			useSeededIdentities(t, kmsclient.Static{
				Endpoint: d.endpoint, Region: "us-east-1", UserAgent: "test", Transport: m.transport(),
				Credentials: aws.Credentials{AccessKeyID: "paymentsaccesskey", SecretAccessKey: "paymentssecretkey"},
			})
			d.stop()
		}
		for _, id := range []string{"paymentsaccesskey", "kmsdtestaccesskey"} {
			taken := seedFile(t, "users: [{name: other, access-key-id: "+id+", secret-access-key: anothersecretkey}]")
			m.wantRefusal("line 1: this access key belongs to another", append([]string{"dev", "--seed", taken}, flags...)...)
		}
	})
}

func useSeededIdentities(t *testing.T, c kmsclient.Static) {
	allowed := func(action string, in kmsclient.Input, out any) {
		if err := c.Call(t.Context(), action, in, out); err != nil {
			t.Fatalf("%s: %v", action, err)
		}
	}
	allowed("kms:Encrypt", kmsclient.Input{"KeyId": "alias/orders", "Plaintext": []byte("x")}, nil)
	if err := c.Call(t.Context(), "kms:ListKeys", nil, nil); kmsclient.Code(err) != "AccessDeniedException" {
		t.Errorf("a call that the user's policy lacks: %v", err)
	}
	for _, role := range []string{"first", "second"} {
		var out struct {
			Credentials struct{ AccessKeyId, SecretAccessKey, SessionToken string }
		}
		allowed("sts:AssumeRole", kmsclient.Input{"RoleArn": "arn:aws:iam::123456789012:role/" + role, "RoleSessionName": "test"}, &out)
		session := out.Credentials
		c.Credentials = aws.Credentials{AccessKeyID: session.AccessKeyId, SecretAccessKey: session.SecretAccessKey, SessionToken: session.SessionToken}
	}
	allowed("kms:ListKeys", nil, nil)
	allowed("kms:Encrypt", kmsclient.Input{"KeyId": "alias/guarded", "Plaintext": []byte("x")}, nil)
}
