package adminapi_test

import (
	"encoding/json"
	"testing"

	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

// Reading a secret or a SecureString needs its key too, on behalf of the service.
func TestWhoIncludesTheKeyBehindAValue(t *testing.T) {
	t.Parallel()
	s := start(t)
	key := tenantKey(t, s, delegation)
	secret := s.Raw(t, testkit.Other, "secretsmanager", "CreateSecret",
		jsonText(obj{"Name": "db", "SecretString": "x", "KmsKeyId": key, "ClientRequestToken": testkit.OtherMemberID}))
	var created struct{ ARN string }
	if err := json.Unmarshal(secret.Raw, &created); err != nil {
		t.Fatal(secret.Refusal, err)
	}
	wantOK(t, s.Raw(t, testkit.Other, "ssm", "PutParameter", jsonText(obj{"Name": "/db", "Value": "x", "Type": "SecureString", "KeyId": key})))
	reads := []string{allow("secretsmanager:GetSecretValue", "*", ""), allow("ssm:GetParameter", "*", "")}
	s.NewUser(t, tenant, "/keyless", reads...)
	app, _ := s.NewUser(t, tenant, "/app", append(reads, allow("kms:Decrypt", "*", `{"StringEquals":{"kms:ViaService":"ssm.us-east-1.amazonaws.com"}}`))...)
	for _, c := range []struct {
		action, resource string
		want             []string
	}{
		{"secretsmanager:GetSecretValue", created.ARN, []string{tenantIAM + "root"}},
		{"ssm:GetParameter", "arn:aws:ssm:us-east-1:" + tenant + ":parameter/db", []string{tenantIAM + "root", tenantIAM + "user/app"}},
	} {
		in := obj{"action": c.action, "resource": c.resource}
		var got []string
		for in["marker"] != "" {
			page := mustAccess[admin.ExplainAllowedResponse](t, s, testkit.Other, "ExplainAccessAllowed", in)
			for _, a := range page.Allowed {
				got = append(got, a.Principal.ARN)
				wantSame(t, []any{a.Key.Resource, len(a.If)}, []any{key, 0})
			}
			in["marker"] = page.NextMarker
		}
		wantSame(t, got, c.want)
		e := mustAccess[admin.ExplainResponse](t, s, testkit.Other, "ExplainAccess", obj{"principal": "keyless", "action": c.action, "resource": c.resource})
		wantSame(t, []any{e.Allowed, e.Key.Allowed, e.Key.Resource}, []any{true, false, key})
	}

	// The service's calls are replayed as its calls.
	wantOK(t, s.Raw(t, app, "ssm", "GetParameter", `{"Name":"/db","WithDecryption":true}`))
	denyVia := func(via string) []string {
		return changesOf(replay(t, s, testkit.Other, key, delegation, keyStatement("Deny", "*", "kms:Decrypt", `{"StringLike":{"kms:ViaService":"`+via+`"}}`)))
	}
	wantSame(t, denyVia("ssm.*"), []string{"refused user/app kms:Decrypt x1 proposed1"})
	wantSame(t, denyVia("s3.*"), []string(nil))
}

// The permission is checked on a secret's whole ARN, however the question names it.
func TestExplainAccessOfASecretByName(t *testing.T) {
	t.Parallel()
	s := start(t)
	auditor, _ := s.NewUser(t, tenant, "/auditor", everything, deny(allow("kmsd:ExplainAccess", "arn:aws:secretsmanager:*:*:secret:db-??????", "")))
	for _, name := range []string{"db", "other"} {
		wantOK(t, s.Raw(t, testkit.Other, "secretsmanager", "CreateSecret", jsonText(obj{"Name": name})))
		wantSame(t, mayDo(t, s, auditor, "secretsmanager:DescribeSecret", name), "allowed")
		a := callAccess(t, s, auditor, "ExplainAccessAllowed", obj{"action": "secretsmanager:DescribeSecret", "resource": name})
		wantSame(t, a.Refusal != nil, name == "db")
	}
}

func TestDenialOfASecret(t *testing.T) {
	t.Parallel()
	s := start(t)
	wantOK(t, s.Raw(t, testkit.Other, "secretsmanager", "CreateSecret", `{"Name":"db"}`))
	app, _ := s.NewUser(t, tenant, "/app")
	for _, a := range []testkit.Answer{
		s.Raw(t, app, "secretsmanager", "GetSecretValue", `{"SecretId":"db"}`),
		s.Raw(t, app, "secretsmanager", "GetSecretValue", `{"SecretId":"missing"}`),
		s.Raw(t, app, "ssm", "GetParameter", `{"Name":"/missing"}`),
	} {
		got := whyDenied(t, s, deniedEvent(t, s, a))
		if got.Decision != "denied" || got.Explanation.Message != a.Refusal.Message {
			t.Errorf("%s: got %+v with %+v", a.Refusal.Message, got, got.Explanation)
		}
	}
}

// After a change of key, the old one still opens the current version.
func TestWhoIncludesTheFormerKeyOfASecret(t *testing.T) {
	t.Parallel()
	s := start(t)
	old, current := tenantKey(t, s, delegation), tenantKey(t, s, delegation)
	wantOK(t, s.Raw(t, testkit.Other, "secretsmanager", "CreateSecret", jsonText(obj{"Name": "db", "SecretString": "x", "KmsKeyId": old})))
	wantOK(t, s.Raw(t, testkit.Other, "secretsmanager", "UpdateSecret", jsonText(obj{"SecretId": "db", "KmsKeyId": current})))
	app, _ := s.NewUser(t, tenant, "/app", allow("secretsmanager:GetSecretValue", "*", ""), allow("kms:Decrypt", old, ""))
	wantOK(t, s.Raw(t, app, "secretsmanager", "GetSecretValue", `{"SecretId":"db"}`))

	got := map[string]string{}
	for in := (obj{"action": "secretsmanager:GetSecretValue", "resource": "db"}); in["marker"] != ""; {
		page := mustAccess[admin.ExplainAllowedResponse](t, s, testkit.Other, "ExplainAccessAllowed", in)
		for _, a := range page.Allowed {
			got[a.Principal.ARN] = a.Key.Resource
		}
		in["marker"] = page.NextMarker
	}
	wantSame(t, got, map[string]string{tenantIAM + "root": current, tenantIAM + "user/app": old})
}

func TestDenialByTheKeyBehindAValue(t *testing.T) {
	t.Parallel()
	s := start(t)
	key := tenantKey(t, s, delegation)
	wantOK(t, s.Raw(t, testkit.Other, "secretsmanager", "CreateSecret", jsonText(obj{"Name": "db", "SecretString": "x", "KmsKeyId": key})))
	wantOK(t, s.Raw(t, testkit.Other, "ssm", "PutParameter", jsonText(obj{"Name": "/db", "Value": "x", "Type": "SecureString", "KeyId": key})))
	app, _ := s.NewUser(t, tenant, "/app", everything, deny(allow("kms:Decrypt", "*", `{"Null":{"kms:ViaService":"false"}}`)))
	for _, a := range []testkit.Answer{
		s.Raw(t, app, "secretsmanager", "GetSecretValue", `{"SecretId":"db"}`),
		s.Raw(t, app, "ssm", "GetParameter", `{"Name":"/db","WithDecryption":true}`),
	} {
		got := whyDenied(t, s, deniedEvent(t, s, a))
		if got.Explanation == nil || got.Explanation.Key == nil {
			t.Fatalf("%s: got %+v, want a decision on the key", a.Refusal.Message, got)
		}
		e := got.Explanation
		wantSame(t, []any{got.Decision == "denied", e.Allowed, e.Key.Explicit, e.Key.Resource}, []any{true, true, true, key})
	}
}
