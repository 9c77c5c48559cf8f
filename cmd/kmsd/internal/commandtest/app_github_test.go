package commandtest

import (
	"crypto/x509"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/fakeissuer"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

const (
	inProduction      = " --github o/r --environment production"
	productionSubject = "repo:o/r:environment:production"
	everyBranch       = "admits every branch"
)

// asJob runs f with the printed variables, on a runner whose tokens have these claims and last five minutes.
func (s *appSite) asJob(printed result, issuer, subject, ref string, f func()) {
	runner := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer of-the-job" || r.FormValue("api-version") != "2.0" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		now := time.Now().Unix()
		claims := map[string]any{"iss": issuer, "aud": r.FormValue("audience"), "sub": subject, "iat": now, "exp": now + 300}
		if ref != "" {
			claims["ref"] = ref
		}
		fmt.Fprintf(w, `{"value":%q}`, fakeissuer.SignJWT(s.t, map[string]any{"alg": "ES256", "kid": "one"}, claims, s.issuerKey))
	})}
	listener := s.listen()
	go runner.Serve(listener)
	defer runner.Close()
	s.as(printed, func() {
		s.env["ACTIONS_ID_TOKEN_REQUEST_URL"] = "http://" + listener.Addr().String() + "/token?api-version=2.0"
		s.env["ACTIONS_ID_TOKEN_REQUEST_TOKEN"] = "of-the-job"
		f()
	})
}

func TestAppEnvironmentAdmitsOnlyItsBranch(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.newSecret("db", s.key)
		reads := func() { s.kmsd(0, "secret get db") }
		isRefused := func() {
			got := s.run("secret", "get", "db")
			if got.code == 0 || !strings.Contains(got.err, "Not authorized") || strings.Contains(got.err, "eyJ") {
				t.Errorf("got %+v, want a refusal without the token", got)
			}
		}
		for name, issuer := range map[string]string{"cloud": gitHubIssuer, "server": "https://a.invalid"} {
			made := s.app(0, "create "+name+inProduction+" --branch main --secret db --audience a&b --issuer "+issuer)
			for _, text := range []string{"Warning", "not checked", "TOKEN_FILE"} {
				s.wantAbsent(made, text)
			}
			s.asJob(made, issuer, productionSubject, "refs/heads/main", reads)
			for _, ref := range []string{"refs/heads/main2", "refs/heads/Main", "refs/tags/main", "refs/pull/1/merge", ""} {
				s.asJob(made, issuer, productionSubject, ref, isRefused)
			}
			s.asJob(made, issuer, "repo:o/r:ref:refs/heads/main", "refs/heads/main", isRefused)
			s.app(2, "update "+name+" --remove-branch", "pass --any-branch")
			s.asJob(made, issuer, productionSubject, "refs/pull/1/merge", isRefused)
			s.wantAbsent(s.app(0, "update "+name+" --any-branch", "from any branch"), everyBranch)
			s.asJob(made, issuer, productionSubject, "refs/pull/1/merge", reads)
		}
	})
}

func TestAppJobOutlastsItsTokenAndSession(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		made := s.app(0, "create ci --key shop --github o/r --branch main")
		s.asJob(made, gitHubIssuer, "repo:o/r:ref:refs/heads/main", "", func() {
			s.env["GITHUB_RUN_ID"] = "4711"
			s.kmsd(0, "whoami", "assumed-role/ci/4711", "KMSD_GITHUB_AUDIENCE")
			client := s.api()
			mustWork(t, client.Call(t.Context(), "kms:DescribeKey", appInput{"KeyId": s.key}, nil))
			time.Sleep(61 * time.Minute)
			mustWork(t, client.Call(t.Context(), "kms:DescribeKey", appInput{"KeyId": s.key}, nil))
		})
	})
}

func TestAppUpdateKeepsTheBranch(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		const create = "create ci --key shop" + inProduction
		const whole = " --audience a --issuer " + gitHubIssuer
		const hasBranch = `"ref": "refs/heads/main"`
		s.app(2, create, everyBranch, "--any-branch")
		s.all(2, "app "+create+" --dry-run", "app "+create+" --any-branch --branch main")
		s.wantNoIdentities()
		s.wantAbsent(s.app(0, create+" --any-branch", "from any branch"), "Warning")
		s.app(0, "show ci --json", everyBranch, `"warnings"`)
		s.all(0, "app update ci --read-secrets a/", "app update ci"+inProduction)
		s.app(1, create+" --branch main", "other settings")
		s.wantAbsent(s.app(0, "update ci --branch main"+inProduction, "\nBranch "), everyBranch)
		s.app(1, create+" --any-branch", "other settings")
		for _, flags := range []string{"--parameter-path /a", "--audience a --add-audience", "--issuer https://a.invalid"} {
			s.app(0, "update ci --json "+flags, hasBranch)
		}
		refusesToDrop := func() {
			s.app(2, "update ci"+inProduction+whole, "--any-branch")
			s.app(2, "update ci --subject "+productionSubject+whole, "--any-branch")
			s.app(2, "update ci --kubernetes a/b"+whole, "pass --remove-branch")
		}
		refusesToDrop()
		s.asUserDenied(`["iam:UntagRole"]`, func() {
			refusesToDrop()
			s.app(1, "update ci --any-branch", "Nothing was changed")
		})
		s.app(2, "update ci --remove-branch --branch main"+inProduction, "would still require")
		s.app(0, "show ci --json", hasBranch)

		s.wantAbsent(s.app(0, "update ci --github o/r --branch next --remove-environment", "\nBranch "), "refs/heads/main")
		s.app(2, "update ci --remove-branch", "would still require")
		s.app(2, "update ci --subject repo:o/r:pull_request", "branch refs/heads/next", "pass --remove-branch")
		s.app(0, "update ci --subject repo:o/r:pull_request --remove-branch --dry-run")
		s.app(2, "update ci --remove-branch"+inProduction, "--any-branch")
		s.app(0, "update ci --any-branch"+inProduction, "from any branch")
	})
}

func TestAppUpdateKeepsTheEnvironment(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		const refusal = "no longer require the environment production"
		made := s.app(0, "create ci --key shop --branch main"+inProduction)
		admitsPlainJob := func() (admitted bool) {
			s.asJob(made, gitHubIssuer, "repo:o/r:ref:refs/heads/release", "refs/heads/release", func() { admitted = s.run("whoami").code == 0 })
			return admitted
		}
		for _, flags := range []string{"--branch release" + inProduction, "--branch release --github o/r --environment staging", "--any-branch", "--key shop"} {
			s.app(0, "update ci "+flags)
		}
		s.app(0, "update ci --subject "+productionSubject+":workflow:deploy")
		s.app(2, "update ci --dry-run --subject repo:o/r:pull_request", refusal)
		s.app(0, "update ci --branch main"+inProduction)
		s.app(2, "update ci --github o/r --branch release --yes", refusal, "pass --remove-environment")
		s.app(2, "update ci --remove-environment", "would still require the environment production")
		if admitsPlainJob() {
			t.Error("a refused update has admitted a job without an environment")
		}
		for range 2 {
			s.app(0, "update ci --github o/r --branch release --remove-environment")
		}
		if !admitsPlainJob() {
			t.Error("the role still requires the environment")
		}
	})
}

func TestAppCreateNeedsNoPermissionToProbe(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		const create = "create ci --key shop --github o/r --branch main"
		s.app(1, create+" --issuer-ca "+s.config, "contains no certificate")
		s.wantNoIdentities()
		s.asUserDenied(`["kmsd:CheckSignOn"]`, func() {
			s.wantAbsent(s.app(0, create, "was not checked"), "Warning")
			s.app(0, create+" --json --issuer-ca "+s.created.CAFile, `"--issuer-ca was not applied`)
		})
	})
}

func TestAppProbesTheIssuer(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	_, _ = x509.SystemCertPool() // on a busy machine, loading it could use up the node's timeout for the provider
	s := &signOnSite{faultSite: newFaultSite(newMachine(t)), first: fakeissuer.New(t), second: fakeissuer.New(t)}
	s.restartWith("--oidc-networks 127.0.0.1/32")
	s.write("ca", string(s.first.CA()))
	const role = " --key shop --subject ada --audience kmsd --issuer "
	const verified = `"subject":"ada"`

	s.wantTexts(s.do("app create closed"+role+"https://"+s.freeAddr()), "Warning: the role cannot be assumed", "connection refused")
	create := "app create first" + role + s.first.URL
	s.wantTexts(s.do(create), "not trusted", "--issuer-ca")
	s.wantTexts(s.do(create+" --issuer-ca "+s.created.CAFile), "was not applied", "does not verify")
	s.wantTexts(s.teamsOf(s.first, "kmsd"), "InvalidIdentityToken")
	s.wantTexts(s.do("app update first --issuer-ca $DIR/ca"), "Replacing the thumbprints", "only its current certificate")
	if repeated := s.do(create); strings.Contains(repeated, "Warning") {
		t.Errorf("the stored thumbprint is not used:\n%s", repeated)
	}
	s.wantTexts(s.teamsOf(s.first, "kmsd"), verified)

	s.do("app create second" + role + s.second.URL + " --issuer-ca $DIR/ca")
	s.wantTexts(s.teamsOf(s.second, "kmsd"), verified)
}
