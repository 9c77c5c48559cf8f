package commandtest

import (
	"testing"
	"testing/synctest"

	awskms "github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// Values can move to a locked key only after its policy is reset, and the client's role may use it.
func TestKeyResetAndMove(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	const anything = `(?s).*`
	synctest.Test(t, func(t *testing.T) {
		n := startKMIPNode(t)
		n.createClient("db")
		n.must("kmip", "object", "create", "one", "--client=db")
		created, err := n.kms().CreateKey(t.Context(), &awskms.CreateKeyInput{BypassPolicyLockoutSafetyCheck: true,
			Policy: new(`{"Version":"2012-10-17","Statement":{"Effect":"Deny","Principal":"*","Action":"kms:*","Resource":"*"}}`)})
		if err != nil {
			t.Fatal(err)
		}
		old, locked := "alias/db", *created.KeyMetadata.Arn

		n.want(cli.ExitRefused, `(?s)Moved: 0\. Left: 2\..*object/db/.*AccessDenied.*`, `(?s).*do not disable or delete.*`, "key", "move-values", old, "--to", locked, "--yes")
		n.want(cli.ExitRefused, anything, `(?s).*kmsd key reset-agreement.*`, "key", "reset-policy", locked, "--yes")
		n.want(cli.ExitOK, anything, anything, "key", "reset-agreement", locked)
		n.want(cli.ExitOK, anything, anything, "key", "reset-policy", locked, "--yes")
		n.want(cli.ExitRefused, `(?s)Moved: 0\. Left: 2\..*db would be locked out.*the policy kmip of the role kmip-db.*`, anything, "key", "move-values", old, "--to", locked, "--yes")
		policy := `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":["kmip:*","kms:Decrypt","kms:GenerateDataKey"],"Resource":"*"}}`
		n.env["AWS_ENDPOINT_URL"] = "https://" + n.api
		root := (&servedNode{testNode: n.testNode}).api()
		if err := root.Call(t.Context(), "iam:PutRolePolicy", appInput{"RoleName": "kmip-db", "PolicyName": "kmip", "PolicyDocument": policy}, nil); err != nil {
			t.Fatal(err)
		}
		n.want(cli.ExitOK, `Moved: 2\. Left: 0\.\n`, anything, "key", "move-values", old, "--to", locked, "--yes")
	})
}
