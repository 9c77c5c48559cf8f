package commandtest

import (
	"regexp"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/fakeissuer"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

func TestAppDeleteNamesSurvivingSessions(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		assume := func(name string) result {
			return s.sessionOf(s.app(0, "create "+name+" --key shop"), "sts:AssumeRole", s.newRoleFor(name, "user/kmsd-app/"+name))
		}
		assume("expired")
		time.Sleep(61 * time.Minute)
		s.wantAbsent(s.app(0, "delete expired --yes"), "Warning", "session")

		session := assume("shop")
		got := s.app(cli.ExitFailed, "delete shop --yes", "shop is deleted, but")
		s.wantWorking(true, session)
		words := regexp.MustCompile(`put-role-policy --role-name (\S+) --policy-name (\S+) --policy-document '(.*)' --endpoint-url`).FindStringSubmatch(got.err)
		s.do("iam:PutRolePolicy", appInput{"RoleName": words[1], "PolicyName": words[2], "PolicyDocument": words[3]}, nil)
		s.wantWorking(false, session)
		s.kmsd(0, regexp.MustCompile(`repeat the report: kmsd (.*)`).FindStringSubmatch(got.err)[1], "already denies")

		assume("unseen")
		s.asUserDenied(`["cloudtrail:*"]`, func() { s.app(0, "delete unseen --yes", "could not check for its sessions", "kmsd user report") })
	})
}

func TestAppDeleteNamesSessionsThatWereChainedFromARole(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		job := func(name string) result {
			s.app(0, "create "+name+" --key shop --audience a --github o/r --branch "+name)
			now := time.Now().Unix()
			claims := map[string]any{"iss": gitHubIssuer, "aud": "a", "sub": "repo:o/r:ref:refs/heads/" + name, "iat": now, "exp": now + 300}
			token := fakeissuer.SignJWT(t, map[string]any{"alg": "ES256", "kid": "one"}, claims, s.issuerKey)
			role := "arn:aws:iam::" + s.account + ":role/kmsd-app/" + name
			return s.session("sts:AssumeRoleWithWebIdentity", appInput{"RoleArn": role, "RoleSessionName": "job", "WebIdentityToken": token})
		}
		chain := func(name string) result {
			return s.sessionOf(job(name), "sts:AssumeRole", s.newRoleFor(name+"-deploy", "role/kmsd-app/"+name))
		}
		direct, chained, revoked := job("plain"), chain("ci"), chain("leaked")
		s.wantAbsent(s.app(0, "delete plain --yes"), "Warning", "session")
		s.all(0, "app revoke leaked --yes", "app delete leaked --yes")
		got := s.app(cli.ExitFailed, "delete ci --yes")
		s.wantWorking(true, chained)
		s.kmsd(0, regexp.MustCompile(`kmsd (user block .*)`).FindStringSubmatch(got.err)[1]+" --yes")
		s.wantWorking(false, direct, chained, revoked)
	})
}
