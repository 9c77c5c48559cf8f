package adminapi_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/test/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

func replay(t testing.TB, s *testkit.Solo, who testkit.Caller, key string, statements ...string) admin.ReplayKeyPolicyResponse {
	t.Helper()
	return mustAccess[admin.ReplayKeyPolicyResponse](t, s, who, "ReplayKeyPolicy", obj{"keyId": key, "policy": policyOf(statements...)})
}

// changesOf returns a sorted line for each change.
func changesOf(out admin.ReplayKeyPolicyResponse) (lines []string) {
	for _, c := range out.Changes {
		line := fmt.Sprint(c.Effect, " ", c.Principal.ARN[strings.LastIndexByte(c.Principal.ARN, ':')+1:], " ", c.Action, " x", c.Count)
		if c.Statement != nil {
			line += fmt.Sprint(" ", c.Statement.Policy, c.Statement.Index)
		}
		lines = append(lines, strings.TrimSpace(line+" "+strings.Join(c.Missing, ",")))
	}
	slices.Sort(lines)
	return lines
}

func TestReplay(t *testing.T) {
	t.Parallel()
	s := start(t)
	app, _ := s.NewUser(t, tenant, "/app")
	batch := s.NewIdentity(t, fsm.KindRole, tenant, "batch")
	partner, _ := s.NewUser(t, testkit.Account, "/partner", everything)
	forApp, forPartner := keyStatement("Allow", tenantIAM+"user/app", "kms:Encrypt", ""), keyStatement("Allow", testkit.Account, "kms:Encrypt", "")
	key := tenantKey(t, s, delegation, forApp, forPartner)
	s.MustAs(t, app, "Encrypt", encryptWith(key, obj{"app": "long ago"}))
	s.Advance(8 * 24 * time.Hour)
	var last testkit.Answer
	for _, name := range []string{"orders", "billing", "billing"} {
		s.Advance(time.Minute)
		last = s.Call(t, app, "Encrypt", encryptWith(key, obj{"app": name}))
	}
	s.MustAs(t, partner, "Encrypt", encryptWith(key, nil))
	s.Call(t, s.Session(t, batch), "DescribeKey", obj{"KeyId": key})

	got := replay(t, s, testkit.Other, key, delegation,
		keyStatement("Allow", tenantIAM+"user/app", "kms:Encrypt", `{"StringEquals":{"kms:EncryptionContext:app":"orders"}}`),
		keyStatement("Allow", batch.ARN(), "kms:DescribeKey", ""))
	wantSame(t, changesOf(got), []string{
		"allowed assumed-role/batch/* kms:DescribeKey x1 proposed2", "refused root kms:Encrypt x1 current2", "refused user/app kms:Encrypt x2 current1",
	})
	record, change := s.Record(t, last), got.Changes[2]
	wantSame(t, []any{got.Calls, got.Unchanged, change.LastEventID, change.LastTime.Format(time.RFC3339)}, []any{5, 1, record["eventID"], record["eventTime"]})
	wantSame(t, changesOf(replay(t, s, testkit.Other, key, forPartner, forApp, delegation)), []string(nil))
}

// What has changed elsewhere since a call is no effect of the policy, and calls keep their time.
func TestReplayComparesOnlyThePolicies(t *testing.T) {
	t.Parallel()
	s := start(t)
	key := tenantKey(t, s, delegation)
	app, id := s.NewUser(t, tenant, "/app", everything)
	s.MustAs(t, app, "Encrypt", encryptWith(key, nil))
	s.Advance(time.Hour)
	s.MustAs(t, app, "Encrypt", encryptWith(key, nil))
	lately := fmt.Sprintf(`{"NumericGreaterThan":{"aws:EpochTime":"%d"}}`, s.Now().Unix()-60)
	wantSame(t, changesOf(replay(t, s, testkit.Other, key, delegation, keyStatement("Deny", "*", "kms:Encrypt", lately))),
		[]string{"refused user/app kms:Encrypt x1 proposed1"})

	s.Change(t, id, func(i *fsm.Identity) { i.Boundary = iamARN })
	wantSame(t, changesOf(replay(t, s, testkit.Other, key, keyStatement("Allow", tenant, "kms:Enc*", ""))), []string(nil))
}

func TestReplaySaysWhatIsMissing(t *testing.T) {
	t.Parallel()
	s := start(t)
	key := tenantKey(t, s, delegation)
	s.MustAs(t, s.Session(t, s.NewIdentity(t, fsm.KindRole, tenant, "app", everything), "team=red"), "Encrypt", encryptWith(key, nil))
	s.MustAs(t, testkit.Other, "GenerateDataKey", obj{"KeyId": key, "KeySpec": "AES_256"})
	wantSame(t, changesOf(replay(t, s, testkit.Other, key, delegation,
		keyStatement("Deny", "*", "kms:Encrypt", `{"StringNotEquals":{"aws:PrincipalTag/team":"red"}}`),
		keyStatement("Deny", "*", "kms:GenerateDataKey", `{"StringLike":{"aws:Referer":"*"}}`))),
		[]string{"undetermined assumed-role/app/* kms:Encrypt x1 proposed1 aws:principaltag/team", "undetermined root kms:GenerateDataKey x1 proposed2 aws:referer"})

	role := s.NewIdentity(t, fsm.KindRole, tenant, "gone")
	key = tenantKey(t, s, delegation, keyStatement("Allow", role.ARN(), "kms:Encrypt", ""))
	s.MustAs(t, s.Session(t, role), "Encrypt", encryptWith(key, nil))
	wantOK(t, s.Raw(t, testkit.Other, "iam", "DeleteRole", form("RoleName", "gone")))
	wantSame(t, changesOf(replay(t, s, testkit.Other, key, delegation)), []string{"undetermined assumed-role/gone/* kms:Encrypt x1 current1 deleted principal"})
}

var replayRights = []string{allow("cloudtrail:LookupEvents", "*", ""), allow("kms:GetKeyPolicy", "*", ""), allow("kms:ListGrants", "*", "")}

func TestReplayNeedsItsPermissions(t *testing.T) {
	t.Parallel()
	s := start(t)
	key := tenantKey(t, s, delegation)
	in := obj{"keyId": key, "policy": policyOf(delegation)}
	for i := range replayRights {
		user, _ := s.NewUser(t, tenant, fmt.Sprint("/lacks-", i), slices.Delete(slices.Clone(replayRights), i, i+1)...)
		wantErrorCode(t, callAccess(t, s, user, "ReplayKeyPolicy", in), "AccessDeniedException")
	}
	auditor, _ := s.NewUser(t, tenant, "/auditor", replayRights...)
	wantOK(t, callAccess(t, s, auditor, "ReplayKeyPolicy", in))
	wantErrorCode(t, callAccess(t, s, testkit.Root, "ReplayKeyPolicy", in), "AccessDeniedException")
	wantErrorCode(t, callAccess(t, s, auditor, "ReplayKeyPolicy", obj{"keyId": key, "policy": "{"}), "MalformedPolicyDocumentException")
	in["marker"] = "x"
	wantErrorCode(t, callAccess(t, s, auditor, "ReplayKeyPolicy", in), "InvalidMarkerException")

	s.NewUser(t, testkit.Account, "/partner")
	for _, name := range []string{foreignIAM + "user/partner", foreignIAM + "user/nobody", tenantIAM + "user/nobody"} {
		in := obj{"keyId": key, "policy": policyOf(keyStatement("Allow", name, "kms:*", ""))}
		wantErrorCode(t, callAccess(t, s, auditor, "ReplayKeyPolicy", in), "AccessDeniedException")
	}
}

// A right and a wrong guess at a fact give the same result, unless the caller may read the fact.
func TestReplayIsNoOracle(t *testing.T) {
	t.Parallel()
	s := start(t)
	shared := keyStatement("Allow", testkit.Account, "kms:Encrypt", "")
	key := tenantKey(t, s, delegation, shared)
	auditor, _ := s.NewUser(t, tenant, "/auditor", replayRights...)
	for _, account := range []string{tenant, testkit.Account} {
		user, id := s.NewUser(t, account, "/app", everything)
		s.Change(t, id, func(i *fsm.Identity) { i.Tags = []fsm.Tag{{Key: "in" + account, Value: "yes"}} })
		s.MustAs(t, user, "Encrypt", encryptWith(key, obj{"guess": "red", "other": "blue"}))
	}
	for _, c := range []struct {
		right, wrong string
		rootLearns   bool
	}{
		{`"kms:KeySpec":"SYMMETRIC_DEFAULT"`, `"kms:KeySpec":"RSA_2048"`, true},
		{`"aws:PrincipalTag/in` + tenant + `":"yes"`, `"aws:PrincipalTag/in` + tenant + `":"no"`, true},
		{`"aws:ResourceTag/team":"red"`, `"aws:ResourceTag/team":"blue"`, false}, // key policies cannot test it
		{`"aws:PrincipalTag/in111122223333":"yes"`, `"aws:PrincipalTag/in111122223333":"no"`, false},
		{`"aws:PrincipalArn":"` + foreignIAM + `user/app"`, `"aws:PrincipalArn":"` + foreignIAM + `user/other"`, false},
	} {
		learns := func(who testkit.Caller) bool {
			guess := func(test string) []string {
				return changesOf(replay(t, s, who, key, delegation, shared, keyStatement("Deny", "*", "kms:Encrypt", `{"StringEquals":{`+test+`}}`)))
			}
			return !slices.Equal(guess(c.right), guess(c.wrong))
		}
		if learns(auditor) || learns(testkit.Other) != c.rootLearns {
			t.Errorf("%s: the auditor learns it: %t; the root user: %t", c.right, learns(auditor), learns(testkit.Other))
		}
	}
}

// Pages that end because the response is full cover every call once.
func TestReplayPages(t *testing.T) {
	t.Parallel()
	s := start(t)
	key := tenantKey(t, s, delegation)
	const users = 50
	for i := range users {
		user, _ := s.NewUser(t, tenant, fmt.Sprint("/user-", i), allow("kms:Encrypt", "*", ""))
		s.MustAs(t, user, "Encrypt", encryptWith(key, nil))
	}
	long := strings.Replace(keyStatement("Deny", "*", "kms:Encrypt", ""), "{", `{"Sid":"`+strings.Repeat("x", 30_000)+`",`, 1)
	in, seen, calls, pages := obj{"keyId": key, "policy": policyOf(delegation, long)}, map[string]bool{}, 0, 0
	for ; in["marker"] != ""; pages++ {
		page := mustAccess[admin.ReplayKeyPolicyResponse](t, s, testkit.Other, "ReplayKeyPolicy", in)
		for _, c := range page.Changes {
			seen[c.Principal.ARN] = true
		}
		calls += page.Calls
		in["marker"] = page.NextMarker
	}
	wantSame(t, []any{len(seen), calls, pages > 1}, []any{users, users, true})
}
