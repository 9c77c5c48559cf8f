package commandtest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

func TestSecretPrefixesAndWriteRights(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		for name := range strings.FieldsSeq("shared/mail staging2/db staging one-abcdef") {
			s.newSecret(name, s.key)
		}
		const rights = " --write-secrets staging/ --read-secrets shared/ --write-secrets one"
		s.wantAbsent(s.kmsd(0, "team create shop"+rights), "Warning")
		first, second := s.valueFlag(`{"A":"1"}`), s.valueFlag(`{"A":"2"}`)
		for i, writer := range []result{s.app(0, "create shop"+rights), s.kmsd(0, "user create bob --team shop")} {
			name := fmt.Sprint("staging/db", i)
			s.as(writer, func() {
				for _, line := range []string{
					"put " + name + first, "put " + name + " --key shop" + second, "put " + name + " --replace" + first, "history " + name, "rollback " + name,
					"put " + name + " --field B --generate", "put " + name + "/new --key shop" + first, "put one" + first, "get shared/mail",
				} {
					s.wantAbsent(s.kmsd(0, "secret "+line), "arning")
				}
				s.kmsd(0, "secret get "+name, `"A":"2"`, `"B":`)
				s.kmsd(0, "console", "#signin=")
				s.all(3, "secret get staging2/db", "secret get staging", "secret get one-abcdef", "secret put shared/mail --replace"+first,
					"secret put staging2/new"+first, "secret put one-123456"+first, "secret delete --yes "+name)
				forged := map[string]string{"SecretARN": "arn:aws:secretsmanager:" + testRegion + ":" + s.account + ":secret:staging/db-abcdef"}
				s.wantDenied("kms:Encrypt", appInput{"KeyId": s.key, "Plaintext": "eA==", "EncryptionContext": forged})
				s.wantDenied("kms:GenerateDataKey", appInput{"KeyId": s.key, "KeySpec": "AES_256", "EncryptionContext": forged})
				s.kmsd([]int{3, 0}[i], "secret list staging/")
			})
		}
	})
}

func TestParameterPrefixesAndWriteRights(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		for name := range strings.FieldsSeq("/staging /staging2/a /shared/a/b /one /one/below") {
			s.putParameter(name, s.key)
		}
		const rights = " --write-parameters /staging/ --read-parameters /shared/ --read-parameters /one"
		s.wantAbsent(s.kmsd(0, "team create shop"+rights), "Warning")
		value := s.valueFlag("v")
		for _, writer := range []result{s.app(0, "create shop"+rights), s.kmsd(0, "user create bob --team shop")} {
			s.as(writer, func() {
				for _, flags := range []string{" --key shop" + value, value, s.valueFlag(strings.Repeat("v", 5000))} {
					s.wantAbsent(s.kmsd(0, "parameter put /staging/a"+flags), "arning")
				}
				s.all(0, "parameter get /staging/a", "parameter get /one")
				s.all(3, "parameter get /staging", "parameter get /staging2/a", "parameter get /one/below", "parameter put /shared/a/b"+value)
				for _, path := range []string{"/", "/one", "/one/", "/staging2"} {
					s.wantDenied("ssm:GetParametersByPath", appInput{"Path": path, "Recursive": true})
				}
				for _, path := range []string{"/staging", "/shared/", "/shared/a"} {
					var out struct{ Parameters []struct{ Name string } }
					err := s.api().Call(t.Context(), "ssm:GetParametersByPath", appInput{"Path": path, "Recursive": true, "WithDecryption": true}, &out)
					if err != nil || len(out.Parameters) != 1 {
						t.Errorf("%s: got %v, %v", path, out, err)
					}
				}
			})
		}
	})
}

func TestTeamUpdateRemovesWhatItNames(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.newSecret("a/b", s.key)
		s.putParameter("/a/b", s.key)
		s.kmsd(0, "team create shop --write-secrets a/ --secret a/b --write-secrets a2/ --write-parameters /a/ --policy KmsdAuditor")
		bob := s.kmsd(0, "user create bob --team shop")
		s.wantWorking(true, bob)
		s.kmsd(2, "team update shop --remove-secret a/b", "would stay allowed")
		s.kmsd(2, "team update shop --remove-parameter-path /a/b", "would stay allowed")
		s.kmsd(2, "team update shop --remove-secret a", "write a/ for the prefix")
		s.kmsd(1, "team update shop --remove-secret a/ --region ap-south-1", "another Region")
		s.kmsd(0, "team update shop --remove-secret a/ --read-secrets a/ --remove-policy KmsdAuditor")
		s.wantWorking(false, bob)
		s.as(bob, func() {
			s.all(0, "secret get a/b", "parameter get /a/b")
			s.kmsd(3, "secret put a/b"+s.valueFlag("new"))
		})
		s.kmsd(0, "team update shop --remove-secret a/ --remove-parameter-path /a/ --key shop", "secret:a2/*")
		s.as(bob, func() { s.all(3, "secret get a/b", "parameter get /a/b") })
		s.kmsd(0, "team list", "shop  bob")
		s.kmsd(0, "team delete shop --yes")
		s.wantWorking(false, bob)
		s.kmsd(0, "user delete bob --yes")
		s.wantNoIdentities()
	})
}

func TestTeamWarnsOfAKeyPolicyBelowAPrefix(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.newSecret("a/b", s.key)
		policy := `{"Statement":{"Effect":"Allow","Principal":{"AWS":"` + s.account + `"},"NotAction":"kms:GenerateDataKey","Resource":"*"}}`
		s.do("kms:PutKeyPolicy", appInput{"KeyId": s.key, "Policy": policy}, nil)
		s.wantAbsent(s.kmsd(0, "team create shop --read-secrets a/"), "Warning")
		_, remedy, _ := strings.Cut(s.kmsd(0, "team update shop --write-secrets a/", "refuses to encrypt").err, "See: kmsd ")
		if got := s.run(strings.Fields(remedy)...); !strings.Contains(got.out, "kms:GenerateDataKey") {
			t.Errorf("%s: got %+v", remedy, got)
		}
	})
}

func TestTeamWarnsOfAReplicaThatWritesWouldMiss(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.newSecret("a/b", s.key)
		s.kmsd(0, "key create far --region ap-south-1")
		replicas := []appInput{{"Region": "ap-south-1", "KmsKeyId": "alias/far"}, {"Region": "sa-east-1"}}
		s.do("secretsmanager:ReplicateSecretToRegions", appInput{"SecretId": "a/b", "AddReplicaRegions": replicas}, nil)
		remedy := s.printedCommand(s.kmsd(0, "team create shop --write-secrets a/", "would keep the old value"), "team update shop --write-secrets")
		s.wantAbsent(s.kmsd(0, remedy), "Warning")
		s.as(s.kmsd(0, "user create bob --team shop"), func() {
			s.wantAbsent(s.kmsd(0, "secret put a/b"+s.valueFlag("changed")), "arning")
			s.wantDenied("secretsmanager:CreateSecret", appInput{"Name": "a/c", "AddReplicaRegions": replicas})
		})
		s.kmsd(0, "secret get a/b --region ap-south-1", "changed")
	})
}

func TestTeamGroupsBelongToOneIssuer(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		member := func(issuer string, groups ...string) result {
			return s.signIn("ann", map[string]any{"iss": issuer, "groups": groups})
		}
		s.useIssuer(firstIssuer)
		s.kmsd(0, "team create shop --key shop")
		s.wantWorking(false, member(firstIssuer, "a"))
		s.all(0, "team update shop --group a", "team update shop --group b --group c")
		s.kmsd(2, "team update shop --remove-group C", "case matters")
		s.asUserDenied(`["iam:TagRole"]`, func() {
			s.kmsd(1, "team update shop --remove-group c", "Also name these")
			s.kmsd(0, "team update shop --remove-group c --group a --group b")
		})
		s.wantWorking(true, member(firstIssuer, "x", "a"), member(firstIssuer, "b"))
		s.wantWorking(false, member(firstIssuer), member(firstIssuer, "c"), s.signIn("ann", map[string]any{"aud": "other", "groups": "a"}))

		s.useIssuer(secondIssuer)
		s.kmsd(0, "team update shop --remove-group b", "run: kmsd team update shop --group GROUP")
		s.wantWorking(false, member(secondIssuer, "a"))
		s.kmsd(2, "team update shop --group d", "--remove-group: a")
		s.wantWorking(false, member(secondIssuer, "d"))
		s.wantAbsent(s.kmsd(0, "team update shop --group d --remove-group a", "Existing sessions"), "Warning")
		session := member(secondIssuer, "d")
		s.wantWorking(true, session)
		s.wantWorking(false, member(secondIssuer, "a"), member(firstIssuer, "a", "d"))

		s.kmsd(0, "team update shop --group d --group e --groups-claim roles --audience other --issuer "+firstIssuer)
		s.wantWorking(true, s.signIn("ann", map[string]any{"aud": "other", "roles": "e"}))
		s.kmsd(0, "team delete shop --yes")
		s.wantWorking(false, session)
	})
}

func TestTeamAndUserChangeOnlyWhatTheyMade(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		for _, flags := range []string{
			"", "--read-secrets a/*", "--write-secrets ${aws:username}/", "--write-secrets=", "--read-parameters /", "--write-parameters /a*/",
			"--policy Missing", "--key shop --group a", "--key shop --group=", "--key shop --group a --issuer " + firstIssuer,
			"--key shop --group * --audience a --issuer " + firstIssuer,
		} {
			s.kmsd(2, "team create shop "+flags)
		}
		s.all(2, "user create bob", "user create a/b --admin", "user create bob --admin --auditor", "team create --key shop "+strings.Repeat("a", 60))
		s.kmsd(3, "team create shop --read-secrets staging", "write staging/ for a prefix")
		s.kmsd(1, "user create bob --team shop", "no team shop")
		s.kmsd(0, "team create shop --write-secrets a/ --policy KmsdAuditor --dry-run", "secret:a/*", "trustPolicy", "KmsdAuditor")
		s.kmsd(0, "user create bob --auditor --dry-run", "cloudtrail:LookupEvents")
		s.do("iam:CreateGroup", appInput{"GroupName": "team-other"}, nil)
		s.all(1, "team create other --key shop", "user create bob --team other")
		s.wantNoIdentities()

		app := s.app(0, "create shop --key shop")
		s.all(1, "user create shop --admin", "user update shop --admin", "user rotate shop", "user delete shop --yes")
		s.wantWorking(true, app)
		s.all(0, "team create shop --key shop", "team create shop --key shop", "team update shop --policy KmsdAuditor --dry-run")
		s.kmsd(1, "team create shop --key shop --policy KmsdAuditor", "other settings")
		s.kmsd(2, "team update shop --policy kmsd-app-shop", "belongs to an application")
		s.do("iam:AddUserToGroup", appInput{"GroupName": "team-shop", "UserName": "shop"}, nil)
		s.do("iam:PutGroupPolicy", appInput{"GroupName": "team-shop", "PolicyName": "own", "PolicyDocument": s.allowing("kms:ListKeys")}, nil)
		s.kmsd(1, "team delete shop --yes", "group/kmsd-team/team-shop", "inline policy own", "user/kmsd-app/shop")
		s.do("iam:UpdateAssumeRolePolicy", appInput{"RoleName": "team-shop", "PolicyDocument": s.trustingAccount()}, nil)
		s.kmsd(1, "team update shop --remove-group a", "edited by other means")
	})
}

func (s *appSite) trustingAccount() string {
	return `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"AWS":"` + s.account + `"},"Action":"sts:AssumeRole"}}`
}
