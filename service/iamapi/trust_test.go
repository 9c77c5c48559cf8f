package iamapi_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/testkit"
)

// Trust policies that AWS refuses cannot be written. One that is stored can be read and replaced.
func TestRefusedTrustPolicies(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	const github = "token.actions.githubusercontent.com"
	const provider = "arn:aws:iam::111122223333:oidc-provider/" + github
	const anybody = `{"Statement":{"Effect":"Allow","Principal":"*","Action":"sts:AssumeRole"}}`
	const anyRepository = `{"Statement":{"Effect":"Allow","Principal":{"Federated":"` + provider + `"},` +
		`"Action":"sts:AssumeRoleWithWebIdentity","Condition":{"StringEquals":{"` + github + `:aud":"sts.amazonaws.com"}}}}`
	app := role(t, s, testkit.Account, "/svc/App", trustRoot, allowKMS)
	for policy, want := range map[string]string{
		anybody: `AssumeRolepolicy contained an invalid principal: "STAR":"*".`,
		anyRepository: "Trust policy with trusted principal " + provider + " must evaluate, using StringEquals, StringLike or " +
			"StringEqualsIgnoreCase, " + github + ":sub or " + github + ":job_workflow_ref which is not scoped to all.",
	} {
		s.SetTrust(t, app.ID, policy)
		before := s.Machine.Index()
		walk(t, s, []step{
			{"CreateRole", p("RoleName", "new", "AssumeRolePolicyDocument", policy), "MalformedPolicyDocumentException: " + want},
			{"UpdateAssumeRolePolicy", p("RoleName", "App", "PolicyDocument", policy), "MalformedPolicyDocumentException: " + want},
		})
		if s.Machine.Index() != before {
			t.Errorf("%s has changed the state", policy)
		}
		must(t, s, testkit.Root, "GetRole", "RoleName", "App")
		must(t, s, testkit.Root, "UpdateRole", "RoleName", "App", "Description", "old")
		must(t, s, testkit.Root, "UpdateAssumeRolePolicy", "RoleName", "App", "PolicyDocument", trustRoot)
	}
	s.SetTrust(t, app.ID, anybody)
	alice, _ := s.NewUser(t, testkit.Account, "alice", allowAssume)
	if _, refusal := call(t, s, alice, "AssumeRole", "RoleArn", appARN, "RoleSessionName", "ci"); refusal != "" {
		t.Errorf("the stored policy does not work: %s", refusal)
	}
}

// AWS STS: PolicyArns, "up to 10 managed policy ARNs". The refusal does not record the list.
func TestAtMostTenPolicyARNs(t *testing.T) {
	t.Parallel()
	f := trustIssuer(t)
	s := f.Solo
	alice, _ := s.NewUser(t, testkit.Account, "alice", allowAll)
	role(t, s, testkit.Account, "/svc/App", f.trust(exchange, ""), allowKMS)
	arns := func(n int, arn string) (params []string) {
		for i := 1; i <= n; i++ {
			params = append(params, fmt.Sprintf("PolicyArns.member.%d.arn", i), arn)
		}
		return params
	}
	if _, refusal, _ := f.exchange(t, f.token(t, nil), arns(10, readOnly)...); refusal != "" {
		t.Errorf("ten: %s", refusal)
	}
	body := form(append(arns(11, readOnly+"-canary"), "RoleArn", appARN, "RoleSessionName", "ci", "Name", "ci",
		"WebIdentityToken", f.token(t, nil), "PrincipalArn", corpARN, "SAMLAssertion", "AAAA")...)
	for op, a := range map[string]testkit.Answer{
		"AssumeRole":                s.Raw(t, alice, "sts", "AssumeRole", body),
		"GetFederationToken":        s.Raw(t, alice, "sts", "GetFederationToken", body),
		"AssumeRoleWithWebIdentity": s.CallUnsigned(t, "AssumeRoleWithWebIdentity", body),
		"AssumeRoleWithSAML":        s.CallUnsigned(t, "AssumeRoleWithSAML", body),
	} {
		const want = "ValidationException: 1 validation error detected: Value at 'policyArns' failed to satisfy constraint: " +
			"Member must have length less than or equal to 10"
		if got := textOf(t, a); got != want {
			t.Errorf("%s: got %s", op, got)
		}
	}
	if n := s.CountInAuditLog(t, "-canary"); n > 0 {
		t.Errorf("the ARNs are recorded %d times", n)
	}
}

func TestRoleAuthorizedByIdpIsRecorded(t *testing.T) {
	t.Parallel()
	f := trustIssuer(t)
	role(t, f.Solo, testkit.Account, "/svc/App", f.trust(exchange, ""), allowKMS)
	for roles, want := range map[any]any{appARN + "2; " + appARN: true, nil: nil, appARN + "2": nil} {
		_, refusal, a := f.exchange(t, f.token(t, testkit.JSON{"https://aws.amazon.com/roles": roles}))
		additional, _ := f.Record(t, a)["additionalEventData"].(testkit.JSON)
		got := additional["RoleAuthorizedByIdp"]
		if got != want || (refusal != "") != (roles == appARN+"2") {
			t.Errorf("%v: got %v and %q, want %v", roles, got, refusal, want)
		}
	}
}

func TestIdentityTokensForTemporaryCredentials(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	alice, _ := s.NewUser(t, testkit.Account, "alice", allowAll)
	eve, _ := s.NewUser(t, testkit.Account, "eve")
	sessionFor := func(who testkit.Caller) testkit.Caller {
		return sessionOf(t, s.Raw(t, who, "sts", "GetSessionToken", form("DurationSeconds", "900"))).caller()
	}
	session, federated := sessionFor(alice), federate(t, s, alice, "Policy", allowAll).caller()
	refused := func(who testkit.Caller, seconds, want string) {
		t.Helper()
		if got := textOf(t, identityToken(t, s, who, "DurationSeconds", seconds)); !strings.HasPrefix(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	refused(session, "900", "OutboundWebIdentityFederationDisabledException: ")
	refused(session, "901", "SessionDurationEscalationException: ")
	refused(federated, "900", "AccessDeniedException: ")
	must(t, s, testkit.Root, enable)
	refused(federated, "900", "AccessDeniedException: ")
	refused(sessionFor(eve), "900", "AccessDeniedException: ")
	if got := verified(t, s, testkit.Account, identityToken(t, s, session)); got["sub"] != "arn:aws:iam::111122223333:user/alice" {
		t.Errorf("got %v", got)
	}
}
