package commandtest

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/fakeissuer"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

var writeRecord = regexp.MustCompile(`"eventName": ?"(Add|Attach|Create|Delete|Detach|Put|Remove|Tag|Untag|Update)`)

// wantNoWrites checks in the audit log that f attempts no write.
func (s *appSite) wantNoWrites(f func()) {
	s.t.Helper()
	count := func() int {
		return len(writeRecord.FindAllString(s.kmsd(0, "audit search --json --limit 0 --endpoint "+s.env["AWS_ENDPOINT_URL"]).out, -1))
	}
	before := count()
	f()
	if after := count(); before == 0 || after != before {
		s.t.Errorf("the audit log had %d writes, and now has %d", before, after)
	}
}

// withKey replaces $KEY in a line by the ARN of the key shop.
func (s *appSite) withKey(line string) string { return strings.ReplaceAll(line, "$KEY", s.key) }

// exact runs a line with --exact, and checks that it prints exactly these differences, in any order.
func (s *appSite) exact(code int, line string, want ...string) result {
	s.t.Helper()
	got := s.kmsd(code, s.withKey(line)+" --exact")
	var rows []string
	for row := range strings.Lines(got.out) {
		words := strings.Fields(row)
		rows = append(rows, words[0]+" "+strings.Join(words[3:], " "))
	}
	if !slices.Equal(slices.Sorted(slices.Values(rows)), slices.Sorted(slices.Values(want))) {
		s.t.Errorf("%s: got %q, want %q\n%s", line, rows, want, got.err)
	}
	return got
}

// converges checks that a line and its dry run print the differences, and that a repeat finds and writes nothing.
func (s *appSite) converges(line string, want ...string) result {
	s.t.Helper()
	s.wantNoWrites(func() { s.exact(cli.ExitDiffers, line+" --dry-run", want...) })
	got := s.exact(0, line, want...)
	s.wantNoWrites(func() { s.exact(0, line) })
	return got
}

// leaves checks that a line and its dry run report what is foreign, and write nothing.
func (s *appSite) leaves(line string, want ...string) {
	s.t.Helper()
	s.wantNoWrites(func() {
		s.exact(cli.ExitDiffers, line+" --dry-run", want...)
		s.exact(cli.ExitDiffers, line, want...)
	})
}

func (s *appSite) editPolicy(path string) {
	arn := "arn:aws:iam::" + s.account + ":policy/" + path
	s.do("iam:CreatePolicyVersion", appInput{"PolicyArn": arn, "PolicyDocument": s.allowing("kms:*"), "SetAsDefault": true}, nil)
}

const runByPay = "run by team pay, whose members can use all its rights"

func TestExactScriptSetsUpACompanyAndFindsDrift(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.useIssuer(firstIssuer)
		script := []string{
			"team create pay --own prod/pay/ --own staging/pay/ --read-secrets shared/ --group payers --require-claim amr=mfa",
			"team create web --own prod/web/ --key $KEY --write-parameters /web/",
			"team create ops --policy AdministratorAccess --policy IAMFullAccess",
			"app create checkout --read-secrets prod/pay/checkout/ --team pay",
			"app create job --key $KEY --subject job --audience kmsd --issuer " + secondIssuer,
			"user create bob --team pay --team web",
			"user create ada --admin",
		}
		run := func(code int, flags string) {
			t.Helper()
			for _, line := range script {
				got := s.kmsd(code, s.withKey(line)+" --exact"+flags)
				s.wantAbsent(got, "AKIA", "export ")
				if flags != "" && code == 0 && got.out+got.err != "" {
					t.Errorf("%s: got %+v, want no output", line, got)
				}
			}
		}
		auditor := s.kmsd(0, "user create audrey --auditor")
		s.wantNoWrites(func() { s.as(auditor, func() { run(cli.ExitDiffers, " --dry-run") }) })
		run(0, "")
		s.wantNoWrites(func() {
			run(0, "")
			s.as(auditor, func() { run(0, " --dry-run") })
		})
		for _, name := range []string{"checkout", "bob", "ada"} {
			var out struct {
				Keys []string `xml:"AccessKeyMetadata>member>AccessKeyId"`
			}
			s.do("iam:ListAccessKeys", appInput{"UserName": name}, &out)
			if len(out.Keys) > 0 {
				t.Errorf("%s has the access keys %v", name, out.Keys)
			}
		}

		s.all(0, "team update web --read-secrets prod/pay/", "user update bob --admin")
		s.do("iam:PutUserPolicy", appInput{"UserName": "checkout", "PolicyName": "more", "PolicyDocument": s.allowing("kms:*")}, nil)
		s.as(auditor, func() {
			s.exact(cli.ExitDiffers, script[1]+" --dry-run", "- secret prod/pay/")
			s.exact(cli.ExitDiffers, script[3]+" --dry-run", "! also has inline policy more")
			s.exact(cli.ExitDiffers, script[5]+" --dry-run", "- rights admin")
			s.kmsd(cli.ExitDiffers, script[5]+" --exact --dry-run --json", `"change": "-"`, `"value": "admin"`)
			s.kmsd(cli.ExitRefused, s.withKey(script[1])+" --exact", "not authorized")
		})
		s.converges(script[1], "- secret prod/pay/")
		s.converges(script[5], "- rights admin")
	})
}

func TestExactLeavesCredentialsToRotate(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.all(cli.ExitUsage, "user create bob --exact --admin --invite", "app create shop --exact --key "+s.key+" --env-file "+t.TempDir()+"/env",
			"user create bob --exact", "app create shop --exact", "team create pay --exact")
		s.all(cli.ExitFailed, "user create bob --exact --team absent", "app create shop --exact --key "+s.key+" --team absent")
		s.wantNoIdentities()

		s.converges("team create pay --key $KEY", "+ name pay", "+ key shop")
		s.converges("app create shop --key $KEY", "+ name shop", "+ key shop")
		s.converges("user create eve --team pay", "+ name eve", "+ team pay")
		app, eve := s.app(0, "rotate shop"), s.kmsd(0, "user rotate eve")
		s.converges("app create shop --key $KEY --read-parameters /a/", "+ parameter /a/")
		s.converges("user create eve --team pay --auditor", "+ rights auditor")
		s.wantWorking(true, app, eve)
		s.converges("app create shop --no-rights", "- key shop", "- parameter /a/")
		s.converges("user create eve --no-rights", "- team pay", "- rights auditor")
		s.wantWorking(false, app, eve)

		_, advice, _ := strings.Cut(s.kmsd(0, "user create bob --exact --team pay").err, "To invite bob: kmsd ")
		bob := &invitee{s.newLaptop(), s, "bob", s.env["AWS_ENDPOINT_URL"], s.kmsd(0, advice+" --yes").out}
		s.wantNoWrites(func() { s.exact(0, "user create bob --team pay") })
		bob.mustAccept()
		s.wantNoWrites(func() { s.exact(0, "user create bob --team pay") })
	})
}

func TestExactChangesATeamAndItsGroups(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.useIssuer(firstIssuer)
		signIn := func(group string) result { return s.signIn("carol", map[string]any{"groups": []string{group}}) }
		s.kmsd(0, "team create shop --own a/ --policy KmsdAuditor --group old --read-secrets x/")
		bob := s.kmsd(0, "user create bob --team shop")
		s.converges("team create shop --own a/b/ --key $KEY --group new", "- owns a/", "+ owns a/b/", "- policy KmsdAuditor",
			"- secret x/", "+ key shop", "- group old at "+firstIssuer, "+ group new at "+firstIssuer)
		s.wantWorking(true, bob, signIn("new"))
		s.wantWorking(false, signIn("old"))
		s.converges("team create shop --own a/b/ --key $KEY --group new --require-claim amr=mfa", "+ required claim amr=mfa")
		s.wantWorking(false, signIn("new"))

		s.kmsd(0, "team update shop --own far/ --region eu-north-1")
		s.converges("team create shop --key $KEY --own eu-north-1:far/", "- owns a/b/", "- required claim amr=mfa",
			"- group new at "+firstIssuer, "- groups claim groups", "- audience kmsd")
		s.kmsd(0, "team show shop", "far/ in eu-north-1", "bob")
		s.converges("team create shop --key $KEY", "- owns eu-north-1:far/")
		s.as(bob, func() { s.kmsd(cli.ExitRefused, "key create far/a --region eu-north-1") })
		s.kmsd(0, "key create far/old --region eu-north-1")
		s.kmsd(0, "team create shop --exact --key "+s.key+" --own eu-north-1:far/", "the team gets these keys", "far/old")
		s.as(bob, func() { s.kmsd(0, "key create far/a --region eu-north-1") })
		s.kmsd(cli.ExitUsage, "team create shop --exact --own north:far/", "write a prefix")
		s.exact(0, "team create shop --key $KEY", "- owns eu-north-1:far/")
		s.kmsd(0, "team update shop --own eu-north-1:far/")
		s.kmsd(cli.ExitUsage, "team update shop --own eu-north-1:far/ --remove-own far/ --region eu-north-1", "the same prefix")
		s.kmsd(0, "team update shop --remove-own eu-north-1:far/", "the team loses these keys", "far/old")
		s.as(bob, func() { s.kmsd(cli.ExitRefused, "key create far/b --region eu-north-1") })

		s.kmsd(0, "team create web --own web/")
		s.wantNoWrites(func() { s.kmsd(cli.ExitUsage, "team create shop --exact --own web/", "only one owner") })
		s.kmsd(0, "key share shop --team shop")
		s.exact(cli.ExitDiffers, "team create shop --no-rights", "- key shop", "! still usable key shop")
	})
}

func TestExactChangesRolesAndLiftsNoBlock(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		const job = "app create ci --key $KEY --audience a --github o/r --branch "
		const subject = "subject repo:o/r:ref:refs/heads/"
		s.converges(job+"main", "+ name ci", "+ key shop", "+ oidc provider "+gitHubIssuer+" for a", "+ issuer "+gitHubIssuer,
			"+ audience a", "+ "+subject+"main", "+ branch refs/heads/main")
		s.converges(job+"next", "- "+subject+"main", "- branch refs/heads/main", "+ "+subject+"next", "+ branch refs/heads/next")
		const pod = "app create pod --key $KEY --audience a --kubernetes shop/web --issuer https://k8s.invalid:443"
		s.kmsd(0, s.withKey(pod))
		s.wantNoWrites(func() { s.exact(0, pod) })
		s.do("iam:DeleteOpenIDConnectProvider", appInput{"OpenIDConnectProviderArn": "arn:aws:iam::" + s.account + ":oidc-provider/k8s.invalid"}, nil)
		s.converges(pod, "+ oidc provider https://k8s.invalid:443 for a")

		s.app(0, "revoke ci --yes")
		s.converges(job+"next --read-secrets a/", "+ secret a/")
		s.app(0, "show ci", "subject is blocked")

		revoked := s.app(0, "create shop --key shop")
		s.app(0, "revoke shop --yes")
		s.wantNoWrites(func() {
			s.exact(0, "app create shop --key $KEY")
			s.app(cli.ExitUsage, "create ci --exact --key "+s.key, "cannot change between")
			s.app(cli.ExitUsage, "create shop --exact --key "+s.key+" --github o/r --branch main", "cannot change between")
		})
		s.wantWorking(false, revoked)

		nobody := `{"Version":"2012-10-17","Statement":{"Effect":"Deny","Principal":{"AWS":"*"},"Action":"sts:*"}}`
		s.do("iam:UpdateAssumeRolePolicy", appInput{"RoleName": "pod", "PolicyDocument": nobody}, nil)
		s.leaves(pod, "! edited trust policy")
		s.leaves("app create pod --key $KEY --audience kmsd --subject a --issuer "+secondIssuer+" --issuer-ca "+s.created.CAFile, "! edited trust policy")
		s.kmsd(0, "team create pay --key shop")
		s.do("iam:UpdateAssumeRolePolicy", appInput{"RoleName": "team-pay", "PolicyDocument": nobody}, nil)
		s.leaves("team create pay --key $KEY", "! edited trust policy")

		denyAll := strings.Replace(s.allowing("*"), "Allow", "Deny", 1)
		s.do("iam:CreatePolicy", appInput{"PolicyName": "Stop", "PolicyDocument": denyAll}, nil)
		s.kmsd(0, "team create web --key shop --policy Stop")
		s.leaves("team create web --key $KEY", "! also has policy Stop")
		s.kmsd(0, "user create bob --team web --invite")
		s.do("iam:PutUserPolicy", appInput{"UserName": "bob", "PolicyName": "kmsd-person", "PolicyDocument": denyAll}, nil)
		s.leaves("user create bob --team web", "! also has inline policy kmsd-person")
	})
}

func TestExactMovesAnApplicationBetweenTeams(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.all(0, "team create pay --no-rights", "team create web --no-rights", "app create shop --key shop --team web")
		bob, eve := s.kmsd(0, "user create bob --team pay"), s.kmsd(0, "user create eve --team web")
		s.converges("app create shop --key $KEY --team pay", "- run by team web", "+ "+runByPay)
		s.as(bob, func() { s.app(0, "show shop") })
		s.as(eve, func() { s.app(cli.ExitRefused, "show shop") })
		s.wantNoWrites(func() { s.exact(0, "team create pay --no-rights") })
		s.converges("app create shop --key $KEY", "- run by team pay")

		s.do("iam:AttachUserPolicy", appInput{"UserName": "shop", "PolicyArn": "arn:aws:iam::aws:policy/AdministratorAccess"}, nil)
		s.leaves("app create shop --key $KEY --team pay", "! also has AdministratorAccess", "! not handed to team pay, which could gain any right")
		s.as(bob, func() { s.app(cli.ExitRefused, "rotate shop") })
	})
}

func TestExactLeavesForeignPolicies(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		const readOnly = "arn:aws:iam::aws:policy/ReadOnlyAccess"
		s.all(0, "team create pay --own pay/ --key shop", "user create bob --team pay", "app create shop --key shop", "app create twin --key shop")
		s.do("iam:CreateGroup", appInput{"GroupName": "others"}, nil)
		s.do("iam:AddUserToGroup", appInput{"GroupName": "others", "UserName": "bob"}, nil)
		s.do("iam:AttachUserPolicy", appInput{"UserName": "bob", "PolicyArn": readOnly}, nil)
		s.do("iam:PutUserPermissionsBoundary", appInput{"UserName": "bob", "PermissionsBoundary": readOnly}, nil)
		foreign := []string{"! also has group others", "! also has ReadOnlyAccess", "! permissions boundary ReadOnlyAccess"}
		s.exact(cli.ExitDiffers, "user create bob --auditor", append(foreign, "- team pay", "+ rights auditor")...)
		s.leaves("user create bob --auditor", foreign...)

		s.editPolicy("kmsd-app/kmsd-app-shop")
		s.leaves("app create shop --no-rights", "! edited policy kmsd-app-shop")
		s.do("iam:AttachGroupPolicy", appInput{"GroupName": "others", "PolicyArn": "arn:aws:iam::" + s.account + ":policy/kmsd-app/kmsd-app-twin"}, nil)
		s.leaves("app create twin --no-rights", "! also attached elsewhere policy kmsd-app-twin")

		s.all(0, "team create model --read-parameters /a/", "app create copy --read-parameters /a/")
		s.storePolicy(s.appPolicy("copy"), s.storedPolicy("arn:aws:iam::"+s.account+":policy/kmsd-team/kmsd-team-model"))
		s.leaves("app create copy --read-parameters /a/", "! edited policy kmsd-app-copy")

		prefixPolicy := "kmsd-own-" + testRegion + "-pay"
		s.editPolicy("kmsd-own/" + prefixPolicy)
		s.do("iam:AttachGroupPolicy", appInput{"GroupName": "team-pay", "PolicyArn": readOnly}, nil)
		s.do("iam:PutRolePolicy", appInput{"RoleName": "team-pay", "PolicyName": "more", "PolicyDocument": s.allowing("kms:*")}, nil)
		s.do("iam:AddUserToGroup", appInput{"GroupName": "team-pay", "UserName": "shop"}, nil)
		foreign = []string{"! edited policy " + prefixPolicy, "! also has ReadOnlyAccess", "! also has inline policy more", "! member app shop"}
		s.leaves("team create pay --own pay/ --key $KEY", foreign...)
		s.exact(cli.ExitDiffers, "team create pay --key $KEY --read-secrets a/", append(foreign, "+ secret a/")...)
		s.leaves("team create pay --key $KEY --read-secrets a/", foreign...)

		s.kmsd(0, "team create web --no-rights")
		s.do("iam:AttachGroupPolicy", appInput{"GroupName": "team-web", "PolicyArn": readOnly}, nil)
		_, advice, _ := strings.Cut(s.exact(cli.ExitDiffers, "team create web --no-rights", "! also has ReadOnlyAccess").err, "To detach it: kmsd ")
		advice, _, _ = strings.Cut(advice, "\n")
		s.kmsd(0, advice)
		s.exact(0, "team create web --no-rights")
	})
}

func TestExactKeepsTheCallersAdministration(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.useIssuer(firstIssuer)
		const admins = "team create shop --policy AdministratorAccess"
		s.all(0, admins+" --group a", "team create pay --no-rights")
		ada, dan := s.kmsd(0, "user create ada --admin --team pay"), s.kmsd(0, "user create dan --team shop")
		carol := s.signIn("carol", map[string]any{"groups": []string{"a"}})
		const job = "app create job --no-rights --audience kmsd --issuer " + firstIssuer + " --subject "
		s.kmsd(0, job+"a")
		s.do("iam:AttachRolePolicy", appInput{"RoleName": "job", "PolicyArn": "arn:aws:iam::aws:policy/AdministratorAccess"}, nil)
		claims := map[string]any{"iss": firstIssuer, "aud": "kmsd", "sub": "a", "iat": time.Now().Unix(), "exp": time.Now().Unix() + 600}
		pipeline := s.session("sts:AssumeRoleWithWebIdentity", appInput{
			"RoleArn": "arn:aws:iam::" + s.account + ":role/kmsd-app/job", "RoleSessionName": "any",
			"WebIdentityToken": fakeissuer.SignJWT(t, map[string]any{"alg": "EdDSA", "kid": "a"}, claims, issuerKey),
		})
		s.wantNoWrites(func() {
			for line, caller := range map[string]result{
				"user create ada --team pay":                  ada,
				"user create dan --team pay":                  dan,
				"team create shop --key pay/ --group a":       dan,
				"team create shop --no-rights --group a":      carol,
				admins + " --group b":                         carol,
				admins + " --group a --require-claim amr=mfa": carol,
				job + "b": pipeline,
				strings.Replace(job, firstIssuer, secondIssuer, 1) + "a --issuer-ca " + s.created.CAFile: pipeline,
			} {
				s.as(caller, func() {
					s.kmsd(cli.ExitUsage, line+" --exact --dry-run", "your own administration")
					s.kmsd(cli.ExitUsage, line+" --exact", "your own administration")
				})
			}
		})
		s.do("iam:PutUserPolicy", appInput{
			"UserName": "dan", "PolicyName": "blind", "PolicyDocument": strings.Replace(s.allowing("iam:ListAttachedGroupPolicies"), "Allow", "Deny", 1),
		}, nil)
		s.wantNoWrites(func() {
			s.as(dan, func() {
				s.kmsd(cli.ExitRefused, "user create dan --exact --team pay", "could not check whether you would lose")
			})
		})
		s.do("iam:DeleteUserPolicy", appInput{"UserName": "dan", "PolicyName": "blind"}, nil)

		// Inline policies count too, but only if they give administration. An instance profile gives nothing.
		s.do("iam:DetachRolePolicy", appInput{"RoleName": "job", "PolicyArn": "arn:aws:iam::aws:policy/AdministratorAccess"}, nil)
		s.do("iam:CreateInstanceProfile", appInput{"InstanceProfileName": "job"}, nil)
		s.do("iam:AddRoleToInstanceProfile", appInput{"InstanceProfileName": "job", "RoleName": "job"}, nil)
		s.kmsd(0, "team create ops --no-rights --group c")
		eve := s.kmsd(0, "user create eve --team ops")
		claims["groups"] = []string{"c"}
		fay := s.session("sts:AssumeRoleWithWebIdentity", appInput{
			"RoleArn": s.teamRole("ops"), "RoleSessionName": "any",
			"WebIdentityToken": fakeissuer.SignJWT(t, map[string]any{"alg": "EdDSA", "kid": "a"}, claims, issuerKey),
		})
		s.do("iam:PutGroupPolicy", appInput{"GroupName": "team-pay", "PolicyName": "own", "PolicyDocument": s.allowing("kms:ListKeys")}, nil)
		s.do("iam:PutGroupPolicy", appInput{"GroupName": "team-ops", "PolicyName": "own", "PolicyDocument": s.allowing("*")}, nil)
		for _, name := range []string{"job", "team-ops"} {
			s.do("iam:PutRolePolicy", appInput{"RoleName": name, "PolicyName": "own", "PolicyDocument": s.allowing("*")}, nil)
		}
		s.wantNoWrites(func() {
			for line, caller := range map[string]result{job + "b": pipeline, "user create eve --team pay": eve, "team create ops --no-rights --group d": fay} {
				s.as(caller, func() { s.kmsd(cli.ExitUsage, line+" --exact", "this could end your own administration") })
			}
		})

		s.as(carol, func() { s.exact(0, admins+" --group a --group b", "+ group b at "+firstIssuer) })
		s.as(dan, func() { s.exact(0, admins+" --group b", "- group a at "+firstIssuer) })
		s.as(ada, func() {
			s.exact(0, "user create ada --admin", "- team pay")
			s.exact(0, "user create dan --no-rights", "- team shop")
			s.exact(0, "team create shop --no-rights --group b", "- policy AdministratorAccess")
		})
	})
}
