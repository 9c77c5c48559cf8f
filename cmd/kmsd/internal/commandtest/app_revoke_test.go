package commandtest

import (
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/fakeissuer"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

func (s *appSite) keyID(credential result) string {
	return s.exportsOf(credential)["AWS_ACCESS_KEY_ID"]
}

func (s *appSite) tagUser(name, key, value string) {
	s.t.Helper()
	s.do("iam:TagUser", appInput{"UserName": name, "Tags": []appInput{{"Key": key, "Value": value}}}, nil)
}

// newRoleFor creates a role that may use every key, and returns the input with which a principal assumes it.
func (s *appSite) newRoleFor(name, principal string) appInput {
	prefix := "arn:aws:iam::" + s.account + ":"
	trust := policyOf(appInput{"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": appInput{"AWS": prefix + principal}})
	s.do("iam:CreateRole", appInput{"RoleName": name, "AssumeRolePolicyDocument": trust}, nil)
	s.do("iam:PutRolePolicy", appInput{"RoleName": name, "PolicyName": "keys", "PolicyDocument": s.allowing("kms:*")}, nil)
	return appInput{"RoleArn": prefix + "role/" + name, "RoleSessionName": "thief"}
}

func (s *appSite) sessionOf(credential result, action string, in appInput) (session result) {
	s.as(credential, func() { session = s.session(action, in) })
	return session
}

func TestRevokeEndsALeakOnAFollower(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		path := filepath.Join(t.TempDir(), "env")
		s.saveEnvFile(path, "PORT=80\n")
		s.newSecret("shop/db", s.key)
		s.newSecret("shop/unread", s.key)
		s.app(0, "create shop --key shop --read-secrets shop/ --write-parameters /shop/ --env-file "+path)
		s.kmsd(0, "key share shop --app shop")
		leaked, second, other := savedIn(path), s.app(0, "rotate shop"), s.app(0, "create other --key shop")
		session := s.sessionOf(leaked, "sts:GetSessionToken", appInput{})
		follower := " --endpoint https://" + s.joined().api
		time.Sleep(time.Minute)
		s.asRoot()
		s.as(session, func() { s.all(0, "secret get shop/db", "parameter put /shop/planted"+s.valueFlag("x")) })

		revoke := "revoke " + s.keyID(leaked) + " --env-file " + path + follower
		s.app(0, revoke+" --dry-run", "shop/db", s.keyID(second))
		s.line(cli.ExitUsage, "no\n", "app "+revoke)
		s.wantWorking(true, leaked, second, session)

		got := s.app(0, revoke+" --yes", "shop/db", "/shop/planted", "FIRST USE", "Restart the application", s.keyID(second))
		next := savedIn(path)
		s.wantAbsent(got, "shop/unread", "stops working", "earlier release", s.exportsOf(next)["AWS_SECRET_ACCESS_KEY"])
		s.wantWorking(false, leaked, second, session)
		s.app(cli.ExitFailed, revoke+" --yes", "nothing was changed", "kmsd audit search --principal "+s.keyID(leaked))
		s.wantWorking(true, next, other)
		if savedIn(path) != next || !strings.HasPrefix(next.out, "PORT=80\n") {
			t.Error("the file has lost a line, or a repeated ID has changed it")
		}
	})
}

func TestRevokeLeavesOtherCredentialsAlone(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		app, person := s.app(0, "create shop --key shop"), s.kmsd(0, "user create bob --admin")
		session := s.sessionOf(app, "sts:GetSessionToken", appInput{})
		renamed := s.app(0, "create old --key shop")
		s.do("iam:UpdateUser", appInput{"UserName": "old", "NewPath": "/"}, nil)
		for id, next := range map[string]string{
			s.keyID(person): "kmsd user delete bob", s.keyID(session): "kmsd app revoke NAME", s.created.AccessKeyID: "reset-root",
			s.keyID(renamed): "aws iam delete-access-key --user-name old", "AKIA" + strings.Repeat("A", 16): "another account", "shpo": "kmsd app list",
			"bob": "kmsd user",
		} {
			s.app(cli.ExitFailed, "revoke --yes "+id, next)
		}
		s.as(person, func() { s.app(cli.ExitFailed, "revoke --yes "+s.keyID(person), "login --rotate") })
		s.as(app, func() { s.app(cli.ExitFailed, "revoke --yes "+s.keyID(app), "may still work", "This shell has") })
		s.wantWorking(true, app, person, session, renamed)
	})
}

func TestNeitherAFileNorALockDelaysARevocation(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		dir := t.TempDir()
		path, foreign := dir+"/env", dir+"/foreign"
		s.app(0, "create shop --key shop --env-file "+path)
		s.app(0, "create other --key shop --env-file "+foreign)
		for _, bad := range []string{"", dir, dir + "/no/env", foreign, testtext.WriteFile(t, "A\x00=\x001\x00")} {
			leaked := savedIn(path)
			revoke := "app revoke shop --env-file=" + bad
			s.wantAbsent(s.line(cli.ExitFailed, "yes\n", revoke, "(?s)no new access key.*Continue.*To repeat the report.*kmsd app rotate shop"), "Nothing was changed")
			s.wantWorking(false, leaked)
			s.wantAbsent(s.app(0, "show shop"), "AKIA")
			s.app(0, "rotate shop --env-file "+path)
			s.wantWorking(true, savedIn(path), savedIn(foreign))
		}
		s.tagUser("shop", "kmsd:app-old-key", s.keyID(savedIn(foreign)))
		s.app(cli.ExitUsage, "rotate shop --env-file "+foreign, "someone else's")

		s.tagUser("shop", "kmsd:app-lock-held", "")
		done := make(chan result)
		go func() { done <- s.run("app", "revoke", "shop", "--yes", "--env-file", path) }()
		time.Sleep(5 * time.Second)
		s.wantAbsent(s.app(0, "show shop"), "AKIA")
		s.wantPrinted(<-done, 0, "")
		s.wantWorking(true, savedIn(path))
	})
}

func TestRevokeCanBeRepeatedAfterEachStep(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		c := newAppCutter(s)
		path := filepath.Join(t.TempDir(), "env")
		c.app(0, "create shop --key shop --env-file "+path)
		for step, done := 0, false; !done; step++ {
			leaked, second := savedIn(path), c.app(0, "rotate shop")
			done = c.cut(step, "revoke "+c.keyID(leaked)+" --yes --env-file "+path).code == 0
			if (done && step < 12) || (c.works(second) && !c.works(leaked)) {
				t.Fatalf("step %d interrupted nothing, or the leaked ID no longer leads to a key that works", step)
			}
			if !done {
				c.app(0, "revoke shop --yes --env-file "+path)
			}
			c.wantWorking(false, leaked, second)
			c.wantKeys(step, savedIn(path))
		}
	})
}

func TestRevokeDeletesAKeyThatAppearsMeanwhile(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.app(0, "create shop --key shop")
		var replacements atomic.Int32
		endpoint := s.proxyThrough(func(action string, node http.Handler, w http.ResponseWriter, r *http.Request) {
			if action == "DeleteAccessKey" && replacements.Add(-1) >= 0 {
				s.do("iam:CreateAccessKey", appInput{"UserName": "shop"}, nil)
			}
			node.ServeHTTP(w, r)
		})
		replacements.Store(100)
		s.app(cli.ExitFailed, "revoke shop --yes --endpoint "+endpoint, "may still work")
		replacements.Store(2)
		s.app(0, "revoke shop --yes --endpoint "+endpoint)
		s.wantAbsent(s.app(0, "show shop"), "AKIA")
	})
}

func TestRevokeFailsIfAccessMayRemain(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		leaked := s.app(0, "create shop --key shop")
		s.do("iam:PutUserPolicy", appInput{"UserName": "shop", "PolicyName": "all", "PolicyDocument": s.allowing("*")}, nil)
		var planted result
		s.as(leaked, func() { planted = s.kmsd(0, "user create thief --admin") })
		s.app(cli.ExitFailed, "revoke shop --yes", s.keyID(planted), "still work")
		s.all(0, "user delete thief --yes", "app revoke shop --yes")
		var grant struct{ GrantId string }
		s.as(s.app(0, "rotate shop"), func() {
			in := appInput{"KeyId": s.key, "GranteePrincipal": "arn:aws:iam::" + s.account + ":root", "Operations": []string{"Decrypt"}}
			mustWork(t, s.api().Call(t.Context(), "kms:CreateGrant", in, &grant))
		})
		s.app(cli.ExitFailed, "revoke shop --yes", grant.GrantId)
		s.do("kms:RevokeGrant", appInput{"KeyId": s.key, "GrantId": grant.GrantId}, nil)

		createKey := sync.OnceFunc(func() { s.app(0, "rotate shop") })
		endpoint := s.proxyThrough(func(action string, node http.Handler, w http.ResponseWriter, r *http.Request) {
			if action == "UntagUser" { // the first call for the lock
				createKey()
			}
			if r.URL.Path == "/v1/people/report" {
				w.WriteHeader(http.StatusServiceUnavailable)
				return
			}
			node.ServeHTTP(w, r)
		})
		s.app(cli.ExitFailed, "revoke shop --yes --endpoint "+endpoint, "the report is incomplete")
		path := filepath.Join(t.TempDir(), "env")
		s.app(cli.ExitFailed, "revoke shop --yes --env-file "+path+" --endpoint "+endpoint, "somebody else has created")
		s.wantWorking(false, leaked, savedIn(path))
	})
}

func TestRevokePrintsTheDenyForSurvivingSessions(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		leaked := s.app(0, "create shop --key shop")
		deploy := s.newRoleFor("deploy", "user/kmsd-app/shop")
		first := s.sessionOf(leaked, "sts:AssumeRole", deploy)
		chained := s.sessionOf(first, "sts:AssumeRole", s.newRoleFor("next", "role/deploy"))
		got := s.app(cli.ExitFailed, "revoke shop --yes")
		s.wantWorking(false, leaked)
		s.wantWorking(true, first, chained)
		ada := s.kmsd(0, "user create ada --no-rights")
		oneRegion := policyOf(allowStatement("*", "*", "StringEquals", "aws:RequestedRegion", "us-east-1"))
		s.do("iam:PutUserPolicy", appInput{"UserName": "ada", "PolicyName": "east", "PolicyDocument": oneRegion}, nil)
		s.as(ada, func() { s.app(0, "revoke shop --yes --region us-east-1", "may lack role sessions") })
		s.kmsd(0, "user report shop", "put-role-policy --role-name next")
		printed := regexp.MustCompile(`put-role-policy --role-name (\S+) --policy-name (\S+) --policy-document '(.*)' --endpoint-url https`)
		for _, words := range printed.FindAllStringSubmatch(got.err, -1) {
			s.do("iam:PutRolePolicy", appInput{"RoleName": words[1], "PolicyName": words[2], "PolicyDocument": words[3]}, nil)
		}
		s.wantWorking(false, first, chained)
		s.app(0, "revoke shop --yes", "already denies")
		s.wantWorking(true, s.sessionOf(s.app(0, "rotate shop"), "sts:AssumeRole", deploy))
		s.wantAbsent(s.app(cli.ExitFailed, "revoke shop --yes", "--role-name deploy"), "--role-name next")
	})
}

func TestRevokeBlocksTheSubjectOfARole(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.newSecret("db", s.key)
		branches := map[string]string{"ci": "main", "twin": "main", "other": "next"}
		for name, branch := range branches {
			s.app(0, "create "+name+" --key shop --secret db --audience a --github o/r --branch "+branch)
		}
		job := func(name string) result {
			now := time.Now().Unix()
			claims := map[string]any{"iss": gitHubIssuer, "aud": "a", "sub": "repo:o/r:ref:refs/heads/" + branches[name], "iat": now, "exp": now + 300}
			token := fakeissuer.SignJWT(t, map[string]any{"alg": "ES256", "kid": "one"}, claims, s.issuerKey)
			role := "arn:aws:iam::" + s.account + ":role/kmsd-app/" + name
			return s.session("sts:AssumeRoleWithWebIdentity", appInput{"RoleArn": role, "RoleSessionName": "job", "WebIdentityToken": token})
		}
		leaked, twin, other := job("ci"), job("twin"), job("other")
		chained := s.sessionOf(leaked, "sts:AssumeRole", s.newRoleFor("deploy", "role/kmsd-app/ci"))
		s.as(leaked, func() { s.kmsd(0, "secret get db") })
		s.app(cli.ExitFailed, "rotate ci", "kmsd app revoke ci")
		s.app(0, "revoke ci --dry-run", "stop too: twin.")
		s.wantWorking(true, leaked, twin, chained)

		got := s.line(0, "yes\n", "app revoke ci --env-file /no/such/file", `secret +db `, "FIRST USE")
		s.wantWorking(false, leaked, twin, chained, job("ci"))
		_, unblock, _ := strings.Cut(got.err, "has expired, run: kmsd ")
		s.app(0, "show ci", "subject is blocked")
		s.kmsd(0, unblock)
		s.wantAbsent(s.app(0, "show ci"), "blocked")
		time.Sleep(time.Second)
		s.wantWorking(false, leaked, chained)
		before := job("ci")
		s.wantWorking(true, before)

		const blockFormer = "user block repo:o/r:ref:refs/heads/main --exact --issuer " + gitHubIssuer
		s.app(0, "update ci --github o/r --branch narrower", blockFormer)
		s.app(cli.ExitFailed, "revoke ci --yes", blockFormer)
		s.all(0, blockFormer+" --yes", "app revoke ci --yes")
		s.wantWorking(false, before)
		s.app(0, "delete ci --yes")

		trust := policyOf(appInput{"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": appInput{"AWS": s.account}})
		s.do("iam:UpdateAssumeRolePolicy", appInput{"RoleName": "other", "PolicyDocument": trust}, nil)
		s.app(cli.ExitFailed, "revoke other --yes", "kmsd user block")
		s.wantWorking(true, other)
	})
}
