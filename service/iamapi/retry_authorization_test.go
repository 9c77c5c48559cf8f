package iamapi_test

import (
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

const (
	allowIAM = `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"iam:*","Resource":"*"}}`
	denyAll  = `{"Version":"2012-10-17","Statement":{"Effect":"Deny","Action":"*","Resource":"*"}}`
)

// sessions makes two sessions of one role, under one name. Both name their calls alike.
func sessions(t *testing.T) (s *testkit.Solo, first, second testkit.Caller) {
	t.Helper()
	s = testkit.Start(t)
	role := s.NewIdentity(t, fsm.KindRole, testkit.Account, "admin")
	must(t, s, testkit.Root, "PutRolePolicy", "RoleName", "admin", "PolicyName", "rights", "PolicyDocument", allowIAM)
	s.NewIdentity(t, fsm.KindUser, testkit.Account, "bob")
	return s, s.Session(t, role).As("one call"), s.Session(t, role).As("one call")
}

// repeatable calls IAM and returns the answer, or the code of the refusal.
func repeatable(t *testing.T, s *testkit.Solo, who testkit.Caller, op string, params ...string) (answer, refusal string) {
	t.Helper()
	a := s.Raw(t, who, "iam", op, form(params...))
	if a.Err != nil {
		t.Fatal(a.Err)
	}
	if a.Refusal != nil {
		return "", a.Refusal.Code
	}
	return string(a.Raw), ""
}

func must(t *testing.T, s *testkit.Solo, who testkit.Caller, op string, params ...string) string {
	t.Helper()
	answer, refusal := repeatable(t, s, who, op, params...)
	if refusal != "" {
		t.Fatalf("%s: %s", op, refusal)
	}
	return answer
}

// A stored response belongs to the credential that made the call. The same call from another
// session of the role is a new call.
func TestRetryBelongsToTheCredential(t *testing.T) {
	t.Parallel()
	s, first, second := sessions(t)
	made := must(t, s, first, "CreateAccessKey", "UserName", "bob")
	if again := must(t, s, first, "CreateAccessKey", "UserName", "bob"); again != made {
		t.Errorf("the same session's retry: got %s, want %s", again, made)
	}
	if other := must(t, s, second, "CreateAccessKey", "UserName", "bob"); other == made {
		t.Error("another session got the secret of the first one's access key")
	}
}

// A caller who has lost the permission does not get the stored response either.
func TestRetryNeedsThePermission(t *testing.T) {
	t.Parallel()
	s, who, _ := sessions(t)
	must(t, s, who, "CreateAccessKey", "UserName", "bob")
	must(t, s, testkit.Root, "PutRolePolicy", "RoleName", "admin", "PolicyName", "nothing", "PolicyDocument", denyAll)
	if again, refusal := repeatable(t, s, who, "CreateAccessKey", "UserName", "bob"); refusal != "AccessDeniedException" {
		t.Errorf("a retry after everything was denied: got %q %s", refusal, again)
	}
}

// A retry is not rejected because of the call's own changes, such as a deleted resource or a
// permission that the caller lost by it.
func TestRetryAfterItsOwnChange(t *testing.T) {
	t.Parallel()
	s, who, _ := sessions(t)
	for _, c := range [][]string{
		{"CreateGroup", "GroupName", "staff"},
		{"DeleteGroup", "GroupName", "staff"},
		{"UpdateUser", "UserName", "bob", "NewUserName", "rob"},
		{"DeleteUser", "UserName", "rob"},
		{"DeleteRolePolicy", "RoleName", "admin", "PolicyName", "rights"}, // the caller's only permission
	} {
		if first, again := must(t, s, who, c[0], c[1:]...), must(t, s, who, c[0], c[1:]...); first != again {
			t.Errorf("%s: the retry was answered %q, want %q", c[0], again, first)
		}
	}
	if _, refusal := repeatable(t, s, who, "CreateGroup", "GroupName", "staff"); refusal != "AccessDeniedException" {
		t.Errorf("an older call after the permission was revoked: got %q", refusal)
	}
}
