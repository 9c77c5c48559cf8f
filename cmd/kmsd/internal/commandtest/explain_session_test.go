package commandtest

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	awskms "github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

// The command evaluates a session policy and a specific grant, and shows key stores.
func TestExplainSessionsGrantsAndStores(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		n.init()
		n.serve()
		n.asRoot()
		made, err := n.kms().CreateKey(t.Context(), &awskms.CreateKeyInput{})
		if err != nil {
			t.Fatal(err)
		}
		key, role := *made.KeyMetadata.Arn, "arn:aws:iam::"+n.created.Account+":role/app"
		n.iam("CreateRole", "RoleName", "app", "AssumeRolePolicyDocument",
			`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"AWS":"`+n.created.Account+`"},"Action":"sts:AssumeRole"}}`)
		grant, err := n.kms().CreateGrant(t.Context(), &awskms.CreateGrantInput{
			KeyId: &key, GranteePrincipal: &role, RetiringPrincipal: &role, Operations: []types.GrantOperation{types.GrantOperationDecrypt},
		})
		if err != nil {
			t.Fatal(err)
		}
		file := filepath.Join(t.TempDir(), "session.json")
		policy := "\ufeff" + `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"kms:Encrypt","Resource":"*"}}` + "\r\n"
		if err := os.WriteFile(file, []byte(policy), 0o600); err != nil {
			t.Fatal(err)
		}
		n.want(cli.ExitOK, `(?s)Decision +allowed, by a grant\n.*`, "", "explain", role, "kms:Decrypt", key)
		n.want(cli.ExitOK, `(?s)Decision +denied, .*no session policy allows.*Left out +session tags.*`, "", "explain", role, "kms:Decrypt", key, "--session-policy", file)
		n.want(cli.ExitUsage, "", "kmsd: --session-policy is for one principal, .*\n"+exampleLines, "explain", "--who", "kms:Decrypt", key, "--session-policy", file)
		n.want(cli.ExitUsage, "", "kmsd: --session-policy: .*\n"+exampleLines, "explain", role, "kms:Decrypt", key, "--session-policy", file+".missing")
		n.want(cli.ExitOK, `(?s)Decision +allowed, by a grant\n.*`, "", "explain", role, "kms:RetireGrant", key, "--grant", *grant.GrantId)
		n.want(cli.ExitOK, `(?s).*assumed-role/app/\* +always +grant `+*grant.GrantId+"\n", "", "explain", "--who", "kms:RetireGrant", key, "--grant", *grant.GrantId)

		store := "arn:aws:kmsd::" + n.created.Account + ":key-store/archive"
		if got := n.ask("xks", "create", "archive", "--key", key); got.code != cli.ExitOK {
			t.Fatalf("xks create: %+v", got)
		}
		n.want(cli.ExitOK, `(?s).*\n`+store+` +always +being a key store that has the key\n`, valuesNotListed, "explain", "--who", "kms:Decrypt", key)
		n.want(cli.ExitOK, `(?s)Decision +allowed, as a key store that has the key\n.*`, "", "explain", store, "kms:Decrypt", key)
	})
}

func TestKeyShowListsARoleWhoseSessionThePolicyNames(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		trust := appInput{"Effect": "Allow", "Principal": appInput{"AWS": s.account}, "Action": "sts:AssumeRole"}
		s.do("iam:CreateRole", appInput{"RoleName": "oncall", "AssumeRolePolicyDocument": policyOf(trust)}, nil)
		delegation, onlyAnn := allowStatement("kms:*", "*"), allowStatement("kms:Decrypt", "*", "StringLike", "aws:userid", "*:ann")
		delegation["Principal"] = appInput{"AWS": s.account}
		onlyAnn["Principal"] = appInput{"AWS": "arn:aws:iam::" + s.account + ":role/oncall"}
		s.do("kms:PutKeyPolicy", appInput{"KeyId": s.key, "Policy": policyOf(delegation, onlyAnn)}, nil)
		s.line(0, "", "key show shop", `oncall\S* \(decrypt; under conditions\)`)
		s.line(0, "", "explain --who Decrypt shop", `oncall.*aws:userid`)
	})
}
