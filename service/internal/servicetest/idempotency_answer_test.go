package servicetest_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// commandOf returns the command that a call proposes, without applying it.
func commandOf(t *testing.T, s *testkit.Solo, call func() testkit.Answer) (cmd fsm.Command) {
	t.Helper()
	s.Fault = func(c fsm.Command) error {
		cmd = c
		return awstypes.ErrUnavailable
	}
	defer func() { s.Fault = nil }()
	if a := call(); cmd.Body == nil {
		t.Fatalf("nothing was proposed: %+v", a)
	}
	return cmd
}

// collide applies the command of one call under the request key of another, as if their keys were equal.
func collide(t *testing.T, s *testkit.Solo, applied, other func() testkit.Answer) {
	t.Helper()
	cmd := commandOf(t, s, applied)
	cmd.ReqKey = commandOf(t, s, other).ReqKey
	if result, _, err := s.Propose(t.Context(), cmd); err != nil || result.Err != nil || result.Conflict {
		t.Fatalf("got %+v, %v", result, err)
	}
}

func keyStoreBody(name, key string) string {
	return fmt.Sprintf(`{"name":%q,"keys":[%q]}`, name, testkit.ARN(key))
}

// A retry gets only the credential of what its own request names, whatever the idempotency record says.
func TestRepeatChecksWhoseCredentialItIs(t *testing.T) {
	t.Parallel()
	bobsKey := step{"iam", "CreateAccessKey", "UserName=bob"}
	resetOther := step{"kmsd", "ResetRootCredential", `{"accountId":"` + testkit.OtherAccount + `"}`}
	for _, row := range []struct {
		applied, retried step
		refusal          string
	}{
		{bobsKey, step{"iam", "CreateAccessKey", "UserName=alice"}, "NoSuchEntity"},
		{resetOther, step{"iam", "CreateAccessKey", ""}, "NoSuchEntity"},
		{bobsKey, step{"kmsd", "CreateAccount", `{}`}, "ConflictException"},
		{resetOther, step{"kmsd", "CreateAccount", `{}`}, "ConflictException"},
		{resetOther, step{"kmsd", "CreateAccount", `{"accountId":"777788889999"}`}, "ConflictException"},
		{bobsKey, step{"kmsd", "RotateKeyStore", `{"name":"first"}`}, "ConflictException"},
		{step{"kmsd", "RotateKeyStore", `{"name":"second"}`}, step{"kmsd", "RotateKeyStore", `{"name":"first"}`}, "ConflictException"},
	} {
		t.Run(row.applied.op+" as "+row.retried.op, func(t *testing.T) {
			t.Parallel()
			s := testkit.Start(t)
			for _, name := range []string{"alice", "bob"} {
				s.NewIdentity(t, fsm.KindUser, testkit.Account, name)
			}
			for _, name := range []string{"first", "second"} {
				wantCode(t, s.Admin(t, testkit.Root, "CreateKeyStore", keyStoreBody(name, s.NewKey(t))), "")
			}
			call := func(invocation string, c step) func() testkit.Answer {
				return func() testkit.Answer { return s.Raw(t, testkit.Root.As(invocation), c.service, c.op, c.body) }
			}
			collide(t, s, call("one", row.applied), call("two", row.retried))
			wantCode(t, call("two", row.retried)(), row.refusal)

			first, again := call("three", row.retried)(), call("three", row.retried)()
			if first.Refusal == nil { // a key store allows only two credentials
				wantSame(t, string(again.Raw), string(first.Raw))
			}
		})
	}
}

// A check that fails before the authorization must not let the retry of a caller without permission succeed.
func TestRetryIsAuthorizedAlthoughAnotherCheckFails(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	deadline := s.Now().Add(time.Minute)
	who, _ := s.NewUser(t, testkit.Account, "alice", allowIf(`{"DateLessThan":{"aws:CurrentTime":"`+deadline.Format(time.RFC3339)+`"}}`))
	s.NewIdentity(t, fsm.KindUser, testkit.Account, "bob")
	key := s.NewKey(t)
	grant := func(tokens ...string) obj {
		return obj{"KeyId": key, "GranteePrincipal": ofAccount + "user/bob", "Operations": []string{"Decrypt"}, "GrantTokens": tokens}
	}
	first := s.Must(t, "CreateGrant", grant())
	calls := map[string]func() testkit.Answer{
		"a token of a revoked grant": func() testkit.Answer {
			return s.Call(t, who.As("one"), "CreateGrant", grant(first["GrantToken"].(string)))
		},
		"a disabled key":   func() testkit.Answer { return s.Call(t, who.As("two"), "RotateKeyOnDemand", obj{"KeyId": key}) },
		"a new access key": func() testkit.Answer { return s.Raw(t, who.As("three"), "iam", "CreateAccessKey", "UserName=bob") },
		"a new key store": func() testkit.Answer {
			return s.Admin(t, who.As("four"), "CreateKeyStore", keyStoreBody("store", key))
		},
		"a new account": func() testkit.Answer { return s.Admin(t, who.As("five"), "CreateAccount", `{}`) },
	}
	for _, call := range calls {
		wantCode(t, call(), "")
	}
	s.Must(t, "RevokeGrant", obj{"KeyId": key, "GrantId": first["GrantId"]})
	s.Must(t, "DisableKey", obj{"KeyId": key})
	for name, call := range calls {
		t.Run(name+", still allowed", func(t *testing.T) { wantCode(t, call(), "") })
	}
	s.Advance(2 * time.Minute)
	for name, call := range calls {
		t.Run(name, func(t *testing.T) { wantCode(t, call(), "AccessDeniedException") })
	}
}

// The call has made the latest change to its key, but that is not why its retry is denied.
func TestRetryNeedsItsTimeAndSource(t *testing.T) {
	t.Parallel()
	const office = `{"IpAddress":{"aws:SourceIp":"192.0.2.0/24"},"DateLessThan":{"aws:CurrentTime":"2026-11-24T12:01:00Z"}}`
	s, who, _, call := setUpSelfRevocation(t, "user", allowIf(office))
	disable := func(who testkit.Caller) testkit.Answer {
		return call(who.As("one"), "DisableKey", obj{"KeyId": "$KEY"})
	}
	wantCode(t, disable(who), "")
	elsewhere := who
	elsewhere.Source = awstypes.Source{IP: "203.0.113.9"}
	wantCode(t, disable(elsewhere), "AccessDeniedException")

	lockOut := obj{"KeyId": "$OTHER", "Policy": strings.Replace(rootOnly, "Allow", "Deny", 1), "BypassPolicyLockoutSafetyCheck": true}
	for range 2 { // the conditions do not keep a call that has removed its own permission from being answered
		wantCode(t, call(who.As("two"), "PutKeyPolicy", lockOut), "")
	}
	s.Advance(2 * time.Minute)
	wantCode(t, disable(who), "AccessDeniedException")
}

// From a forbidden source, the denial for the first key must not hide a later change to the second one.
func TestRetryFromElsewhereSeesLaterChanges(t *testing.T) {
	t.Parallel()
	s, who, _, call := setUpSelfRevocation(t, "user", allowIf(`{"IpAddress":{"aws:SourceIp":"192.0.2.0/24"}}`))
	s.Advance(time.Minute)
	move := obj{"KeyId": "$MULTI", "PrimaryRegion": "eu-west-1"}
	wantCode(t, call(who.As("one"), "UpdatePrimaryRegion", move), "")

	root := testkit.Root
	root.Region = "eu-west-1"
	lockOut := obj{"KeyId": "$MULTI", "Policy": strings.Replace(rootOnly, "Allow", "Deny", 1), "BypassPolicyLockoutSafetyCheck": true}
	wantCode(t, call(root, "PutKeyPolicy", lockOut), "")
	wantCode(t, call(who.As("one"), "UpdatePrimaryRegion", move), "AccessDeniedException")
	who.Source = awstypes.Source{IP: "203.0.113.9"}
	wantCode(t, call(who.As("one"), "UpdatePrimaryRegion", move), "AccessDeniedException")
}

// The credential of a key store can use its keys, so a retry needs the permission to share them.
func TestRetryOfAKeyStoreNeedsItsKeys(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	who, _ := s.NewUser(t, testkit.Account, "alice", allowAny)
	key := s.NewKey(t)
	create := func() testkit.Answer { return s.Admin(t, who.As("one"), "CreateKeyStore", keyStoreBody("store", key)) }
	wantCode(t, create(), "")
	wantCode(t, create(), "")
	const noGrants = `{"Version":"2012-10-17","Statement":{"Effect":"Deny","Action":"kms:CreateGrant","Resource":"*"}}`
	wantCode(t, s.Raw(t, testkit.Root, "iam", "PutUserPolicy", form("UserName", "alice", "PolicyName", "theirs", "PolicyDocument", noGrants)), "")
	wantCode(t, create(), "AccessDeniedException")
}

func TestRetryOfACanceledKeyStoreRotation(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	created := s.Admin(t, testkit.Root, "CreateKeyStore", keyStoreBody("store", s.NewKey(t)))
	s.Advance(time.Second)
	wantCode(t, s.Admin(t, testkit.Root, "RotateKeyStore", `{"name":"store"}`), "")
	for range 2 {
		a := s.Admin(t, testkit.Root.As("one"), "RotateKeyStore", `{"name":"store","cancel":true}`)
		wantSame(t, a.Body, obj{"uriPathPrefix": created.Body["uriPathPrefix"], "accessKeyId": created.Body["accessKeyId"]})
	}
}
