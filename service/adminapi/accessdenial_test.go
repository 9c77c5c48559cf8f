package adminapi_test

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

// deniedEvent returns the event ID of a call that was denied.
func deniedEvent(t *testing.T, s *testkit.Solo, a testkit.Answer) obj {
	t.Helper()
	if record := s.Record(t, a); record["errorCode"] == "AccessDenied" {
		return obj{"eventId": record["eventID"]}
	}
	t.Fatalf("the call was not denied: %v", s.Record(t, a))
	return nil
}

func whyDenied(t *testing.T, s *testkit.Solo, event obj) admin.ExplainDenialResponse {
	t.Helper()
	return mustAccess[admin.ExplainDenialResponse](t, s, testkit.Other, "ExplainDenial", event)
}

// A rebuilt call is denied in the same words as the real one.
func TestDenialsAreRebuilt(t *testing.T) {
	t.Parallel()
	s := start(t)
	key := tenantKey(t, s, delegation)
	s.MustAs(t, testkit.Other, "CreateAlias", obj{"AliasName": "alias/orders", "TargetKeyId": key})
	s.SetTrust(t, s.NewIdentity(t, fsm.KindRole, tenant, "deploy").ID, strings.Replace(trustsAll, `"*"`, `{"AWS":"`+tenant+`"}`, 1))
	app, _ := s.NewUser(t, tenant, "/app",
		allow("kms:Encrypt", "*", `{"StringEquals":{"kms:EncryptionContext:app":"orders"}}`),
		deny(allow("kms:GenerateDataKey", "*", `{"StringEquals":{"kms:RequestAlias":"alias/orders"}}`)),
		deny(allow("kms:ScheduleKeyDeletion", "*", `{"NumericLessThan":{"kms:ScheduleKeyDeletionPendingWindowInDays":"10"}}`)),
		deny(allow("iam:AttachUserPolicy", "*", `{"ArnEquals":{"iam:PolicyARN":"`+adminARN+`"}}`)),
		allow("kms:CreateKey", "*", `{"StringEquals":{"kms:KeySpec":"HMAC_256"}}`))
	reader, _ := s.NewUser(t, tenant, "/reader", replayRights[:2]...)
	for _, a := range []testkit.Answer{
		s.Call(t, app, "Encrypt", encryptWith(key, obj{"app": "billing"})),
		s.Call(t, app, "GenerateDataKey", obj{"KeyId": "alias/orders", "KeySpec": "AES_256"}),
		s.Call(t, app, "ScheduleKeyDeletion", obj{"KeyId": key, "PendingWindowInDays": 7}),
		s.Call(t, app, "CreateKey", obj{}),
		s.Call(t, app, "CreateKey", obj{"KeySpec": "HMAC_256", "KeyUsage": "GENERATE_VERIFY_MAC", "Tags": []obj{{"TagKey": "a", "TagValue": "b"}}}),
		s.Call(t, app, "CreateAlias", obj{"AliasName": "alias/new", "TargetKeyId": key}),
		s.Call(t, app, "DeleteAlias", obj{"AliasName": "alias/orders"}),
		s.Call(t, app, "ListAliases", obj{"KeyId": key}),
		s.Raw(t, app, "iam", "GetRole", form("RoleName", "deploy")),
		s.Raw(t, app, "iam", "GetUser", form("UserName", "nobody")),
		s.Raw(t, app, "iam", "CreateUser", form("UserName", "new")),
		s.Raw(t, app, "iam", "CreatePolicy", form("PolicyName", "new", "PolicyDocument", everything)),
		s.Raw(t, app, "iam", "GetPolicy", form("PolicyArn", adminARN)),
		s.Raw(t, app, "iam", "ListUsers", ""),
		s.Raw(t, app, "iam", "ListAccessKeys", ""),
		s.Raw(t, app, "iam", "AttachUserPolicy", form("UserName", "app", "PolicyArn", adminARN)),
		s.Raw(t, app, "sts", "AssumeRole", form("RoleArn", tenantIAM+"role/deploy", "RoleSessionName", "ci")),
		s.Raw(t, app, "cloudtrail", "LookupEvents", `{}`),
		s.Admin(t, app, "ListKeyStores", `{}`),
		s.Admin(t, app, "GetStatus", `{}`),
		s.Admin(t, app, "CheckKeyPolicy", jsonText(obj{"keyId": key, "policy": "{}"})),
		s.Admin(t, reader, "ReplayKeyPolicy", jsonText(obj{"keyId": key, "policy": "{}"})),
	} {
		got := whyDenied(t, s, deniedEvent(t, s, a))
		if got.Decision != "denied" || got.Explanation.Message != a.Refusal.Message || got.Missing != nil {
			t.Errorf("%s: got %+v with %+v", a.Refusal.Message, got, got.Explanation)
		}
	}
}

func TestDenialUsesCurrentPolicies(t *testing.T) {
	t.Parallel()
	s := start(t)
	key := tenantKey(t, s, delegation, keyStatement("Deny", tenant, "kms:Decrypt", `{"StringEquals":{"kms:EncryptionContext:app":"billing"}}`))
	app, _ := s.NewUser(t, tenant, "/app", everything)
	context := obj{"app": "billing"}
	blob := s.MustAs(t, app, "Encrypt", encryptWith(key, context))["CiphertextBlob"]
	event := deniedEvent(t, s, s.Call(t, app, "Decrypt", obj{"CiphertextBlob": blob, "EncryptionContext": context}))
	got := whyDenied(t, s, event)
	wantSame(t, []any{got.Decision, got.Resource, got.Explanation.Statement.Index}, []any{"denied", key, 1})

	s.MustAs(t, testkit.Other, "PutKeyPolicy", obj{"KeyId": key, "Policy": policyOf(delegation)})
	wantSame(t, whyDenied(t, s, event).Decision, "allowed")
}

func TestDenialNamesWhatTheRecordLacks(t *testing.T) {
	t.Parallel()
	s := start(t)
	key := tenantKey(t, s, delegation)
	role := s.NewIdentity(t, fsm.KindRole, tenant, "app", allow("kms:*", "*", `{"StringEquals":{"aws:PrincipalTag/team":"red"}}`))
	got := whyDenied(t, s, deniedEvent(t, s, s.Call(t, s.Session(t, role, "team=blue"), "DescribeKey", obj{"KeyId": key})))
	wantSame(t, []any{got.Decision, got.Missing}, []any{"undetermined", []string{"aws:principaltag/team"}})

	s.SetTrust(t, s.NewIdentity(t, fsm.KindRole, tenant, "wide", everything).ID, trustsAll)
	user, _ := s.NewUser(t, tenant, "/user", everything)
	limited := assume(t, s, user, tenantIAM+"role/wide", "Policy", allow("kms:Encrypt", "*", ""))
	got = whyDenied(t, s, deniedEvent(t, s, s.Call(t, limited, "DescribeKey", obj{"KeyId": key})))
	wantSame(t, []any{got.Decision, got.Missing}, []any{"undetermined", []string{"session policy"}})
}

func TestDenialShowsNothingOfAnotherAccountsKey(t *testing.T) {
	t.Parallel()
	s := start(t)
	id := newKey(t, s)
	app, _ := s.NewUser(t, tenant, "/app", allow("kms:Encrypt", "*", `{"StringEquals":{"kms:EncryptionContext:app":"orders"}}`),
		allow("kms:DescribeKey", "*", `{"StringEquals":{"aws:ResourceTag/team":"red"}}`))
	blob := s.Must(t, "Encrypt", encryptWith(id, nil))["CiphertextBlob"]
	events := []obj{
		deniedEvent(t, s, s.Call(t, app, "Encrypt", encryptWith(testkit.ARN(id), obj{"app": "orders"}))),
		deniedEvent(t, s, s.Call(t, app, "Encrypt", encryptWith(testkit.ARN(id), obj{"app": "billing"}))),
		deniedEvent(t, s, s.Call(t, app, "DescribeKey", obj{"KeyId": testkit.ARN(id)})),
		deniedEvent(t, s, s.Call(t, app, "Decrypt", obj{"CiphertextBlob": blob})),
	}
	explainAll := func() (all []admin.ExplainDenialResponse) {
		for _, event := range events {
			all = append(all, whyDenied(t, s, event))
		}
		return all
	}
	before := explainAll()
	for i, want := range []string{"undetermined", "denied", "undetermined", "undetermined"} {
		wantSame(t, []any{before[i].External, before[i].Decision}, []any{true, want})
	}
	wantSame(t, before[2].Missing, []string{"aws:resourcetag/team"})
	wantSame(t, before[3].Resource, "")

	s.Must(t, "UntagResource", obj{"KeyId": id, "TagKeys": []string{"team"}})
	s.Must(t, "PutKeyPolicy", obj{"KeyId": id, "Policy": policyOf(keyStatement("Allow", "*", "kms:*", ""))})
	wantSame(t, explainAll(), before)
}

func TestDenialNeedsAnOwnDeniedEventAndBothPermissions(t *testing.T) {
	t.Parallel()
	s := start(t)
	key := tenantKey(t, s, delegation)
	looks, _ := s.NewUser(t, tenant, "/looks", allow("cloudtrail:LookupEvents", "*", ""))
	explains, _ := s.NewUser(t, tenant, "/explains", allow("kmsd:ExplainAccess", "*", ""))
	both, _ := s.NewUser(t, tenant, "/both", allow("cloudtrail:LookupEvents", "*", ""), allow("kmsd:ExplainAccess", key, ""))
	event := deniedEvent(t, s, s.Call(t, looks, "DescribeKey", obj{"KeyId": key}))
	wantOK(t, callAccess(t, s, both, "ExplainDenial", event))
	wantErrorCode(t, callAccess(t, s, looks, "ExplainDenial", event), "AccessDeniedException")
	wantErrorCode(t, callAccess(t, s, explains, "ExplainDenial", event), "AccessDeniedException")
	wantErrorCode(t, callAccess(t, s, testkit.Root, "ExplainDenial", event), "NotFoundException")
	wantErrorCode(t, callAccess(t, s, both.In("eu-west-1"), "ExplainDenial", event), "NotFoundException")
	success := s.Record(t, s.Call(t, testkit.Other, "DescribeKey", obj{"KeyId": key}))
	wantErrorCode(t, callAccess(t, s, both, "ExplainDenial", obj{"eventId": success["eventID"]}), "ValidationException")
}
