package adminapi_test

import (
	"testing"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// allowIf is a policy that allows everything under a condition.
func allowIf(condition string) string {
	return `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"*","Resource":"*","Condition":` + condition + `}}`
}

// rightsOf returns a letter for each of three calls that the caller may make: ListKeys,
// ListAliases and IAM's ListUsers.
func rightsOf(t *testing.T, s *testkit.Solo, who testkit.Caller) (rights string) {
	t.Helper()
	for i, a := range []testkit.Answer{
		s.Call(t, who, "ListKeys", `{}`), s.Call(t, who, "ListAliases", `{}`), s.Raw(t, who, "iam", "ListUsers", ""),
	} {
		if a.Refusal == nil && a.Err == nil {
			rights += "kau"[i : i+1]
		}
	}
	return rights
}

func TestConsoleSessionHasItsCreatorsRights(t *testing.T) {
	t.Parallel()
	const onlyKeys = `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"kms:ListKeys","Resource":"*"}}`
	s := testkit.Start(t)
	user := func(name, policy string) testkit.Caller {
		who, _ := s.NewUser(t, testkit.Account, name, policy)
		return who
	}
	admin := user("admin", everything)
	role := s.NewIdentity(t, fsm.KindRole, testkit.Account, "role", everything)
	s.SetTrust(t, role.ID, trustsAll)
	tagged := s.NewIdentity(t, fsm.KindRole, testkit.Account, "tagged", allowIf(`{"StringEquals":{"aws:PrincipalTag/team":"red"}}`))
	bounded, id := s.NewUser(t, testkit.Account, "bounded", everything)
	boundary := s.NewManagedPolicy(t, testkit.Account, "boundary", onlyKeys)
	s.Change(t, id, func(i *fsm.Identity) { i.Boundary = boundary })

	for _, c := range []struct {
		name string
		who  testkit.Caller
		want string
	}{
		{"root", testkit.Root, "kau"},
		{"access key", admin, "kau"},
		{"boundary", bounded, "k"},
		{"GetSessionToken", temporaryFrom(t, s, admin, "GetSessionToken"), "ka"},
		{"GetFederationToken", temporaryFrom(t, s, admin, "GetFederationToken", "Name", "guest", "Policy", onlyKeys), "k"},
		{"role", assume(t, s, admin, role.ARN()), "kau"},
		{"session policy", temporaryFrom(t, s, admin, "AssumeRole", "RoleArn", role.ARN(), "RoleSessionName", "ci", "Policy", onlyKeys), "k"},
		{"scope", temporaryFrom(t, s, assume(t, s, admin, role.ARN()), "GetScopedCredentials", "Policy", onlyKeys), "k"},
		{"session tag", s.Session(t, tagged, "team=red"), "kau"},
		{"other session tag", s.Session(t, tagged, "team=blue"), ""},
		{"sessions only", user("a", allowIf(`{"Null":{"aws:TokenIssueTime":"false"}}`)), ""},
		{"access keys only", user("b", allowIf(`{"Null":{"aws:MultiFactorAuthPresent":"true"}}`)), "kau"},
		{"other network", user("c", allowIf(`{"IpAddress":{"aws:SourceIp":"198.51.100.0/24"}}`)), ""},
	} {
		s.Advance(time.Second) // for the rate limit
		first, _ := signIn(t, s, c.who)
		second, _ := signIn(t, s, first)
		for i, who := range []testkit.Caller{c.who, first, second} {
			if got := rightsOf(t, s, who); got != c.want {
				t.Errorf("%s, after %d links: got %q, want %q", c.name, i, got, c.want)
			}
		}
	}
}

// A policy that revokes a role's older sessions also revokes the links that they make afterward.
func TestConsoleSessionKeepsItsIssueTime(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	cutoff := testkit.Began.Add(time.Minute).Format(time.RFC3339)
	role := s.NewIdentity(t, fsm.KindRole, testkit.Account, "role", allowIf(`{"DateGreaterThan":{"aws:TokenIssueTime":"`+cutoff+`"}}`))
	old := s.Session(t, role)
	s.Advance(2 * time.Minute)
	revoked, _ := signIn(t, s, old)
	fresh, _ := signIn(t, s, s.Session(t, role))
	wantSame(t, []string{rightsOf(t, s, revoked), rightsOf(t, s, fresh)}, []string{"", "kau"})
}
