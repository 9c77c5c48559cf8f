package commandtest

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

// callAPI makes a call that must succeed.
func (n *servedNode) callAPI(action string, in kmsclient.Input, out any) {
	n.t.Helper()
	if err := n.api().Call(n.t.Context(), action, in, out); err != nil {
		n.t.Fatal(action, err)
	}
}

// aliasNewKey creates a key, and points alias/shop at it with CreateAlias or UpdateAlias.
func (n *servedNode) aliasNewKey(action string) {
	n.t.Helper()
	var made struct{ KeyMetadata struct{ Arn string } }
	n.callAPI("kms:CreateKey", kmsclient.Input{}, &made)
	n.callAPI(action, kmsclient.Input{"AliasName": "alias/shop", "TargetKeyId": made.KeyMetadata.Arn}, nil)
}

func TestExplainNearest(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newServedNode(t)
		n.aliasNewKey("kms:CreateAlias")
		n.callAPI("secretsmanager:CreateSecret", kmsclient.Input{"Name": "shop/env"}, nil)
		n.iam("CreateUser", "UserName", "shop")
		n.iam("CreateUser", "UserName", "other")
		n.iam("CreateRole", "RoleName", "deploy", "AssumeRolePolicyDocument", `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"sts:AssumeRole",
			"Principal":{"AWS":"arn:aws:iam::`+n.created.Account+`:user/shop"},"Condition":{"StringEquals":{"sts:ExternalId":"hidden"}}}}`)
		n.iam("PutUserPolicy", "UserName", "shop", "PolicyName", "app", "PolicyDocument", `{"Version":"2012-10-17","Statement":[
			{"Sid":"hidden","Effect":"Allow","Action":["kms:GenerateDataKey","kms:Encrypt"],"Resource":"arn:aws:kms:*:*:key/hidden"},
			{"Effect":"Allow","Action":"kms:GenerateDataKey","Resource":"arn:aws:kms:*:*:alias/shop"},
			{"Effect":"Allow","Action":"secretsmanager:GetSecretValue","Resource":"arn:aws:secretsmanager:*:*:secret:shop/env"},
			{"Effect":"Allow","Action":"kms:DescribeKey","Resource":"arn:aws:kms:*:*:key/*"},
			{"Effect":"Deny","Action":"kms:Sign","Resource":"*"}]}`)
		for question, want := range map[string]string{
			"shop GenerateDataKey shop":    `statement 2 of policy app .*its Resource does not match\nHint +an alias ARN.*`,
			"shop GetSecretValue shop/env": `statement 3 .*its Resource does not match\nHint +a secret's ARN.*`,
			"shop encrypt shop":            `statement 1 .*its Resource does not match`,
			"shop Decrypt shop":            `statement 4 .*its Action does not match`,
			"shop AssumeRole role/deploy":  `statement 1 .*its Condition on sts:externalid does not hold`,
			"shop DescribeKey shop":        "", "shop Sign shop": "", "shop ListKeys": "", "other Decrypt shop": "",
		} {
			args := strings.Fields("explain " + question)
			got := n.run(args...)
			nearest := regexp.MustCompile(`Nearest.*(\nHint.*)?`).FindString(got.out)
			if got.code != cli.ExitOK || !regexp.MustCompile(`^(Nearest +)?`+want+`$`).MatchString(nearest) {
				t.Errorf("%s: got %+v, want %s", question, got, want)
			}
			if got := n.run(append(args, "--json")...); strings.Contains(got.out, "hidden") {
				t.Errorf("%s shows a statement that does not apply: %s", question, got.out)
			}
		}
		n.want(cli.ExitOK, `(?s).*Statement +4\n.*`, "", "explain", "shop", "DescribeKey", "shop")
		n.want(cli.ExitOK, `(?s).*"index": 3,.*`, "", "explain", "shop", "DescribeKey", "shop", "--json")
		n.want(cli.ExitOK, `(?s).*user/shop +always +statement 4 .*`, "", "explain", "--who", "DescribeKey", "shop")
		n.want(cli.ExitRefused, "", `.*is not an action.*\n`, "explain", "shop", "kms:*", "shop")
	})
}

func TestPolicyCheckWarnsAboutResources(t *testing.T) {
	t.Parallel()
	const alias, key, secret = "arn:aws:kms:*:*:alias/shop", " arn:aws:kms:*:*:key/*", "arn:aws:secretsmanager:*:*:secret:shop/"
	for _, tt := range []struct{ action, resources, want string }{
		{"kms:GenerateDataKey", alias, "an alias"}, {"kms:*", alias, "an alias"}, {"kms:Decrypt", alias + key, "an alias"},
		{"kms:*", alias + key, ""}, {"kms:CreateAlias", alias, ""}, {"kms:*Alias", alias, ""},
		{"*", secret + "env", "a secret"}, {"*", secret + "*/env", "a secret"}, {"*", secret + "env-?????", "a secret"},
		{"*", secret + "env-??????", ""}, {"*", secret + "env-a1B2c3", ""}, {"*", secret + "*", ""},
	} {
		policy := fmt.Sprintf(`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":%q,"Resource":%s["%s"]}}`,
			tt.action, "\n", strings.ReplaceAll(tt.resources, " ", `","`))
		got := newMachine(t).runWithInput(policy, "policy", "check", "-", "--json")
		var out struct{ Warnings []string }
		err := json.Unmarshal([]byte(got.out), &out)
		if err != nil || got.code != cli.ExitOK || len(out.Warnings) != min(1, len(tt.want)) ||
			tt.want != "" && !strings.Contains(out.Warnings[0], "line 2, column 2: "+tt.want) {
			t.Errorf("%v: got %+v", tt, got)
		}
	}
	if got := newMachine(t).runWithInput("{", "policy", "check", "-", "--json"); got.code != cli.ExitFailed || !strings.Contains(got.out, `"valid": false`) {
		t.Errorf("an invalid policy: got %+v", got)
	}
}
