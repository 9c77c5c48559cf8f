package commandtest

import (
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

func TestMemberIsToldWhichValuesToReplace(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		bob := s.ownersOf("pay/")[0]
		for _, name := range []string{"pay/checkout/db", "pay/checkout2/db"} {
			s.newSecret(name, s.key)
			s.putParameter("/"+name, s.key)
		}
		s.all(0, "team create web --no-rights",
			"app create checkout --read-secrets pay/checkout/ --read-secrets empty/ --parameter-path /pay/checkout --team shop",
			"app create site --key shop --read-secrets pay/checkout/ --team web")
		s.as(bob, func() {
			got := s.onTerminal("app revoke checkout --yes",
				`Replace what checkout could read.*\nSecret +empty/\nSecret +pay/checkout/\n  with +pay/checkout/db\n.* +/pay/checkout\n  with +/pay/checkout/db\n`+
					`Not listed: .*role sessions.*\n.*run: kmsd user report checkout\n$`)
			s.wantAbsent(result{out: got}, "checkout2")
			s.kmsd(0, "key create pay/ledger")
		})
		for i := range 21 {
			s.newSecret("pay/checkout/"+strconv.Itoa(i), s.key)
		}
		s.as(bob, func() {
			s.onTerminal("app revoke checkout --yes", `\nSecret +pay/checkout/\n.* +/pay/checkout\n.*\nkmsd secret list `)
		})
		s.kmsd(0, "user report checkout")

		s.as(s.kmsd(0, "user create eve --team web"), func() { // she may not list secrets
			s.onTerminal("app revoke site --yes", `\nSecret +pay/checkout/\nkmsd secret list .*\nAssume that each listed key`)
		})
		s.wantAbsent(s.kmsd(0, "audit search --denied --limit 0 --region us-east-1 --endpoint "+s.env["AWS_ENDPOINT_URL"]), "ListSecrets")
		s.wantAbsent(s.kmsd(0, "audit search --denied --limit 0 --region us-east-1 --endpoint "+s.env["AWS_ENDPOINT_URL"]), "ListPolicies")
	})
}

func TestReportsNameTheirResourcesOnATerminal(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		bob := s.ownersOf("pay/")[0]
		key := s.createdKey("pay/orders")
		s.all(0, "app create checkout --no-rights", "key share shop --user bob")
		s.as(bob, func() { s.kmsd(0, "key share pay/orders --app checkout") })

		s.onTerminal("user report bob", `(?s)PutKeyPolicy +key pay/orders, app checkout\n.*share with them ends.*\n  key shop\n`)
		s.kmsd(0, "user report bob", "default, "+key+", app checkout", "\n  "+s.key+"\n")

		got := s.onTerminal("user report checkout", `These name the application .*\n  key pay/orders\n`)
		s.wantAbsent(result{out: got}, "ends", "stops")

		s.onTerminal("team delete shop --yes", `depends on the team shop\.\nIt owns these keys.*\.\nTo hand them .*:\n  key pay/orders\n`)
	})
}

func TestLeaversReportNamesAKeyThatOnlyTheyManage(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(_ *testing.T, s *appSite) {
		s.as(s.kmsd(0, "user create bob --admin"), func() { s.all(0, "key disable shop --yes", "key enable shop") })
		only := `{"Statement":{"Effect":"Allow","Action":"kms:*","Resource":"*","Principal":{"AWS":"arn:aws:iam::` + s.account + `:user/kmsd-user/bob"}}}`
		s.do("kms:PutKeyPolicy", appInput{"KeyId": s.key, "Policy": only, "BypassPolicyLockoutSafetyCheck": true}, nil)
		s.onTerminal("user report bob", `(?s)EnableKey\s.*\(alias/shop\)\n.*Nobody else can change.*\n  key shop\n`)
	})
}

func TestLeaversReportLeadsWithWorkingKeys(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		bob := s.ownersOf("pay/")[0]
		s.all(0, "app create keyless --no-rights --team shop", "app create running --no-rights --team shop", "app rotate running")
		s.newSecret("pay/db", s.key)
		s.as(bob, func() { s.kmsd(0, "secret get pay/db") })

		got := s.onTerminal("user report bob", `(?s)kmsd app revoke running.*kmsd user report keyless.*pay/db`)
		got += s.onTerminal("user update bob --remove-team shop", `(?s)kmsd app revoke running.*kmsd user report keyless`)
		s.wantAbsent(result{out: got}, "revoke keyless")
	})
}

func TestAccessCaveatsAppearOnlyWhenTheyApply(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.line(0, "", "team create pay --own pay/", `cannot use: keys, secrets, parameters\.\n`, "--team pay --invite\n")
		s.line(0, "", "team create web --read-secrets web/", `cannot use: keys, secrets\.\n`, "No secret matches web/ yet")

		s.kmsd(0, "user create bob --team pay --auditor")
		const survives = "those still work"
		s.wantAbsent(s.kmsd(0, "user update bob --remove-auditor"), survives)
		s.kmsd(0, "user update bob --remove-team pay --team web", survives)
		s.wantAbsent(s.line(0, "yes\n", "team delete web", "Users: bob"), "Groups:")

		dir := t.TempDir()
		revoke := "revoke shop --yes --env-file " + filepath.Join(dir, "deploy", "env")
		mustWork(t, os.Mkdir(filepath.Join(dir, "deploy"), 0o700))
		s.app(0, "create shop --key shop")
		s.wantAbsent(s.app(0, revoke, "Restart the application"), "Do not commit")
		mustWork(t, os.Mkdir(filepath.Join(dir, ".git"), 0o700))
		s.app(0, revoke, "Do not commit")
	})
}
