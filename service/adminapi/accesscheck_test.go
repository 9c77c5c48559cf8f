package adminapi_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
	wire "github.com/kmsd/kmsd/wire/admin"
)

func jsonText(v any) string {
	text, _ := json.Marshal(v)
	return string(text)
}

// mayDo returns the decision of CheckAccess on one action. resource may be empty.
func mayDo(t *testing.T, s *testkit.Solo, who testkit.Caller, action, resource string) any {
	t.Helper()
	check := obj{"action": action}
	if resource != "" {
		check["resource"] = resource
	}
	a := s.Admin(t, who, "CheckAccess", jsonText(obj{"checks": []obj{check}}))
	if a.Refusal != nil || a.Err != nil {
		t.Fatalf("%s on %s: %v, %v", action, resource, a.Refusal, a.Err)
	}
	return a.Body["results"].([]any)[0].(obj)["decision"]
}

func TestCheckAccess(t *testing.T) {
	t.Parallel()
	s := start(t)
	key := newKey(t, s)
	s.Must(t, "CreateAlias", obj{"AliasName": "alias/orders", "TargetKeyId": key})
	app, _ := s.NewUser(t, testkit.Account, "app",
		allow("kms:DescribeKey", "*", `{"StringEquals":{"aws:ResourceTag/team":"red"}}`),
		allow("kms:Decrypt", "*", `{"StringEquals":{"kms:EncryptionContext:app":"orders"}}`),
		allow("kms:DisableKey", "*", `{"StringEquals":{"kms:EncryptionContext:app":"orders"}}`),
		allow("kms:CreateKey", "*", `{"StringEquals":{"kms:KeySpec":"RSA_2048"}}`),
		allow("kms:ListKeys", "*", `{"StringEquals":{"aws:RequestedRegion":"us-east-1"}}`),
		allow("kms:ListAliases", "*", `{"IpAddress":{"aws:SourceIp":"203.0.113.255"}}`),
		allow("iam:GetUser", "arn:aws:iam::111122223333:user/app", ""))
	for _, c := range []struct {
		who                    testkit.Caller
		action, resource, want string
	}{
		{app, "kms:DescribeKey", key, "allowed"},
		{app, "kms:describekey", "alias/orders", "allowed"},
		{app, "kms:DescribeKey", noKey, "denied"},
		{app, "kms:DescribeKey", "", "maybe"},
		{app, "kms:Encrypt", key, "denied"},
		{app, "kms:Decrypt", key, "maybe"},
		{app, "kms:DisableKey", key, "denied"}, // it has no encryption context
		{app, "kms:CreateKey", "", "maybe"},
		{app, "kms:ListKeys", "", "allowed"},
		{app.In("eu-west-1"), "kms:ListKeys", "", "denied"},
		{app, "kms:ListAliases", "", "denied"},
		{app, "iam:GetUser", "user/app", "allowed"},
		{app, "iam:GetUser", "user/auditor", "denied"},
		{app, "iam:GetUser", "", "maybe"},
		{app, "iam:ListUsers", "", "denied"},
		{app, "cloudtrail:LookupEvents", "", "denied"},
		{app, "sts:GetCallerIdentity", "", "allowed"},
		{app, "kmsd:GetStatus", "", "denied"},
		{testkit.Root, "kmsd:GetStatus", "", "allowed"},
		{testkit.Other, "kmsd:GetStatus", "", "denied"},
		{testkit.Other, "cloudtrail:LookupEvents", "", "allowed"},
		{testkit.Other, "kms:DescribeKey", testkit.ARN(key), "maybe"},
		{testkit.Other, "kms:DescribeKey", noKey, "maybe"},
		{testkit.Other, "kms:DescribeKey", key, "denied"},
	} {
		if got := mayDo(t, s, c.who, c.action, c.resource); got != c.want {
			t.Errorf("%s on %q: got %v, want %s", c.action, c.resource, got, c.want)
		}
	}
}

func TestCheckAccessOnNewResources(t *testing.T) {
	t.Parallel()
	s := start(t)
	app, _ := s.NewUser(t, testkit.Account, "app", allow("secretsmanager:Create*", "arn:aws:secretsmanager:*:*:secret:app/*", ""))
	for _, c := range []struct {
		who          testkit.Caller
		action, want string
	}{
		{app, "secretsmanager:CreateSecret", "maybe"},
		{app, "secretsmanager:TagResource", "denied"},
		{app, "ssm:PutParameter", "denied"},
		{app, "kms:CreateAlias", "denied"},
		{testkit.Root, "ssm:PutParameter", "maybe"},
	} {
		out := mustAccess[wire.CheckAccessResponse](t, s, c.who, "CheckAccess", obj{"checks": []obj{{"action": c.action, "new": true}}})
		if got := out.Results[0].Decision; got != c.want {
			t.Errorf("%s: got %s, want %s", c.action, got, c.want)
		}
	}
}

func TestCheckAccessUsesTheSession(t *testing.T) {
	t.Parallel()
	s := start(t)
	role := s.NewIdentity(t, fsm.KindRole, testkit.Account, "app", allow("kms:ListKeys", "*", `{"StringEquals":{"aws:PrincipalTag/team":"red"}}`))
	wantSame(t, mayDo(t, s, s.Session(t, role, "team=red"), "kms:ListKeys", ""), "allowed")
	wantSame(t, mayDo(t, s, s.Session(t, role, "team=blue"), "kms:ListKeys", ""), "denied")
}

func TestCheckAccessRefusesBadInput(t *testing.T) {
	t.Parallel()
	s := start(t)
	const one = `{"action":"kms:ListKeys"}`
	for body, code := range map[string]string{
		`{}`:                              "ValidationException",
		`{"checks":[]}`:                   "ValidationException",
		`{"checks":[{}]}`:                 "ValidationException",
		`{"checks":[null]}`:               "ValidationException",
		`{"checks":[{"action":"kms:*"}]}`: "ValidationException",
		`{"checks":[{"other":1}]}`:        "SerializationException",
		`{"checks":[` + strings.Repeat(one+",", 100) + one + `]}`: "SerializationException",
	} {
		if a := s.Admin(t, testkit.Root, "CheckAccess", body); a.Refusal == nil || a.Refusal.Code != code {
			t.Errorf("%.60s: got %v, want %s", body, a.Refusal, code)
		}
	}
}
