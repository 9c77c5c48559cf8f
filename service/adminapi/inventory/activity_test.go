package inventory_test

import (
	"context"
	"encoding/json"
	"slices"
	"testing"
	"time"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/adminapi/inventory"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

func activity(t *testing.T, s *testkit.Solo, who testkit.Caller, in obj) *admin.GetKeyActivityResponse {
	t.Helper()
	return call[admin.GetKeyActivityResponse](t, s, who, "GetKeyActivity", in)
}

func encryptions(calls, errors int) admin.CallCounts {
	return admin.CallCounts{
		Calls: calls, Errors: errors,
		Operations: []admin.OperationCalls{{Operation: "Encrypt", Calls: calls, Errors: errors, Cryptographic: true}},
	}
}

func TestActivity(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	key, unrelated := s.NewKey(t), s.NewKey(t)
	role := s.NewIdentity(t, fsm.KindRole, testkit.Account, "payments-app", allow(`"kms:Encrypt"`, everywhere))
	auditor := newUser(t, s, "auditor", allow(`"cloudtrail:LookupEvents"`, everywhere))
	start := s.Now().Truncate(24 * time.Hour).Add(24 * time.Hour)
	s.Advance(start.Sub(s.Now()))
	encrypt := func(who testkit.Caller, id string) { s.Do(t, who, "Encrypt", obj{"KeyId": id, "Plaintext": "eA=="}) }
	encrypt(s.Session(t, role), key)
	encrypt(s.Session(t, role), s.NewAlias(t, "alias/other", unrelated))
	encrypt(s.Session(t, role), key)
	s.Advance(150 * time.Minute)
	encrypt(auditor, key)

	const iam = "arn:aws:iam::" + testkit.Account
	wantSame(t, "by hour", activity(t, s, auditor, obj{"keyId": key, "since": start.Unix()}), &admin.GetKeyActivityResponse{
		KeyARN: testkit.ARN(key), Since: start, Until: s.Now(), Interval: "hour", Operations: encryptions(3, 1).Operations,
		Buckets: []admin.ActivityBucket{
			{Start: start, CallCounts: encryptions(2, 0)}, {Start: start.Add(2 * time.Hour), CallCounts: encryptions(1, 1)},
		},
		Callers: []admin.KeyCaller{
			{Principal: iam + ":role/payments-app", CallCounts: encryptions(2, 0), LastCall: start, LastUse: start},
			{Principal: iam + ":user/auditor", CallCounts: encryptions(1, 1), LastCall: s.Now()},
		},
	})
	days := activity(t, s, auditor, obj{"keyId": testkit.ARN(key), "interval": "day"}).Buckets
	wantSame(t, "by day", days, []admin.ActivityBucket{
		{Start: start.Add(-24 * time.Hour), Calls: 1, Operations: []admin.OperationCalls{{Operation: "CreateKey", Calls: 1}}},
		{Start: start, CallCounts: encryptions(3, 1)},
	})
}

// Each account sees what LookupEvents shows it: the owner sees the other account's ID, and the other
// account sees only its own calls.
func TestActivityAcrossAccounts(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	key := s.NewKey(t)
	other := "arn:aws:iam::" + testkit.OtherAccount + ":root"
	wantSame(t, "callers before", activity(t, s, testkit.Other, obj{"keyId": testkit.ARN(key)}).Callers, []admin.KeyCaller{})
	s.Must(t, "CreateGrant", obj{"KeyId": key, "GranteePrincipal": other, "Operations": []string{"Encrypt"}})
	s.Advance(time.Second)
	s.MustAs(t, testkit.Other, "Encrypt", obj{"KeyId": testkit.ARN(key), "Plaintext": "eA=="})
	want := admin.KeyCaller{Principal: other, CallCounts: encryptions(1, 0), LastCall: s.Now().Truncate(time.Second), LastUse: s.Now().Truncate(time.Second)}
	wantSame(t, "own calls", activity(t, s, testkit.Other, obj{"keyId": testkit.ARN(key)}).Callers, []admin.KeyCaller{want})
	want.Principal = testkit.OtherAccount
	wantSame(t, "the owner's latest caller", activity(t, s, testkit.Root, obj{"keyId": key}).Callers[0], want)
}

func TestActivityNeedsLookupEventsInTheRecordsRegion(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	in := obj{"keyId": testkit.ARN(s.NewKey(t))}
	user := newUser(t, s, "auditor", allow(`"kms:*","kmsd:*"`, everywhere),
		allow(`"cloudtrail:LookupEvents"`, everywhere+`,"Condition":{"StringEquals":{"aws:RequestedRegion":"eu-west-1"}}`))
	wantCode(t, s.Admin(t, user, "GetKeyActivity", encode(t, in)), "AccessDeniedException")
	wantSame(t, "from another Region", len(activity(t, s, user.In("eu-west-1"), in).Callers), 0)
	wantSame(t, "with the permission", len(activity(t, s, testkit.Root.In("eu-west-1"), in).Callers), 1)
}

func TestBadActivityRequests(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	now := s.Now().Unix()
	for _, in := range []obj{
		{}, {"keyId": "alias/orders"}, {"keyId": testkit.AliasARN("alias/orders")}, {"keyId": keyID(1), "interval": "week"},
		{"keyId": keyID(1), "since": now + 100}, {"keyId": keyID(1), "until": now - 91*24*3600},
	} {
		s.Advance(time.Second)
		wantCode(t, s.Admin(t, testkit.Root, "GetKeyActivity", encode(t, in)), "ValidationException")
	}
}

func TestActivityOfASecret(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	var secret struct{ ARN string }
	created := s.Raw(t, testkit.Root, "secretsmanager", "CreateSecret", encode(t, obj{"Name": "db", "SecretString": "v", "ClientRequestToken": keyID(1)}))
	if err := json.Unmarshal(created.Raw, &secret); err != nil {
		t.Fatal(created.Refusal, err)
	}
	in := obj{"keyId": secret.ARN}
	wantSame(t, "use before a read", activity(t, s, testkit.Root, in).Callers[0].LastUse, time.Time{})
	s.Raw(t, testkit.Root, "secretsmanager", "GetSecretValue", `{"SecretId":"db"}`)
	wantSame(t, "use", activity(t, s, testkit.Root, in).Callers[0].LastUse, s.Now().Truncate(time.Second))
	wantSame(t, "for another account", len(activity(t, s, testkit.Other, in).Callers), 0)
	user := newUser(t, s, "auditor", allow(`"cloudtrail:LookupEvents"`, everywhere+`,"Condition":{"StringEquals":{"aws:RequestedRegion":"eu-west-1"}}`))
	wantSame(t, "from another Region", len(activity(t, s, user.In("eu-west-1"), in).Callers), 0)
}

func TestActivityCoversWholeHoursOf90Days(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	key := s.NewKey(t)
	hour := s.Now().Truncate(time.Hour)
	s.Advance(2 * time.Hour)
	got := activity(t, s, testkit.Root, obj{"keyId": key, "since": hour.Unix() + 60, "until": hour.Unix() + 120})
	wantSame(t, "a minute", []any{got.Since, got.Until, len(got.Callers)}, []any{hour, hour.Add(time.Hour - time.Second), 1})
	s.Advance(90*24*time.Hour - 90*time.Minute)
	got = activity(t, s, testkit.Root, obj{"keyId": key, "since": 1})
	wantSame(t, "all time", []any{got.Since, got.Incomplete, len(got.Callers)}, []any{hour.Add(time.Hour), false, 0})
}

func TestCoverage(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	at := func(seconds int64) time.Time { return time.Unix(seconds, 0).UTC() }
	coverage := func(missing ...admin.MissingRecords) inventory.Coverage {
		return inventory.Records{
			Missing:   func(*fsm.View, int64, int64) []admin.MissingRecords { return missing },
			Beginning: func() int64 { return 20 },
		}.Coverage(s.Machine.View(), 10, 90)
	}
	expired := admin.MissingRecords{To: new(at(30))}
	lagging := admin.MissingRecords{From: new(at(80))}
	wantSame(t, "a new cluster", coverage(), inventory.Coverage{Since: at(10)})
	wantSame(t, "expired", coverage(expired), inventory.Coverage{Since: at(30), Incomplete: true, Expired: true})
	wantSame(t, "also lagging", coverage(expired, lagging), inventory.Coverage{Since: at(30), Incomplete: true})
	s.RestoreFromBackup(t)
	wantSame(t, "restored", coverage(), inventory.Coverage{Since: at(20), Incomplete: true, Expired: true})
}

// A client continues a truncated response with an earlier until, and would count the older call twice.
func TestActivityAfterATimeoutIsNotTruncated(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	since := s.Now().Add(-time.Minute).Truncate(time.Second)
	var missing []admin.MissingRecords
	records := inventory.Records{
		Callers: func(_ context.Context, q search.CallerQuery, visit func(search.CallerRow)) (int64, error) {
			visit(search.CallerRow{Group: &search.CallGroup{Region: testkit.Region, ARN: "job"}, Calls: 1, LastTime: q.From})
			return since.Unix(), nil
		},
		Missing: func(*fsm.View, int64, int64) []admin.MissingRecords { return missing },
	}
	s.Service = s.NewServiceWith(func(cfg *service.Config) {
		isActivity := func(op *service.Operation) bool { return op.Name == "GetKeyActivity" }
		ops := inventory.Operations(records)
		cfg.Operations[slices.IndexFunc(cfg.Operations, isActivity)] = ops[slices.IndexFunc(ops, isActivity)]
	})
	got := activity(t, s, testkit.Root, obj{"keyId": keyID(1)})
	wantSame(t, "period and callers", []any{got.Since, len(got.Callers)}, []any{since, 1})
	wantSame(t, "a timeout", []bool{got.Incomplete, got.TimedOut}, []bool{true, true})

	missing = []admin.MissingRecords{{From: new(s.Now())}}
	got = activity(t, s, testkit.Root, obj{"keyId": keyID(1)})
	wantSame(t, "also a gap", []bool{got.Incomplete, got.TimedOut}, []bool{true, false})
}
