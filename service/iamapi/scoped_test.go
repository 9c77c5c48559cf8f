package iamapi_test

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/testkit"
)

// TestGetScopedCredentials narrows a session again and again (AWS IAM: "Permissions for
// GetScopedCredentials").
func TestGetScopedCredentials(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	alice, id := s.NewUser(t, testkit.Account, "alice")
	app := role(t, s, testkit.Account, "/svc/App", trusting(id, ""),
		`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":["kms:*","sts:GetScopedCredentials"],"Resource":"*"}}`)
	session, refusal := call(t, s, alice, "AssumeRole", "RoleArn", appARN, "RoleSessionName", "ci", "DurationSeconds", "3600")
	if refusal != "" {
		t.Fatal(refusal)
	}
	may := func(who answer, op string, want bool) {
		t.Helper()
		a := s.Call(t, who.caller(), op, `{}`)
		if a.Err != nil || (a.Refusal == nil) != want {
			t.Errorf("%s: got %v %v, want allowed %t", op, a.Refusal, a.Err, want)
		}
		if a.Refusal != nil && !strings.Contains(a.Refusal.Error(), "session policy") {
			t.Errorf("%s: the refusal %q does not name the session's policy", op, a.Refusal)
		}
	}
	allow := func(actions string) string {
		return `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":[` + actions + `],"Resource":"*"}}`
	}
	may(session, "CreateKey", true)

	once, refusal := call(t, s, session.caller(), "GetScopedCredentials", "Policy", allow(`"kms:List*","kms:GenerateRandom","sts:GetScopedCredentials"`), "ScopedSessionDescription", "an agent")
	if refusal != "" || once.ScopedPoliciesCount != "1" || once.Expiration != session.Expiration || once.AccessKeyID == session.AccessKeyID {
		t.Fatalf("got %+v %s", once, refusal)
	}
	if want := app.ID + ":ci"; once.ScopedSessionID != want || once.ScopedARN != "arn:aws:sts::"+testkit.Account+":assumed-role/App/ci" {
		t.Errorf("it is the session %q, %q; want %q", once.ScopedSessionID, once.ScopedARN, want)
	}
	may(once, "CreateKey", false)
	may(once, "ListKeys", true)

	twice, refusal := call(t, s, once.caller(), "GetScopedCredentials", "DurationSeconds", "60", "Policy", allow(`"kms:*"`), "MinimumSessionTokenSize", "4096")
	if refusal != "" || twice.ScopedPoliciesCount != "2" || twice.Expiration != "2026-11-24T12:01:00Z" || len(twice.SessionToken) < 4096 {
		t.Fatalf("got %+v %s", twice, refusal)
	}
	may(twice, "CreateKey", false)
	may(twice, "ListKeys", true)

	for name, tt := range map[string]struct {
		who    testkit.Caller
		params []string
		want   string
	}{
		"a longer session":          {session.caller(), []string{"DurationSeconds", "3601"}, "InsufficientSessionLifetime: "},
		"nothing to narrow":         {session.caller(), nil, "ValidationException: "},
		"a malformed policy":        {session.caller(), []string{"Policy", "{}"}, "MalformedPolicyDocument"},
		"long-term credentials":     {testkit.Root, []string{"DurationSeconds", "60"}, "AccessDeniedException: Cannot call GetScopedCredentials without session credentials"},
		"without the permission to": {twice.caller(), []string{"DurationSeconds", "30"}, "AccessDeniedException: User: "},
	} {
		if _, refusal := call(t, s, tt.who, "GetScopedCredentials", tt.params...); !strings.HasPrefix(refusal, tt.want) {
			t.Errorf("%s: got %q, want %q", name, refusal, tt.want)
		}
	}
}

// TestScopesAreCounted: a session takes three policies.
func TestScopesAreCounted(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	next, refusal := call(t, s, testkit.Root, "GetSessionToken")
	for i := range 4 {
		if refusal != "" {
			t.Fatal(refusal)
		}
		next, refusal = call(t, s, next.caller(), "GetScopedCredentials", "Policy", `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"*","Resource":"*"}}`)
		if i == 3 && !strings.HasPrefix(refusal, "AccessDeniedException: ") {
			t.Errorf("a fourth policy: got %q", refusal)
		}
	}
}
