package adminapi_test

import (
	"testing"

	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

func TestRepairSaysWhoMayRunIt(t *testing.T) {
	t.Parallel()
	s := start(t)
	key := tenantKey(t, s, delegation)
	app, _ := s.NewUser(t, tenant, "/kmsd-app/shop")
	s.NewUser(t, tenant, "/ann")
	explains := allow("kmsd:ExplainAccess", "*", "")
	auditor, _ := s.NewUser(t, tenant, "/auditor", explains)
	owner, _ := s.NewUser(t, tenant, "/owner", explains, allow("kms:PutKeyPolicy", key, `{"Bool":{"kmsd:AppShare":"true"}}`))
	repairs := func(who testkit.Caller, op, principal string) []admin.Repair {
		return mustAccess[admin.ExplainResponse](t, s, who, op, obj{"principal": principal, "action": "kms:Encrypt", "resource": key, "account": tenant}).Repairs
	}
	want := []admin.Repair{{
		Arguments: []string{"key", "share", key, "--app", "shop", "--region", testkit.Region},
		Effect:    "app shop use the key in every way, without conditions",
	}}
	wantSame(t, repairs(auditor, "ExplainAccess", "shop"), want)
	wantSame(t, repairs(testkit.Root, "Explain", "shop"), want)
	wantSame(t, repairs(owner, "ExplainAccess", "ann")[0].MayRun, false)
	want[0].MayRun = true
	wantSame(t, repairs(owner, "ExplainAccess", "shop"), want)
	event := deniedEvent(t, s, s.Call(t, app, "Encrypt", encryptWith(key, nil)))
	wantSame(t, whyDenied(t, s, event).Explanation.Repairs, want)

	a := callAccess(t, s, app, "ExplainAccess", obj{"principal": "shop", "action": "kms:Encrypt", "resource": key})
	wantErrorCode(t, a, "AccessDeniedException")
}

func TestKeyStateNeedsDescribeKey(t *testing.T) {
	t.Parallel()
	s := start(t)
	key := tenantKey(t, s, delegation, keyStatement("Allow", testkit.Account, "kms:DescribeKey", ""))
	auditor, _ := s.NewUser(t, tenant, "/auditor", allow("kmsd:ExplainAccess", "*", ""))
	state := func(who testkit.Caller, op, action string) string {
		return mustAccess[admin.ExplainResponse](t, s, who, op, obj{"principal": tenant, "action": action, "resource": key}).KeyState
	}
	wantSame(t, state(testkit.Other, "ExplainAccess", "kms:Decrypt"), "")
	s.MustAs(t, testkit.Other, "DisableKey", obj{"KeyId": key})
	wantSame(t, state(testkit.Other, "ExplainAccess", "kms:Decrypt"), "Disabled")
	wantSame(t, state(testkit.Other, "ExplainAccess", "kms:EnableKey"), "")
	wantSame(t, state(auditor, "ExplainAccess", "kms:Decrypt"), "")
	wantSame(t, state(testkit.Root, "Explain", "kms:Decrypt"), "") // the key's account would get no audit record
}

func TestExplainNewSecretWhoseNameEndsLikeASuffix(t *testing.T) {
	t.Parallel()
	s := start(t)
	const secrets = "arn:aws:secretsmanager:*:*:secret:"
	for name, pattern := range map[string]string{"right": "job-backup-??????", "wrong": "job-??????"} {
		user, _ := s.NewUser(t, tenant, "/"+name, allow("secretsmanager:CreateSecret", secrets+pattern, ""))
		in := obj{"principal": name, "action": "secretsmanager:CreateSecret", "resource": "job-backup"}
		wantSame(t, mustAccess[admin.ExplainResponse](t, s, testkit.Other, "ExplainAccess", in).Allowed, name == "right")
		if name == "wrong" {
			wantErrorCode(t, s.Raw(t, user, "secretsmanager", "CreateSecret", `{"Name":"job-backup"}`), "AccessDeniedException")
		}
	}
}
