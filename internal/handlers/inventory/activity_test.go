package inventory_test

import (
	"testing"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/test/testkit"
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
		{Start: start.Add(-24 * time.Hour), CallCounts: admin.CallCounts{Calls: 1, Operations: []admin.OperationCalls{{Operation: "CreateKey", Calls: 1}}}},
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
