package adminapi_test

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/adminapi"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

// replay returns all pages as one, since load can end a page anywhere.
func replay(t testing.TB, s *testkit.Solo, who testkit.Caller, key string, statements ...string) (all admin.ReplayKeyPolicyResponse) {
	t.Helper()
	for in := (obj{"keyId": key, "policy": policyOf(statements...)}); in["marker"] != ""; {
		page := mustAccess[admin.ReplayKeyPolicyResponse](t, s, who, "ReplayKeyPolicy", in)
		in["marker"], all.Calls, all.Unchanged = page.NextMarker, all.Calls+page.Calls, all.Unchanged+page.Unchanged
		for _, c := range page.Changes {
			sameGroup := func(o admin.PolicyChange) bool {
				o.Count, o.LastTime, o.LastEventID = c.Count, c.LastTime, c.LastEventID
				return reflect.DeepEqual(o, c)
			}
			if i := slices.IndexFunc(all.Changes, sameGroup); i >= 0 {
				all.Changes[i].Count += c.Count
			} else {
				all.Changes = append(all.Changes, c)
			}
		}
	}
	return all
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

func TestReplayRefusesOnlyCallsThatWorked(t *testing.T) {
	t.Parallel()
	s := start(t)
	app, _ := s.NewUser(t, tenant, "/app")
	key := tenantKey(t, s, delegation)
	wantErrorCode(t, s.Call(t, app, "Encrypt", encryptWith(key, nil)), "AccessDeniedException")
	s.MustAs(t, testkit.Other, "PutKeyPolicy", obj{"KeyId": key, "Policy": policyOf(delegation, keyStatement("Allow", tenantIAM+"user/app", "kms:Encrypt", ""))})
	s.MustAs(t, app, "Encrypt", encryptWith(key, nil))
	wantErrorCode(t, s.Call(t, app, "Encrypt", obj{"KeyId": key, "Plaintext": "eA==", "DryRun": true}), "DryRunOperationException")
	s.MustAs(t, testkit.Other, "DisableKey", obj{"KeyId": key})
	wantErrorCode(t, s.Call(t, app, "Encrypt", encryptWith(key, nil)), "DisabledException")
	wantSame(t, changesOf(replay(t, s, testkit.Other, key, delegation)), []string{"refused user/app kms:Encrypt x2 current1"})
}

// A reworded statement for the account applies to every caller, but is not the cause.
func TestReplayNamesTheStatementThatCausesAChange(t *testing.T) {
	t.Parallel()
	s := start(t)
	app, _ := s.NewUser(t, tenant, "/app")
	batch, _ := s.NewUser(t, tenant, "/batch", everything)
	key := tenantKey(t, s, delegation,
		keyStatement("Allow", tenantIAM+"user/app", "kms:Encrypt", ""), keyStatement("Deny", tenantIAM+"user/batch", "kms:Encrypt", ""))
	s.MustAs(t, app, "Encrypt", encryptWith(key, nil))
	s.Call(t, batch, "Encrypt", encryptWith(key, nil))
	wantSame(t, changesOf(replay(t, s, testkit.Other, key, keyStatement("Allow", tenant, "kms:Enc*", ""))),
		[]string{"allowed user/batch kms:Encrypt x1 current2", "refused user/app kms:Encrypt x1 current1"})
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
	t.Run("in pages", func(t *testing.T) { testReplayPermissions(t, false) })
	t.Run("by caller", func(t *testing.T) { testReplayPermissions(t, true) })
}

func testReplayPermissions(t *testing.T, byCaller bool) {
	s := start(t)
	key := tenantKey(t, s, delegation)
	in := obj{"keyId": key, "policy": policyOf(delegation), "byCaller": byCaller}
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
		in := obj{"keyId": key, "policy": policyOf(keyStatement("Allow", name, "kms:*", "")), "byCaller": byCaller}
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
	onTag := policyOf(keyStatement("Deny", "*", "kms:Encrypt", `{"StringEquals":{"aws:ResourceTag/team":"red"}}`))
	wantErrorCode(t, callAccess(t, s, auditor, "ReplayKeyPolicy", obj{"keyId": key, "policy": onTag}), "MalformedPolicyDocumentException")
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

// BenchmarkReplay replays 1,000 calls that are all different, and 1,000 that are all the same. The
// records come from memory, so the search is not measured.
func BenchmarkReplay(b *testing.B) {
	for _, distinct := range []int{1000, 1} {
		b.Run(fmt.Sprint("distinct=", distinct), func(b *testing.B) {
			s := testkit.Start(b)
			key := tenantKey(b, s, delegation)
			for i := range 1000 {
				s.MustAs(b, testkit.Other, "Encrypt", encryptWith(key, obj{"row": fmt.Sprint(i % distinct)}))
			}
			s.Service = s.NewServiceWith(func(cfg *service.Config) { cfg.Operations = withEvents(cfg.Operations, loggedEvents(b, s)) })
			in := obj{"keyId": key, "policy": policyOf(delegation, keyStatement("Deny", "*", "kms:Encrypt", ""))}
			for b.Loop() {
				if got := mustAccess[admin.ReplayKeyPolicyResponse](b, s, testkit.Other, "ReplayKeyPolicy", in); got.Calls == 0 {
					b.Fatalf("got %+v", got)
				}
			}
		})
	}
}

// loggedEvents returns the lines of the audit log as one page.
func loggedEvents(t testing.TB, s *testkit.Solo) (page search.Page) {
	files, _ := filepath.Glob(filepath.Join(s.AuditDir, "*.jsonl"))
	for _, name := range files {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for line := range bytes.Lines(text) {
			page.Events = append(page.Events, search.Found{Line: line})
		}
	}
	return page
}

// withEvents replaces the admin API's operations by ones whose searches find the page.
func withEvents(ops []*service.Operation, page search.Page) []*service.Operation {
	search := func(context.Context, *search.Query) (search.Page, error) { return page, nil }
	ops = slices.DeleteFunc(ops, func(r *service.Operation) bool { return r.Service == admin.ServiceName })
	return append(ops, adminapi.Operations(adminapi.Config{LookupEvents: search})...)
}
