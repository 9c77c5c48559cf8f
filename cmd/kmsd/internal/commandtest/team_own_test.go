package commandtest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/wire/admin"
)

func TestMembersManageTheirPrefix(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		members := s.ownersOf("pay/")
		job := s.app(0, "create job --no-rights")
		for i, member := range members {
			name := fmt.Sprint("pay/eu/orders", i)
			s.as(member, func() {
				s.line(0, "", "key create "+name, "Owner: the team that owns pay/eu/")
				s.line(0, "", "key create "+name, "already exists")
				s.line(0, "", "key share "+name+" --app job --only encrypt")
			})
			if !s.canEncrypt(job, "alias/"+name) {
				t.Error("the share has no effect")
			}
			s.as(member, func() {
				file := s.line(0, "hello", "encrypt --key "+name).out
				s.line(0, file, "decrypt", "^hello$")
				s.line(0, "v", "secret put "+name+" --key "+name)
				s.line(0, "v", "parameter put /"+name)
				for _, line := range []string{
					"key show %s", "key rotate %s", "key rotate %s --every 90d", "key update %s --description d", "key alias %[1]s %[1]s-old",
					"key update %[1]s --remove-alias %[1]s-old", "key unshare %s --app job", "secret delete %s --yes", "secret undelete %s",
					"parameter delete /%s --yes", "key disable %s --yes", "key delete %s --yes", "key undelete %s", "key enable %s",
				} {
					s.line(0, "", fmt.Sprintf(line, name))
				}
				s.line(0, "", "secret get "+name, "^v$")
			})
			if s.canEncrypt(job, "alias/"+name) {
				t.Error("the share has not ended")
			}
		}
	})
}

func TestMembersCannotWidenTheirRights(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		members := s.ownersOf("pay/")
		s.all(0, "app create job --no-rights", "secret put pay/db"+s.valueFlag("v"))
		own, foreign := s.createdKey("pay/own"), s.createdKey("web/foreign")
		similar, untagged := s.createdKey("pay2/similar"), s.newKey("pay/untagged", appInput{})
		root, bob := "arn:aws:iam::"+s.account+":root", "arn:aws:iam::"+s.account+":user/kmsd-user/bob"
		create := func(name string, value any) appInput { return appInput{"Tags": ownerTag("pay/"), name: value} }
		for _, member := range members {
			s.as(member, func() {
				for _, key := range []string{foreign, similar, untagged, s.key} {
					s.wantRefused("kms:TagResource", appInput{"KeyId": key, "Tags": ownerTag("pay/")})
					s.wantRefused("kms:Encrypt", appInput{"KeyId": key, "Plaintext": "eA=="})
					s.wantRefused("kms:CreateAlias", appInput{"AliasName": "alias/pay/taken", "TargetKeyId": key})
					s.wantRefused("kms:UpdateAlias", appInput{"AliasName": "alias/pay/own", "TargetKeyId": key})
				}
				for _, alias := range []string{"alias/web/foreign", "alias/pay/untagged"} {
					s.wantRefused("kms:UpdateAlias", appInput{"AliasName": alias, "TargetKeyId": own})
					s.wantRefused("kms:DeleteAlias", appInput{"AliasName": alias})
				}
				s.wantRefused("kms:CreateAlias", appInput{"AliasName": "alias/web/new", "TargetKeyId": own})
				for _, in := range []appInput{
					{}, {"Tags": ownerTag("pay2/")}, {"Tags": append(ownerTag("pay/"), appInput{"TagKey": "team", "TagValue": "web"})},
					{"Tags": append(ownerTag("pay/"), appInput{"TagKey": "KMSD:PREFIX", "TagValue": "web/"})},
					create("Policy", keyPolicyFor(bob)), create("Policy", keyPolicyFor(root, bob)), create("Policy", keyPolicyFor("*")),
					{"Tags": ownerTag("pay/"), "Policy": keyPolicyFor(bob), "BypassPolicyLockoutSafetyCheck": true},
					create("Origin", "EXTERNAL"), create("MultiRegion", true),
				} {
					s.wantRefused("kms:CreateKey", in)
				}
				for action, in := range map[string]appInput{
					"kms:TagResource":   {"KeyId": own, "Tags": ownerTag("web/")},
					"kms:UntagResource": {"KeyId": own, "TagKeys": []string{"kmsd:prefix"}},
					"kms:PutKeyPolicy":  {"KeyId": own, "Policy": keyPolicyFor(root, bob)},
					"kms:CreateGrant":   {"KeyId": own, "GranteePrincipal": bob, "Operations": []string{"Decrypt"}},
					"kms:ReplicateKey":  {"KeyId": own, "ReplicaRegion": "ap-south-1"},
					"kms:GetParametersForImport": {
						"KeyId": own, "WrappingAlgorithm": "RSAES_OAEP_SHA_256", "WrappingKeySpec": "RSA_2048",
					},
					"secretsmanager:DeleteSecret":      {"SecretId": "pay/db", "ForceDeleteWithoutRecovery": true},
					"secretsmanager:PutResourcePolicy": {"SecretId": "pay/db", "ResourcePolicy": keyPolicyFor(bob)},
					"secretsmanager:TagResource":       {"SecretId": "pay/db", "Tags": []appInput{{"Key": "a", "Value": "b"}}},
					"secretsmanager:ReplicateSecretToRegions": {
						"SecretId": "pay/db", "AddReplicaRegions": []appInput{{"Region": "ap-south-1"}},
					},
				} {
					s.wantRefused(action, in)
				}
				for _, holder := range []string{
					"--user bob", "--team shop", "--app " + bob, "--app job --user bob", "--app job --admin", "--account 222233334444",
				} {
					s.line(3, "", "key share pay/own "+holder, "no permission")
				}
				s.line(3, "", "key create pay/elsewhere --region ap-south-1", "--own PREFIX/")
				s.line(3, "", "key update pay/own --tag kmsd:prefix=pay/eu/", "outside the team")
			})
		}
		s.wantAbsent(s.kmsd(0, "key policy pay/own"), "KmsdShare")
		s.wantAbsent(s.kmsd(0, "key list"), "pay/taken", "web/new")
	})
}

func TestOwnershipEnds(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		key := s.createdKey("pay/orders")
		s.all(0, "team create pay --own pay/ --write-secrets pay/", "team create idle --no-rights")
		bob := s.kmsd(0, "user create bob --team pay --team idle")
		s.kmsd(0, "team update pay --remove-secret pay/", "still owns pay/", "Owns")
		s.kmsd(0, "team update pay --remove-parameter-path /pay/eu", "still owns pay/")
		s.kmsd(2, "team update pay --remove-own pay/eu/", "would still own pay/")
		s.kmsd(2, "team update pay --remove-own pay/ --region ap-south-1", "would still own pay/ in "+testRegion)
		for _, c := range [][2]string{
			{"user update bob --remove-team pay", "user update bob --team pay"},
			{"team update pay --remove-own pay/", "team update pay --own pay/"},
			{"key update pay/orders --remove-tag kmsd:prefix", "key update pay/orders --tag kmsd:prefix=pay/"},
		} {
			s.kmsd(0, c[0])
			endsAccess := !s.canEncrypt(bob, key)
			s.kmsd(0, c[1])
			if !endsAccess || !s.canEncrypt(bob, key) {
				t.Errorf("%s does not end the access, or %s does not restore it", c[0], c[1])
			}
		}
		s.kmsd(1, "key unshare pay/orders --team pay", "the prefix pay/, which team pay owns", "--remove-tag kmsd:prefix")
		s.kmsd(1, "key unshare pay/orders --user bob", "the prefix pay/", "--remove-team pay")
		s.kmsd(0, "team delete pay --yes", "It owns these keys", key)
		if s.canEncrypt(bob, key) {
			t.Error("a deleted team still gives access")
		}
		s.all(0, "user delete bob --yes", "team delete idle --yes")
		s.wantNoIdentities()
	})
}

func TestOwnRefusesAndReports(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.createdKey("prod/pay/tagged")
		s.newKey("prod/pay/untagged", appInput{})
		s.newSecret("prod/pay/db", s.key)
		s.newSecret("prod/pay2/db", s.key)
		s.putParameter("/prod/pay/host", s.key)
		gains := []string{"these keys:\n  prod/pay/tagged\n", "kmsd key update alias/prod/pay/untagged --tag kmsd:prefix=prod/pay/", "1 secret and 1 parameter"}
		s.kmsd(0, "team create pay --own prod/pay/ --dry-run", append(gains, "NoCapture")...)
		s.wantNoIdentities()
		s.kmsd(0, "team create pay --own prod/pay/", gains...)
		s.wantAbsent(s.kmsd(0, "team create pay --own prod/pay/ --json", `"prefix": "prod/pay/"`), "managedPolicies", "Warning")
		s.kmsd(1, "team create pay --own prod/pay/ --own more/", "other settings")
		for _, prefix := range []string{"prod/pay/", "prod/", "prod/pay/eu/"} {
			s.kmsd(2, "team create web --own "+prefix, "team pay owns prod/pay/")
		}
		s.all(2, "team create web --own pay", "team create web --own aws/", "team create web --own Pay/", "team create web --own a*/",
			"team create web --policy kmsd-own-"+testRegion+"-prod.pay")
		s.kmsd(1, "team show web", "there is no team")
		s.all(0, "team create web --own prod/pay2/", "team update web --own prod/pay/ --region ap-southeast-1",
			"team update web --own "+strings.Repeat("a", 63)+"/ --region ap-southeast-1")
		s.kmsd(2, "team update web --own a/ --own b/ --own c/ --own d/ --own e/ --own f/ --own g/", "room for 9")

		planted := appInput{"Path": "/kmsd-own/", "PolicyName": "kmsd-own-" + testRegion + "-planted", "PolicyDocument": s.allowing("*")}
		s.do("iam:CreatePolicy", planted, nil)
		s.kmsd(1, "team update pay --own planted/", "by other means")
		s.wantAbsent(s.kmsd(0, "team show pay"), "planted")

		s.kmsd(2, "team update pay --own prod/pay/ --remove-own prod/pay/", "the same prefix")
		s.kmsd(0, "key alias shop test/shop")
		s.kmsd(0, "key update shop --tag kmsd:prefix=prod/pay2/")
		s.kmsd(0, "team update pay --own test/ --dry-run", "# may belong to another team: kmsd key update alias/test/shop")
		edited := "arn:aws:iam::" + s.account + ":policy/kmsd-own/kmsd-own-" + testRegion + "-prod.pay"
		s.do("iam:CreatePolicyVersion", appInput{"PolicyArn": edited, "PolicyDocument": s.allowing("*"), "SetAsDefault": true}, nil)
		s.kmsd(0, "team show pay", "was edited by other means")
		s.kmsd(0, "user create bob --team pay", "every right")
		s.asUserDenied(`["iam:GetPolicyVersion"]`, func() { s.kmsd(0, "user create carol --team pay", "could not check whether team-pay leads") })
	})
}

func TestConcurrentClaimsLeaveOneOwnerAtMost(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.all(0, "team create a --no-rights", "team create b --no-rights")
		done := make(chan result)
		for _, line := range []string{"team update a --own pay/", "team update b --own pay/eu/"} {
			go func() { done <- s.run(strings.Fields(line)...) }()
		}
		first, second := <-done, <-done
		shown := s.kmsd(0, "team show a").out + s.kmsd(0, "team show b").out
		if strings.Count(shown, "Owns") > 1 || first.code+second.code == 0 {
			t.Errorf("got %+v and %+v:\n%s", first, second, shown)
		}
	})
}

func TestCommandsNameTheOwner(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.all(0, "team create pay --own pay/", "team create web --own web/")
		s.line(0, "", "key create pay/orders", "Owner: team pay")
		s.line(0, strings.Repeat("ab", 32), "key import pay/imported -", "Owner: team pay")
		s.wantAbsent(s.line(0, "", "key create other/orders"), "wner", "team")
		s.wantAbsent(s.line(0, "", "key show pay/orders", "Owner +team pay\n"), "hand")
		s.line(0, "", "key alias pay/orders web/orders", "prefix of team web, which does not own.* --tag kmsd:prefix=web/")
		s.line(0, "", "key update web/orders --remove-alias pay/orders", "prefix of team web")
		s.line(0, "", "key show web/orders", "Owner +team pay\n.*prefix of team web")
		s.line(0, "", "key update shop --tag kmsd:prefix=web/", "Owner: team web", `No name of the key shows.* kmsd key alias \S+ web/NAME`)
		s.all(0, "app create job --no-rights", "key share pay/imported --app job", "secret put db --key pay/imported"+s.valueFlag("v"))
		s.line(0, "", "key update pay/imported --remove-tag kmsd:prefix", "Shares that stay +app job", "kmsd key unshare")
		s.line(0, "", "key update pay/imported --tag kmsd:prefix=pya/", "no team, until one owns pya/")
		s.line(0, "", "key update pay/imported --tag kmsd:prefix=pay/", "Owner: team pay", "Protects secrets +db")
		s.line(0, "", "key alias pay/imported pay/old")
		s.line(0, "", "key alias shop pay/imported --move --yes", "prefix of team pay, which does not own")
	})
}

func TestKeyCreateWithoutTheRightToTag(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.kmsd(0, "team create pay --own pay/")
		s.asUserDenied(`["kms:TagResource"]`, func() { s.line(0, "", "key create pay/orders", "No team owns the key") })
		s.line(0, "", "key show pay/orders", "Owner +no team\n.*--tag kmsd:prefix=pay/")
	})
}

func TestKeyCreateResumesOnlyWithItsOwnTag(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		for name, prefix := range map[string]string{"pay/resumed": "pay/", "pay/planted": "web/", "pay/deeper": "pay/eu/"} {
			var left struct{ KeyMetadata struct{ Arn string } }
			time.Sleep(time.Second)
			s.do("kms:CreateKey", appInput{"Description": "kmsd key for alias/" + name, "Tags": ownerTag(prefix)}, &left)
			if resumed := s.createdKey(name) == left.KeyMetadata.Arn; resumed != (prefix == "pay/") {
				t.Errorf("a key with the tag %s: resumed is %t", prefix, resumed)
			}
		}
	})
}

func TestOnlyNewTeamsListKeys(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.kmsd(0, "team create pay --no-rights")
		bob := s.kmsd(0, "user create bob --team pay")
		s.as(bob, func() { s.kmsd(0, "key list", "alias/shop") })

		stored := `{"Version":"2012-10-17","Statement":[{"Sid":"People","Effect":"Allow","Action":["sts:GetCallerIdentity"],"Resource":["*"]}]}`
		policy := "arn:aws:iam::" + s.account + ":policy/kmsd-team/kmsd-team-pay"
		s.do("iam:CreatePolicyVersion", appInput{"PolicyArn": policy, "PolicyDocument": stored, "SetAsDefault": true}, nil)
		s.all(0, "team create pay --no-rights", "team update pay --read-secrets shared/")
		s.as(bob, func() { s.kmsd(3, "key list", "--list-keys") })
		s.all(0, "team update pay --list-keys", "team update pay --key shop", "team update pay --remove-key shop")
		s.as(bob, func() { s.kmsd(0, "key list", "alias/shop") })
	})
}

func TestAppShareIsAParameter(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.all(0, "team create pay --own pay/", "app create job --key shop")
		key := s.createdKey("pay/orders")
		s.kmsd(0, "app update job --key pay/orders")
		s.as(s.kmsd(0, "user create bob --team pay"), func() {
			checks := []admin.AccessCheck{{Action: "kms:PutKeyPolicy", Resource: &key}, {Action: "kms:PutKeyPolicy", Resource: &s.key}}
			out, err := s.api().Do(t.Context(), admin.CheckAccess, &admin.CheckAccessRequest{Checks: checks})
			mustWork(t, err)
			if got := out.Results[0].Decision + " " + out.Results[1].Decision; got != "maybe denied" {
				t.Errorf("got %s", got)
			}
			s.line(1, "", "key share pay/orders --app job --only encrypt", "An administrator can run: kmsd app update job")
		})
		s.line(0, "", "explain --who PutKeyPolicy pay/orders", "(?i)bob.*kmsd:AppShare")
		s.line(0, "", "explain bob PutKeyPolicy pay/orders --context kmsd:AppShare=true", "Decision +allowed")
		s.line(0, "", "user delete bob --dry-run", "Their shares of these keys stay")
	})
}

func TestTeamDropsANestedPrefix(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		pay, _ := s.twoOwners()
		outer, inner := s.createdKey("pay/orders"), s.createdKey("pay/eu/orders")
		s.newSecret("pay/db", s.key)
		s.newSecret("pay/eu/db", s.key)
		s.putParameter("/pay/host", s.key)
		s.kmsd(0, "team update pay --own pay/eu/")
		s.wantAbsent(s.kmsd(0, "team update pay --remove-own pay/eu/", "still owns pay/,"), "no longer owns", "loses")
		s.wantUse(true, pay, inner)

		losses := []string{"loses these keys:\n  pay/orders\n", "loses 1 secret and 1 parameter"}
		s.kmsd(0, "team update pay --remove-own pay/ --own pay/eu/ --dry-run", losses...)
		s.wantUse(true, pay, outer)
		s.kmsd(0, "team update pay --remove-own pay/ --own pay/eu/", losses...)
		s.wantUse(false, pay, outer)
		s.kmsd(0, "team update pay --remove-own pay/ --own pay/eu/")
		s.kmsd(2, "team update pay --remove-own pay/", "would still own pay/eu/")

		s.wantAbsent(s.kmsd(0, "team update pay --own pay/ --remove-own pay/eu/", "still owns pay/,"), "no longer owns", "loses")
		s.kmsd(0, "team update pay --own pay/ --remove-own pay/eu/", "still owns pay/,")
		s.kmsd(0, "team update pay --own pay/eu/")
		s.kmsd(0, "team update pay --remove-own pay/", append(losses, "still owns pay/eu/,")...)
		s.wantUse(false, pay, outer)
		s.wantUse(true, pay, inner)
	})
}
