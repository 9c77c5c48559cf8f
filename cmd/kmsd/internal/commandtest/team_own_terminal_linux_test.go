package commandtest

import (
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// putTeamStatement gives both kinds of member of the team "shop" one more statement.
func (s *appSite) putTeamStatement(effect, action, resource string) {
	policy := `{"Version":"2012-10-17","Statement":{"Effect":"` + effect + `","Action":"` + action + `","Resource":"` + resource + `"}}`
	s.do("iam:PutRolePolicy", appInput{"RoleName": "team-shop", "PolicyName": "more", "PolicyDocument": policy}, nil)
	s.do("iam:PutGroupPolicy", appInput{"GroupName": "team-shop", "PolicyName": "more", "PolicyDocument": policy}, nil)
}

func TestMembersSeeWhichTeamRunsASharesApplication(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		members := s.ownersOf("web/")
		s.createdKey("web/orders")
		s.kmsd(0, "team create pay --own pay/")
		s.kmsd(0, "app create checkout --no-rights")
		var role struct {
			ID string `xml:"Role>RoleId"`
		}
		s.do("iam:GetRole", appInput{"RoleName": "team-pay"}, &role)
		s.do("iam:TagUser", appInput{"UserName": "checkout", "Tags.member.1.Key": "kmsd:run-by", "Tags.member.1.Value": "pay/" + role.ID}, nil)
		for _, member := range members {
			s.as(member, func() {
				s.onTerminal("key share web/orders --app checkout", "Note: The app checkout is run by team pay")
				s.onTerminal("key show web/orders", `\nShares +app checkout \(every use\)\nReaches teams +app checkout is run by team pay\n`)
				s.kmsd(0, "key show web/orders", "app checkout (every use)\n", "run by team pay")
				s.kmsd(0, "key show web/orders --json", `"runBy": "pay"`)
			})
		}
	})
}

func TestMembersUnshareNamesTheValuesThatStayReadable(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		members := s.ownersOf("pay/")
		key := s.createdKey("pay/orders")
		s.newSecret("pay/db", key)
		s.newSecret("pay/other", key)
		app := s.kmsd(0, "app create checkout --read-secrets pay/db")
		for effect, want := range map[string]string{
			"Allow": "The app checkout is still allowed to read these secrets under the key: pay/db.",
			"Deny":  "The app checkout can still use the key to read these secrets, if the rights to them allow it: pay/db.",
		} {
			s.putTeamStatement(effect, "kmsd:ExplainAccess", "arn:aws:secretsmanager:*:*:*") // earlier owners' policies lack it
			for _, member := range members {
				time.Sleep(time.Second) // the request quotas
				s.as(member, func() { s.kmsd(0, "key unshare pay/orders --app checkout", want, "kmsd app revoke checkout") })
			}
		}
		s.as(app, func() { s.kmsd(0, "secret get pay/db") })
	})
}

func TestMembersLearnWhyTagsAndPoliciesAreRefused(t *testing.T) {
	sweep.Long(t)
	const (
		denied       = "AccessDeniedException"
		onlyTag      = "only with the tag kmsd:prefix"
		noTags       = "cannot set tags or resource policies"
		askForPrefix = "--own PREFIX/"
		usePrefix    = "one of their team's prefixes"
	)
	withAppSite(t, func(t *testing.T, s *appSite) {
		members := s.ownersOf("pay/")
		s.newSecret("pay/db", s.key)
		s.putParameter("/pay/host", s.key)
		own := ownerTag("pay/")
		env := appInput{"TagKey": "Env", "TagValue": "prod"}
		tags := []appInput{{"Key": "Env", "Value": "prod"}}
		policy := keyPolicyFor("*")
		check := func(action string, in appInput, code, want string) {
			t.Helper()
			time.Sleep(time.Second) // the request quotas
			err := s.api().Call(t.Context(), action, in, nil)
			if kmsclient.Code(err) != code || !strings.Contains(err.Error(), want) {
				t.Fatalf("%s %v: got %v, want %s and %q", action, in, err, code, want)
			}
			for _, reason := range []string{onlyTag, noTags, askForPrefix, usePrefix} {
				if reason != want && strings.Contains(err.Error(), reason) {
					t.Errorf("%s %v: wrong reason: %v", action, in, err)
				}
			}
		}
		for _, member := range members {
			s.as(member, func() {
				check("kms:CreateKey", appInput{}, denied, onlyTag)
				check("kms:CreateKey", appInput{"Tags": append(own, env)}, denied, onlyTag)
				check("kms:CreateKey", appInput{"Tags": own, "Policy": policy}, "MalformedPolicyDocumentException", onlyTag)
				check("kms:CreateKey", appInput{"Tags": own, "Policy": policy, "BypassPolicyLockoutSafetyCheck": true}, denied, onlyTag)
				check("kms:CreateKey", appInput{"Tags": own, "MultiRegion": true}, denied, "multi-Region")
				check("kms:CreateKey", appInput{"Tags": own, "Origin": "EXTERNAL"}, denied, "imported")
				check("kms:CreateKey", appInput{"Tags": append(ownerTag("web/"), env)}, denied, askForPrefix)

				check("secretsmanager:CreateSecret", appInput{"Name": "pay/new", "Tags": tags}, denied, noTags)
				check("secretsmanager:CreateSecret", appInput{"Name": "web/new", "Tags": tags}, denied, usePrefix)
				check("secretsmanager:TagResource", appInput{"SecretId": "pay/db", "Tags": tags}, denied, noTags)
				check("secretsmanager:TagResource", appInput{"SecretId": "web/db", "Tags": tags}, denied, "To see why")
				check("secretsmanager:PutResourcePolicy", appInput{"SecretId": "pay/db", "ResourcePolicy": policy}, denied, noTags)
				check("ssm:PutParameter", appInput{"Name": "/pay/new", "Value": "v", "Type": "String", "Tags": tags}, denied, noTags)
				check("ssm:PutParameter", appInput{"Name": "/web/new", "Value": "v", "Type": "String", "Tags": tags}, denied, usePrefix)
				check("ssm:AddTagsToResource", appInput{"ResourceType": "Parameter", "ResourceId": "/pay/host", "Tags": tags}, denied, noTags)

				s.onTerminal("api CreateKey {}", onlyTag)
				s.onTerminal("api CreateKey {} --region eu-west-1", askForPrefix)
				s.onTerminal("key create web/orders", askForPrefix)
				s.wantAbsent(s.kmsd(1, "key create orders", askForPrefix), onlyTag)
			})
		}
		s.putTeamStatement("Deny", "kms:CreateKey", "*")
		s.as(members[0], func() { check("kms:CreateKey", appInput{}, denied, "explicit deny") })
	})
}

func TestWhoamiNamesTheTeamsPrefixes(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		members := s.ownersOf("pay/")
		s.kmsd(0, "team update shop --own web/ --region eu-west-1")
		for _, member := range members {
			s.as(member, func() {
				s.onTerminal("whoami", `\nTeams +shop .*\nPrefixes +pay/, web/ in eu-west-1 `)
				s.wantAbsent(s.kmsd(0, "whoami"), "pay/")
			})
		}
		s.putTeamStatement("Deny", "iam:ListAttachedRolePolicies", "*") // earlier owners' policies lack it
		for _, member := range members {
			s.as(member, func() { s.onTerminal("whoami", `\nTeams +shop .*\nRegion `) })
		}
	})
}
