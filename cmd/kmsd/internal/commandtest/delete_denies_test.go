package commandtest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

// keyDenying returns a new key whose policy has a Deny with some more members.
func (s *appSite) keyDenying(name, members string) string {
	return s.newKey(name, appInput{"Policy": fmt.Sprintf(`{"Version":"2012-10-17","Statement":[`+
		`{"Effect":"Allow","Principal":{"AWS":%q},"Action":"kms:*","Resource":"*"},`+
		`{"Effect":"Deny","Action":"kms:Decrypt","Resource":"*",%s}]}`, s.account, members)})
}

func TestDeletionNamesTheDeniesThatEnd(t *testing.T) {
	sweep.Long(t)
	withPeople(t, func(t *testing.T, s *appSite) {
		s.all(0, "team create ops --key shop", "app create report --key shop --team ops", "user create bob --no-rights",
			"app create job --key shop --issuer "+firstIssuer+" --subject job --audience kmsd")
		for _, c := range []struct{ command, resource string }{
			{"app delete report", "user/kmsd-app/report"},
			{"app delete job", "role/kmsd-app/job"},
			{"user delete bob", "user/kmsd-user/bob"},
			{"team delete ops", "role/kmsd-team/team-ops"},
		} {
			key := s.keyDenying(strings.Fields(c.command)[2], `"Principal":{"AWS":"arn:aws:iam::`+s.account+":"+c.resource+`"}`)
			warning := `A Deny in the policy names them.*\n +` + key + `\n`
			s.line(2, "no", c.command, `(?s)`+warning+`.*This deletes`)
			s.wantAbsent(s.line(0, "", c.command+" --yes", warning), s.key)
		}
	})
}

func TestDeletionNamesTheDeniesInItsOwnPolicies(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		const denying = `{"Version":"2012-10-17","Statement":{"Effect":"Deny","Action":"kms:Decrypt","Resource":"*"}}`
		policies := "arn:aws:iam::" + s.account + ":policy/"
		s.do("iam:CreatePolicy", appInput{"PolicyName": "limit", "PolicyDocument": denying}, nil)
		s.do("iam:CreatePolicy", appInput{"PolicyName": "lists", "PolicyDocument": s.allowing("kms:ListKeys")}, nil)
		s.all(0, "app create edited --key shop", "app create plain --key shop", "team create edited --key shop",
			"team create limited --own pay/ --policy "+policies+"limit --policy "+policies+"lists")
		s.do("iam:CreatePolicyVersion", appInput{"PolicyArn": policies + "kmsd-app/kmsd-app-edited", "PolicyDocument": denying, "SetAsDefault": true}, nil)
		s.do("iam:UpdateAssumeRolePolicy", appInput{"RoleName": "team-edited",
			"PolicyDocument": `{"Version":"2012-10-17","Statement":{"Effect":"Deny","Action":"sts:AssumeRole","Principal":{"AWS":"` + s.account + `"}}}`}, nil)

		s.line(0, "", "app delete edited --yes", `Deny.*\n  `+policies+`kmsd-app/kmsd-app-edited\nDeleted`)
		s.line(0, "", "team delete edited --yes", `Deny.*\n  the trust policy of .*/team-edited\nDeleted`)
		s.line(0, "", "team delete limited --yes", `Deny.*\n  `+policies+`limit\nThe team`)
		s.wantAbsent(s.app(0, "delete plain --yes"), "Deny")
	})
}
