package commandtest

import (
	"regexp"
	"testing"
	"testing/synctest"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

// A caller without the operators' permissions is answered within its own account.
func TestExplainWithinAccount(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init()
		n.serve()
		n.asRoot()
		n.iam("CreateUser", "UserName", "auditor")
		n.iam("PutUserPolicy", "UserName", "auditor", "PolicyName", "explain", "PolicyDocument",
			`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"kmsd:ExplainAccess","Resource":"*"}}`)
		key := n.iam("CreateAccessKey", "UserName", "auditor")
		n.env["AWS_ACCESS_KEY_ID"] = regexp.MustCompile(`<AccessKeyId>(.*?)<`).FindStringSubmatch(key)[1]
		n.env["AWS_SECRET_ACCESS_KEY"] = regexp.MustCompile(`<SecretAccessKey>(.*?)<`).FindStringSubmatch(key)[1]
		n.want(cli.ExitOK, `(?s)Decision +denied, implicitly, .*`, "", "explain", "auditor", "kms:ListKeys")
		n.want(cli.ExitOK, `PRINCIPAL +MAY +BY\n[^\n]*:root +always +[^\n]*\n`, "", "explain", "--who", "kms:ListKeys")
		n.want(cli.ExitRefused, "", "(?s)kmsd: AccessDeniedException: kmsd:ExplainAccess covers only .*", "explain", "999988887777", "kms:ListKeys")
	})
}
