package commandtest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

const customerRights = " --key pay/tenants/ --create-keys pay/tenants/"

// addCustomer creates a customer's key as the manual's example program does.
func (s *appSite) addCustomer(client *kmsclient.Client, name string) string {
	s.t.Helper()
	time.Sleep(time.Second / 4) // the request quota
	var out struct{ KeyMetadata struct{ Arn string } }
	mustWork(s.t, client.Call(s.t.Context(), "kms:CreateKey", appInput{"Tags": ownerTag("pay/tenants/")}, &out))
	in := appInput{"AliasName": "alias/pay/tenants/" + name, "TargetKeyId": out.KeyMetadata.Arn}
	mustWork(s.t, client.Call(s.t.Context(), "kms:CreateAlias", in, nil))
	return out.KeyMetadata.Arn
}

// keyState returns what an administrator sees of the account's keys, and of the policies, tags and grants of some.
func (s *appSite) keyState(keys ...string) string {
	s.t.Helper()
	state := s.line(0, "", "api ListKeys").out + s.line(0, "", "api ListAliases").out
	for _, key := range keys {
		for _, operation := range []string{"DescribeKey", "GetKeyPolicy", "ListResourceTags", "ListGrants"} {
			state += s.line(0, "", fmt.Sprintf(`api %s {"KeyId":%q}`, operation, key)).out
		}
	}
	return state
}

func TestOneOfAThousandCustomersIsErased(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		const customers, leaver = 1000, 417
		s.kmsd(0, "team create pay --own pay/")
		bob, app := s.kmsd(0, "user create bob --team pay"), s.app(0, "create checkout"+customerRights)
		var sealed [customers]struct{ CiphertextBlob []byte }
		s.as(app, func() {
			client := s.api()
			for i := range sealed {
				in := appInput{"KeyId": s.addCustomer(client, fmt.Sprint(i)), "Plaintext": fmt.Append(nil, i)}
				mustWork(t, client.Call(t.Context(), "kms:Encrypt", in, &sealed[i]))
			}
		})
		s.as(bob, func() { s.line(0, "", fmt.Sprint("key delete --days 7 --yes pay/tenants/", leaver), "checkout") })
		s.as(app, func() {
			client := s.api()
			for i := range sealed {
				var out struct{ Plaintext []byte }
				in := appInput{"KeyId": fmt.Sprint("alias/pay/tenants/", i), "CiphertextBlob": sealed[i].CiphertextBlob}
				err := client.Call(t.Context(), "kms:Decrypt", in, &out)
				switch {
				case i == leaver && kmsclient.Code(err) != "KMSInvalidStateException":
					t.Errorf("the deleted key: got %v", err)
				case i != leaver && string(out.Plaintext) != fmt.Sprint(i):
					t.Errorf("customer %d: got %q, %v", i, out.Plaintext, err)
				}
			}
		})
	})
}

func TestKeyPrefixesGiveNoOtherRight(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		parent, similar := s.createdKey("pay/orders"), s.createdKey("pay/tenants2/acme")
		untagged, byAdministrator := s.newKey("pay/tenants/untagged", appInput{}), s.createdKey("pay/tenants/eu/first")
		app := s.app(0, "create checkout"+customerRights, "leaves out 1 key with a name below it, such as pay/tenants/untagged")
		var own string
		s.as(app, func() {
			own = s.addCustomer(s.api(), "acme")
			s.line(0, "", "key create pay/tenants/eu/second", "Created")
			s.line(0, "", "key create pay/tenants/eu/second", "already exists")
		})
		for _, key := range []string{own, byAdministrator, "alias/pay/tenants/eu/second"} {
			s.wantUse(true, app, key)
		}
		others := []string{parent, similar, untagged, s.key}
		before := s.keyState(append(others, own)...)
		root, self := "arn:aws:iam::"+s.account+":root", "arn:aws:iam::"+s.account+":user/kmsd-app/checkout"
		tag := ownerTag("pay/tenants/")
		s.as(app, func() {
			for _, key := range others {
				s.wantRefused("kms:Encrypt", appInput{"KeyId": key, "Plaintext": "eA=="})
				s.wantRefused("kms:TagResource", appInput{"KeyId": key, "Tags": tag})
				s.wantRefused("kms:CreateAlias", appInput{"AliasName": "alias/pay/tenants/taken", "TargetKeyId": key})
			}
			for _, alias := range []string{"alias/pay/new", "alias/pay/tenants2/new", "alias/pay/tenants/"} {
				s.wantRefused("kms:CreateAlias", appInput{"AliasName": alias, "TargetKeyId": own})
			}
			for _, in := range []appInput{
				{}, {"Tags": ownerTag("pay/")}, {"Tags": ownerTag("pay/tenants2/")},
				{"Tags": append(ownerTag("pay/tenants/"), appInput{"TagKey": "KMSD:PREFIX", "TagValue": "web/"})},
				{"Tags": tag, "Policy": keyPolicyFor(self)}, {"Tags": tag, "Policy": keyPolicyFor(root, self)},
				{"Tags": tag, "Policy": keyPolicyFor(self), "BypassPolicyLockoutSafetyCheck": true},
				{"Tags": tag, "Origin": "EXTERNAL"}, {"Tags": tag, "MultiRegion": true},
			} {
				s.wantRefused("kms:CreateKey", in)
			}
			s.wantRefused("kms:TagResource", appInput{"KeyId": own, "Tags": ownerTag("pay/tenants/eu/")})
			for action, in := range map[string]appInput{
				"kms:UpdateAlias":         {"AliasName": "alias/pay/tenants/acme", "TargetKeyId": byAdministrator},
				"kms:DeleteAlias":         {"AliasName": "alias/pay/tenants/acme"},
				"kms:ScheduleKeyDeletion": {"KeyId": own},
				"kms:CancelKeyDeletion":   {"KeyId": own},
				"kms:DisableKey":          {"KeyId": own},
				"kms:TagResource":         {"KeyId": own, "Tags": []appInput{{"TagKey": "a", "TagValue": "b"}}},
				"kms:UntagResource":       {"KeyId": own, "TagKeys": []string{"kmsd:prefix"}},
				"kms:PutKeyPolicy":        {"KeyId": own, "Policy": keyPolicyFor(root, self)},
				"kms:CreateGrant":         {"KeyId": own, "GranteePrincipal": self, "Operations": []string{"Decrypt"}},
			} {
				s.wantRefused(action, in)
			}
			s.line(3, "", "key share pay/tenants/acme --app checkout", "no permission")
			s.line(3, "", "key create pay/tenants/elsewhere --region ap-south-1", "no permission")
		})
		if after := s.keyState(append(others, own)...); after != before {
			t.Errorf("the refused calls have changed\n%s\nto\n%s", before, after)
		}

		s.line(0, "", "key update pay/tenants/acme --remove-tag kmsd:prefix")
		s.line(0, "", "key update shop --tag kmsd:prefix=pay/tenants/")
		s.wantUse(false, app, "alias/pay/tenants/acme")
		s.wantUse(true, app, s.key)
	})
}

func TestMembersCannotGiveKeyPrefixes(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		members := s.ownersOf("pay/")
		key := s.createdKey("pay/tenants/acme")
		s.all(0, "app create checkout --no-rights --team shop", "app create model --team shop"+customerRights)
		app := s.firstKeyBy(members[0], "checkout")
		before, wanted := s.storedPolicy(s.appPolicy("checkout")), s.storedPolicy(s.appPolicy("model"))
		for _, member := range members {
			s.as(member, func() {
				s.wantAbsent(s.app(0, "show model", "Keys below", "Creates keys below"), "Warning")
				s.line(3, "", "app update checkout --key pay/tenants/", "no permission")
				s.line(3, "", "app update checkout --create-keys pay/tenants/", "no permission")
				s.line(3, "", "app create mine"+customerRights, "no permission")
				s.wantDenied("iam:CreatePolicyVersion", appInput{"PolicyArn": s.appPolicy("checkout"), "PolicyDocument": wanted, "SetAsDefault": true})
				s.wantDenied("iam:AttachUserPolicy", appInput{"UserName": "checkout", "PolicyArn": s.appPolicy("model")})
				s.wantDenied("iam:PutUserPolicy", appInput{"UserName": "checkout", "PolicyName": "more", "PolicyDocument": wanted})
			})
		}
		s.wantPolicy(s.appPolicy("checkout"), before)
		s.wantUse(false, app, key)
		s.as(app, func() { s.wantRefused("kms:CreateKey", appInput{"Tags": ownerTag("pay/tenants/")}) })
	})
}

func TestKeyPrefixIsNotAKeysName(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		named, below := s.newKey("pay/", appInput{}), s.createdKey("pay/orders")
		s.app(2, "create job --key pay/", "a key has that name", "alias/pay/")
		for _, flag := range []string{"--key Pay/", "--key /", "--key aws/", "--key p*/", "--create-keys pay", "--create-keys alias/pay/"} {
			s.app(2, "create job "+flag, flag)
		}
		s.wantNoIdentities()
		job := s.app(0, "create job --key alias/pay/")
		s.app(2, "update job --remove-key pay/", "a key has that name")
		s.wantUse(true, job, named)
		s.wantUse(false, job, below)

		s.app(0, "update job --key web/")
		s.newKey("web/", appInput{})
		s.wantAbsent(s.app(0, "update job --remove-key web/"), "Keys below")
	})
}

func TestKeyPrefixesAreShownAndRemoved(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		key := s.createdKey("pay/tenants/acme")
		app := s.app(0, "create checkout --key shop")
		original := s.storedPolicy(s.appPolicy("checkout"))
		s.wantAbsent(s.app(0, "update checkout --json"+customerRights, "keyPrefixes", "createKeys"), "Warning")
		s.app(0, "update checkout --region ap-south-1"+customerRights)
		s.onTerminal("app show checkout", `Keys below +pay/tenants/\s(?s:.*)Creates keys below +pay/tenants/\s`)
		s.line(0, "", "key show pay/tenants/acme", `Can use .*root\s+\S+/checkout`)
		s.line(0, "", "explain checkout Decrypt pay/tenants/acme", "^Decision +allowed", "KeyPrefixes")
		const explainCreation = "explain checkout CreateKey --context aws:RequestTag/kmsd:prefix=pay/tenants/"
		s.line(0, "", explainCreation, "^Decision +allowed")
		s.line(0, "", explainCreation+" --region us-west-2", "^Decision +denied")
		s.line(0, "", explainCreation+" --context aws:requestedregion=us-west-2", "^Decision +denied")
		s.line(0, "", "explain checkout CreateKey", "^Decision +denied", "Absent +aws:requesttag/kmsd:prefix")
		const remains = "a prefix whose keys app checkout may use"
		s.line(1, "", "key unshare pay/tenants/acme --app checkout", remains, "kmsd app update checkout --remove-key PREFIX/")
		s.app(1, "update checkout --remove-key "+key, remains)
		s.app(0, "update checkout --key pay/tenants/acme")
		s.app(1, "update checkout --remove-key pay/tenants/acme", remains)
		s.app(2, "update checkout --remove-key pay/tenants/eu/", "would stay allowed")
		s.app(2, "update checkout --remove-create-keys pay/tenants/eu/", "would stay allowed")
		s.wantAbsent(s.runWithInput("no\n", strings.Fields("app delete checkout")...), "Deny")
		s.wantUse(true, app, key)

		s.app(0, "update checkout --remove-key pay/tenants/", "another Region", "ends no share")
		s.wantUse(false, app, key)
		s.as(app, func() { s.addCustomer(s.api(), "second") })
		s.app(0, "update checkout --remove-create-keys pay/")
		s.as(app, func() { s.wantRefused("kms:CreateKey", appInput{"Tags": ownerTag("pay/tenants/")}) })
		elsewhere := "arn:aws:kms:ap-south-1:" + s.account + ":key/pay/tenants/*"
		s.app(0, "update checkout --remove-key "+elsewhere+" --remove-create-keys "+elsewhere)
		s.app(0, "update checkout --remove-key pay/tenants/", "nothing to remove")
		s.wantPolicy(s.appPolicy("checkout"), original)

		s.wantAbsent(s.kmsd(0, "team create support"+customerRights, "Keys below"), "Warning")
		eve := s.kmsd(0, "user create eve --team support")
		s.wantUse(true, eve, key)
		s.kmsd(0, "team update support --remove-key pay/tenants/")
		s.wantUse(false, eve, key)
	})
}

func TestExactAddsAndRemovesKeyPrefixes(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		key := s.createdKey("pay/tenants/acme")
		app := s.app(0, "create checkout --no-rights")
		s.converges("app create checkout"+customerRights, "+ keys below pay/tenants/", "+ creates keys below pay/tenants/")
		s.wantUse(true, app, key)
		s.as(app, func() { s.addCustomer(s.api(), "second") })
		s.converges("app create checkout --key pay/tenants/", "- creates keys below pay/tenants/")
		s.as(app, func() { s.wantRefused("kms:CreateKey", appInput{"Tags": ownerTag("pay/tenants/")}) })
		s.converges("app create checkout --no-rights", "- keys below pay/tenants/")
		s.wantUse(false, app, key)
	})
}

func TestExactReplacesAKeyByItsPrefix(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.createdKey("pay/orders")
		s.all(0, "app create checkout --key pay/orders --key shop", "team create pay --key pay/orders", "key share shop --app checkout")
		s.converges("team create pay --own pay/", "- key pay/orders", "+ owns pay/")
		s.exact(cli.ExitDiffers, "app create checkout --key pay/", "- key pay/orders", "- key shop", "+ keys below pay/", "! still usable key shop")
	})
}
