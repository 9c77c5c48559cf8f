package commandtest

import (
	"net/http"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

// followRemedy runs the first command that a finding suggests.
func (s *appSite) followRemedy(r result) {
	s.t.Helper()
	_, rest, _ := strings.Cut(r.err, "\n  kmsd ")
	line, _, _ := strings.Cut(rest, "\n")
	s.kmsd(0, line)
}

func (s *appSite) denyDecrypt(principal string) {
	policy := `{"Statement":[{"Effect":"Allow","Principal":{"AWS":"` + s.account + `"},"Action":"kms:*","Resource":"*"},` +
		`{"Sid":"Never","Effect":"Deny","Principal":{"AWS":"` + principal + `"},"Action":"kms:Decrypt","Resource":"*"}]}`
	s.do("kms:PutKeyPolicy", appInput{"KeyId": s.key, "Policy": policy}, nil)
}

func TestShareWithAnApplication(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		file := testtext.WriteFile(t, "ledger")
		job := s.app(0, "create job --no-rights")
		s.wantWorking(false, job)
		s.kmsd(0, "key share shop --app job --only decrypt")
		s.kmsd(0, "key share shop --app job --only encrypt", "replaces the share of app job (only decrypt)")
		s.kmsd(2, "key share shop --app job --only encrypt --only decrypt")
		s.as(job, func() {
			s.kmsd(0, "encrypt --key shop -o "+file+".enc "+file)
			s.kmsd(1, "decrypt "+file+".enc", "no permission")
			s.kmsd(3, "key share shop --app job")
		})
		s.kmsd(0, "key show shop --json", `"name": "job"`, `"level": "encrypt"`)
		s.all(2, "key share shop", "key share shop --app job --only sign --admin", "key share shop --app job --only=", "app update job --no-rights")
		s.all(3, "key share shop --app nobody", "key unshare shop --user nobody", "key share shop --app job --only sign")

		s.app(0, "update job --key shop")
		s.kmsd(1, "key share shop --app job --only encrypt", "Decrypt, ReEncryptFrom")
		s.app(2, "update job --remove-key shop", "--no-rights")
		s.app(1, "update job --remove-key shop --no-rights --json", `"warnings"`, "kmsd key unshare "+s.key+" --app job")
		s.wantWorking(true, job)
		s.kmsd(0, "key unshare shop --app job", "Removed the share of shop with app job.")
		s.kmsd(0, "key unshare shop --app job", "shop was not shared with app job.")
		s.wantWorking(false, job)
	})
}

func TestRemoveKeyFailsWhileAccessRemains(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(_ *testing.T, s *appSite) {
		job := s.app(0, "create job --key shop --read-secrets a/")
		s.kmsd(0, "team create pay --key shop --read-secrets a/")
		bob := s.kmsd(0, "user create bob --team pay")
		for _, c := range []struct {
			update, holder string
			credential     result
		}{{"app update job", "--app job", job}, {"team update pay", "--team pay", bob}} {
			s.all(0, "key share shop "+c.holder, c.update+" --remove-key shop --key shop", c.update+" --remove-secret a/ --read-secrets b/")
			s.kmsd(0, c.update+" --remove-key shop --dry-run", "does not check whether access")
			for range 2 {
				s.kmsd(1, c.update+" --remove-key shop", "access to "+s.key+" remains", "kmsd key unshare "+s.key+" "+c.holder)
			}
			s.wantWorking(true, c.credential)
			s.all(0, "key unshare shop "+c.holder, c.update+" --remove-key shop")
			s.wantWorking(false, c.credential)
		}
		grantee := "arn:aws:iam::" + s.account + ":user/kmsd-app/job"
		s.do("kms:CreateGrant", appInput{"KeyId": s.key, "GranteePrincipal": grantee, "Operations": []string{"Decrypt"}}, nil)
		s.wantAbsent(s.app(1, "update job --remove-key shop", "RevokeGrant"), "unshare")
	})
}

func TestUnshareSaysWhichSharesExisted(t *testing.T) {
	withAppSite(t, func(_ *testing.T, s *appSite) {
		s.all(0, "app create job --no-rights", "app create idle --no-rights", "key share shop --app job")
		s.kmsd(0, "key unshare shop --app job --admin", "shop was not shared with app job (administration).")
		s.kmsd(0, "key unshare shop --app job --app idle", "Removed the share of shop with app job.", "shop was not shared with app idle.")
		s.kmsd(0, "key share shop --app job")
		s.kmsd(0, "key unshare shop --app JOB", "Removed any share of shop with app JOB.")
	})
}

func TestRemediesOfUnshareEndTheAccess(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.all(0, "team create pay --no-rights", "team create ops --key shop", "app create job --key shop")
		bob := s.kmsd(0, "user create bob --no-rights")
		s.kmsd(0, "user update bob --team pay")
		for _, c := range []struct{ give, holder string }{
			{"key share shop --user bob --admin", "--team pay"},
			{"user update bob --team ops", "--user bob"},
			{"user update bob --admin", "--user bob"},
			{"team update pay --key shop", "--team pay"},
			{"team update pay --policy KmsdKeyAdministrator", "--team pay"},
			{"key share shop --team pay", "--user bob"},
		} {
			s.kmsd(0, c.give)
			s.wantWorking(true, bob)
			s.followRemedy(s.kmsd(1, "key unshare shop "+c.holder, "access remains"))
			s.kmsd(0, "key unshare shop "+c.holder)
			s.wantWorking(false, bob)
		}
		s.followRemedy(s.kmsd(1, "key unshare shop --app job"))
		s.newSecret("db", s.key)
		s.app(0, "update job --secret db")
		s.kmsd(0, "key unshare shop --app job", "still allowed to read these secrets under the key: db.")
		s.kmsd(0, "explain --who Decrypt shop", "only through secrets")
		s.kmsd(0, "explain --who PutKeyPolicy shop", ":root")
	})
}

func TestUnshareStandsIfItsCheckFails(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		job := s.app(0, "create job --no-rights")
		s.kmsd(0, "key share shop --app job")
		s.env["AWS_ENDPOINT_URL"] = s.proxyThrough(func(_ string, node http.Handler, w http.ResponseWriter, r *http.Request) {
			r.URL.Path = strings.Replace(r.URL.Path, "/check", "/unknown", 1)
			node.ServeHTTP(w, r)
		})
		s.kmsd(1, "key unshare shop --app job", "removed, but not checked")
		s.wantWorking(false, job)
		s.app(0, "update job --remove-key shop", "could not check", "kmsd key unshare")
	})
}

func TestTeamShowCoversLocalMembers(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.newSecret("db", s.key)
		s.all(0, "team create pay --key shop --secret db", "user create bob --team pay", "user create ann --team pay")
		s.wantAbsent(s.kmsd(0, "team show pay"), "Warning")
		s.denyDecrypt(s.teamRole("pay"))
		s.kmsd(0, "team show pay", "for single sign-on members", "does not apply to the local members ann, bob")
		s.denyDecrypt("arn:aws:iam::" + s.account + ":user/kmsd-user/bob")
		shown := s.kmsd(0, "team show pay", "kms:Decrypt to the local members bob.", "GetSecretValue to the local members bob.")
		s.wantAbsent(shown, "single sign-on")
		s.kmsd(1, "key share shop --team pay", "bob of team pay is refused by statement 2 (Never)", "Terraform")
	})
}
