package inventory_test

import (
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service/adminapi/deadline"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

func keyDeadlines(t testing.TB, s *testkit.Solo, who testkit.Caller) *admin.GetDeadlinesResponse {
	t.Helper()
	return call[admin.GetDeadlinesResponse](t, s, who, "GetKeyDeadlines", obj{})
}

func TestDeadlinesStayWithinTheViewersRights(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	key := s.NewKey(t)
	s.NewAlias(t, "alias/shop", key)
	blob := s.NewBlob(t, key)
	lister := newUser(t, s, "lister", allow(`"kms:ListKeys","kms:GetKeyLastUsage","cloudtrail:*"`, everywhere))
	before := keyDeadlines(t, s, lister)
	s.Must(t, "ScheduleKeyDeletion", obj{"KeyId": key})
	s.Do(t, testkit.Root, "Decrypt", obj{"CiphertextBlob": blob})

	all := keyDeadlines(t, s, testkit.Root).Deadlines
	if len(all) != 1 || all[0].Alias != "alias/shop" || all[0].LastUsed.IsZero() || all[0].LastRefused.IsZero() {
		t.Fatalf("got %+v", all)
	}
	wantSame(t, "without DescribeKey", keyDeadlines(t, s, lister), before)
	wantSame(t, "another account", len(keyDeadlines(t, s, testkit.Other).Counts), 0)
	wantSame(t, "another Region", len(keyDeadlines(t, s, testkit.Root.In("ap-south-1")).Counts), 0)

	got := keyDeadlines(t, s, newUser(t, s, "describer", allow(`"kms:ListKeys","kms:DescribeKey"`, everywhere)))
	wantSame(t, "without evidence of use", len(got.Counts), 0)
	wantSame(t, "denied", got.Denied[admin.DeadlineKeyDeletion], []string{"kms:GetKeyLastUsage", "cloudtrail:LookupEvents"})

	got = keyDeadlines(t, s, newUser(t, s, "reader", allow(`"kms:ListKeys","kms:DescribeKey","kms:Get*"`, everywhere)))
	all[0].Alias = ""
	all[0].LastRefused = time.Time{}
	wantSame(t, "without aliases and events", got.Deadlines, all)
}

func TestOnlyRealUsesCountAsRefused(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	key := obj{"KeyId": s.NewKey(t)}
	encrypt := func(who testkit.Caller, dryRun bool, code string) {
		wantCode(t, s.Call(t, who, "Encrypt", obj{"KeyId": key["KeyId"], "Plaintext": "AA==", "DryRun": dryRun}), code)
	}
	want := func(what string, n int) { wantSame(t, what, len(keyDeadlines(t, s, testkit.Root).Deadlines), n) }
	const invalidState = "KMSInvalidStateException"
	s.Must(t, "ScheduleKeyDeletion", key)
	encrypt(testkit.Root, true, invalidState)
	encrypt(newUser(t, s, "stranger"), false, "AccessDeniedException")
	wantCode(t, s.Call(t, testkit.Root, "EnableKey", key), invalidState)
	want("after a dry run, a denial and a management call", 0)

	encrypt(testkit.Root, false, invalidState)
	want("after a use", 1)
	s.Advance(25 * time.Hour)
	want("a day after the caller has stopped", 0)

	encrypt(testkit.Root, false, invalidState)
	s.Must(t, "CancelKeyDeletion", key)
	s.Must(t, "ScheduleKeyDeletion", key)
	want("after a new deletion", 0)
}

func TestStoredValuesCountAsUse(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	ofSecret, ofParameter, unused := s.NewKey(t), s.NewKey(t), s.NewKey(t)
	s.Raw(t, testkit.Root, "secretsmanager", "CreateSecret", encode(t, obj{"Name": "s", "SecretString": "x", "KmsKeyId": ofSecret}))
	for _, key := range []string{ofParameter, s.NewKey(t)} { // an old version counts
		s.Raw(t, testkit.Root, "ssm", "PutParameter", encode(t, obj{"Name": "p", "Value": "x", "Type": "SecureString", "KeyId": key, "Overwrite": true}))
	}
	s.Service = s.NewService() // as after a crash, the uses are not on record
	for _, key := range []string{ofSecret, ofParameter, unused} {
		s.Advance(time.Second)
		s.Must(t, "ScheduleKeyDeletion", obj{"KeyId": key})
	}
	got := keyDeadlines(t, s, testkit.Root).Deadlines
	if len(got) != 2 || got[0].Name != ofSecret || got[1].Name != ofParameter {
		t.Fatalf("got %+v", got)
	}
	now := s.Now().UnixMilli()
	finder := deadline.Finder{Now: now, Limit: 5, LastRefused: new(deadline.Refusals).Lookup(t.Context(), now)}
	finder.Cluster(s.Machine.View().Snapshot())
	wantSame(t, "the cluster's scan", finder.Found[admin.DeadlineKeyDeletion].Urgent, got)

	describer := newUser(t, s, "describer", allow(`"kms:ListKeys","kms:DescribeKey"`, everywhere))
	wantSame(t, "without GetKeyLastUsage", len(keyDeadlines(t, s, describer).Counts), 0)
}

// The console's start page must not report its own calls.
func TestDeadlineCallsAreOwnReads(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	viewer := s.Session(t, s.NewIdentity(t, fsm.KindRole, testkit.Account, "viewer", `{"Statement":{"Effect":"Allow","Action":"*","Resource":"*"}}`))
	for _, op := range []string{"GetKeyDeadlines", "GetSecretDeadlines", "GetParameterDeadlines"} {
		call[admin.GetDeadlinesResponse](t, s, viewer, op, obj{})
		for _, hide := range []bool{false, true} {
			found := call[obj](t, s, viewer, "SearchEvents", obj{"hideOwnReads": hide})
			wantSame(t, op+" is listed", strings.Contains(encode(t, *found), op), !hide)
		}
	}
}

func TestDocumentedPolicyProtectsUsedKeys(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../../docs/use/keys.md")
	if err != nil {
		t.Fatal(err)
	}
	deny := regexp.MustCompile(`\{"Effect": "Deny".*\n.*TrailingDays.*`).Find(page)
	s := testkit.Start(t)
	key := s.NewKey(t)
	owner := `{"Effect":"Allow","Principal":{"AWS":"` + testkit.Account + `"},"Action":"kms:*","Resource":"*"}`
	s.Must(t, "PutKeyPolicy", obj{"KeyId": key, "Policy": `{"Statement":[` + owner + `,` + string(deny) + `]}`})
	const day = 24 * time.Hour
	s.Advance(100 * day)
	s.NewBlob(t, key)
	s.Advance(90 * day)
	wantCode(t, s.Call(t, testkit.Root, "ScheduleKeyDeletion", obj{"KeyId": key}), "AccessDeniedException")
	s.Advance(day)
	s.Must(t, "ScheduleKeyDeletion", obj{"KeyId": key})
}

func TestDeadlinesAmongManyKeys(t *testing.T) {
	sweep.Long(t)
	const keys, deleted = 100_000, 150
	s := testkit.Start(t)
	s.ApplyAll(t, keys, func(i int) fsm.Args { return newKey(keyID(i), "", "") })
	for i := keys - deleted; i < keys; i++ {
		s.Advance(time.Second)
		s.Apply(t, newUse(keyID(i), 1))
		s.Must(t, "ScheduleKeyDeletion", obj{"KeyId": keyID(i)})
	}
	s.Do(t, testkit.Root, "Encrypt", obj{"KeyId": keyID(keys - 1), "Plaintext": "AA=="})
	got := keyDeadlines(t, s, testkit.Root)
	wantSame(t, "sizes", []any{got.Partial, got.Counts[admin.DeadlineKeyDeletion], len(got.Deadlines)}, []any{false, deleted, 100})
	wantSame(t, "the most urgent", []string{got.Deadlines[0].Name, got.Deadlines[1].Name}, []string{keyID(keys - 1), keyID(keys - deleted)})

	now := s.Now().UnixMilli()
	finder := deadline.Finder{Now: now, Limit: 5, LastRefused: new(deadline.Refusals).Lookup(t.Context(), now)}
	allocations := testing.AllocsPerRun(1, func() {
		began := time.Now()
		finder.Found = nil
		finder.Cluster(s.Machine.View().Snapshot())
		t.Log("the scan took", time.Since(began))
	})
	group := finder.Found[admin.DeadlineKeyDeletion]
	wantSame(t, "the cluster's scan", []any{group.Count, group.FirstDue}, []any{deleted, got.Deadlines[1].Due})
	if allocations > keys/20 {
		t.Errorf("the scan made %v allocations, want none for keys without a deadline", allocations)
	}
}
