package commandtest

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/testtext"
	"github.com/kmsd/kmsd/wire/admin"
)

func TestPolicyReviewListsKeysThatAreNeverSet(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.line(0, "", "policy review", "No findings")
		const condition = `"Condition":{"StringNotEquals":{"aws:SourceVpce":"vpce-1"},"Null":{"AWS:SOURCEVPCE":"true"}}`
		deny := func(action, elements string) string {
			return `{"Sid":"Outside","Effect":"Deny","Action":"` + action + `",` + elements + condition + `}`
		}
		policy := func(statements string) string { return `{"Version":"2012-10-17","Statement":` + statements + `}` }
		principal := `"Principal":{"AWS":"` + s.account + `"},`
		const resource = `"Resource":"*",`

		ofKey := policy(`[{"Effect":"Allow",` + principal + resource + `"Action":"kms:*"},` + deny("kms:Encrypt", principal+resource) + `]`)
		s.line(0, "", "key policy shop --yes --set "+testtext.WriteFile(t, ofKey), "kmsd never sets aws:SourceVpce")
		s.line(1, "x", "encrypt --raw --key shop", "explicit deny")
		s.do("iam:CreateRole", appInput{"RoleName": "r", "AssumeRolePolicyDocument": policy(deny("sts:AssumeRole", principal))}, nil)
		s.do("iam:PutRolePolicy", appInput{"RoleName": "r", "PolicyName": "p", "PolicyDocument": policy(deny("kms:Sign", resource))}, nil)
		s.do("secretsmanager:CreateSecret", appInput{"Name": "s"}, nil)
		s.do("secretsmanager:PutResourcePolicy", appInput{
			"SecretId": "s", "ResourcePolicy": policy(deny("secretsmanager:GetSecretValue", principal+resource)),
		}, nil)
		s.do("ssm:PutParameter", appInput{"Name": "p", "Value": "v", "Type": "String", "Tier": "Advanced"}, nil)
		s.do("ssm:PutResourcePolicy", appInput{
			"ResourceArn": "arn:aws:ssm:" + s.root.Region() + ":" + s.account + ":parameter/p",
			"Policy":      policy(deny("ssm:GetParameter", principal+resource)),
		}, nil)

		var out admin.ListAccessFindingsResponse
		if err := json.Unmarshal([]byte(s.line(0, "", "policy review --json").out), &out); err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, f := range out.Findings {
			if f.Code != "never-set-key" || f.Sid != "Outside" || !strings.HasPrefix(f.Detail, "kmsd never sets aws:SourceVpce.") {
				t.Errorf("got %+v", f)
			}
			got = append(got, fmt.Sprint(strings.Split(f.Resource, ":")[2], " ", f.StatementIndex()))
		}
		if want := []string{"iam 0", "iam 0", "kms 1", "secretsmanager 0", "ssm 0"}; !slices.Equal(got, want) {
			t.Errorf("got the statements %q, want %q", got, want)
		}
	})
}
