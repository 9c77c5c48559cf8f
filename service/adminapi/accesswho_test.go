package adminapi_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

// whoCan returns a line for each principal that the tenant's root user sees as allowed.
func whoCan(t *testing.T, s *testkit.Solo, action, resource string) (lines []string) {
	t.Helper()
	in := obj{"action": action, "resource": resource}
	for {
		page := mustAccess[admin.ExplainAllowedResponse](t, s, testkit.Other, "ExplainAccessAllowed", in)
		for _, a := range page.Allowed {
			by := "grant"
			if a.Statement != nil {
				by = fmt.Sprint(a.Statement.Policy, " ", a.Statement.Index)
			}
			if a.External {
				by += " external" + a.Principal.UniqueID
			}
			lines = append(lines, strings.TrimSpace(a.Principal.ARN+" "+by+" "+strings.Join(a.If, ",")))
		}
		if page.NextMarker == "" {
			return lines
		}
		in["marker"] = page.NextMarker
	}
}

func TestWhoShowsOnlyWhatTheKeySaysOfOtherAccounts(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.NewUser(t, tenant, "/idle")
	_, partner := s.NewUser(t, testkit.Account, "/partner")
	role := s.NewIdentity(t, fsm.KindRole, testkit.Account, "batch")
	key := tenantKey(t, s, delegation,
		keyStatement("Allow", foreignIAM+"user/partner", "kms:Decrypt", `{"StringEquals":{"aws:PrincipalTag/team":"red"}}`),
		keyStatement("Allow", "*", "kms:Decrypt", `{"StringEquals":{"kms:CallerAccount":"777788889999"}}`),
		`{"Effect":"Allow","Principal":{"Service":"s3.amazonaws.com"},"Action":"kms:Decrypt","Resource":"*"}`)
	s.MustAs(t, testkit.Other, "CreateGrant", obj{"KeyId": key, "GranteePrincipal": role.ARN(), "Operations": []string{"Decrypt"}})
	want := []string{
		tenantIAM + "root default 0",
		foreignIAM + "user/partner default 1 external aws:principaltag/team",
		"s3.amazonaws.com default 3 external",
		"arn:aws:iam::777788889999:root default 2 external",
		foreignIAM + "role/batch grant external",
	}
	wantSame(t, whoCan(t, s, "kms:Decrypt", key), want)

	// Nothing that the other account changes shows.
	s.Change(t, partner, func(i *fsm.Identity) { i.Tags, i.Attached = []fsm.Tag{{Key: "team", Value: "red"}}, []string{adminARN} })
	s.Change(t, role.ID, func(i *fsm.Identity) { i.Boundary = iamARN })
	s.NewUser(t, testkit.Account, "/newcomer", everything)
	s.NewServiceRole(t, "s3", deny(everything))
	wantSame(t, whoCan(t, s, "kms:Decrypt", key), want)
}

func TestWhoListsOwnPrincipalsAndAnyone(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.NewIdentity(t, fsm.KindRole, tenant, "app", allow("kms:Encrypt", "*", `{"StringEquals":{"kms:EncryptionContext:app":"orders"}}`))
	key := tenantKey(t, s, delegation, keyStatement("Allow", "*", "kms:DescribeKey", ""))
	s.MustAs(t, testkit.Other, "CreateAlias", obj{"AliasName": "alias/orders", "TargetKeyId": key})
	got := whoCan(t, s, "kms:Encrypt", "alias/orders")
	if len(got) != 2 || !strings.Contains(got[1], "assumed-role/app/*") || !strings.HasSuffix(got[1], " kms:encryptioncontext:app") {
		t.Errorf("got %q", got)
	}
	got = whoCan(t, s, "kms:DescribeKey", key)
	wantSame(t, got[len(got)-1], "* default 1 external")
}

// The answer to a question about another account is the same whether or not its subject exists.
func TestExplainAccessIsConfined(t *testing.T) {
	t.Parallel()
	s := start(t)
	own, foreign := tenantKey(t, s, delegation), testkit.ARN(newKey(t, s))
	_, id := s.NewUser(t, testkit.Account, "/partner")
	s.NewServiceRole(t, "s3")
	const confined = "kmsd:ExplainAccess covers only the principals and resources of the account " + tenant + "."
	for _, in := range []obj{
		{"principal": tenant, "resource": foreign},
		{"principal": tenant, "resource": noKey},
		{"principal": foreignIAM + "user/partner", "resource": own},
		{"principal": foreignIAM + "user/nobody", "resource": own},
		{"principal": "partner", "resource": own, "account": testkit.Account},
		{"principal": testkit.Account, "resource": own},
		{"principal": "999999999999", "resource": own},
		{"principal": "s3.amazonaws.com", "resource": own},
		{"principal": "sqs.amazonaws.com", "resource": own},
	} {
		in["action"] = "kms:Decrypt"
		wantRefusal(t, callAccess(t, s, testkit.Other, "ExplainAccess", in), "AccessDeniedException", confined)
	}
	for _, principal := range []string{id, "AIDAAAAAAAAAAAAAAAAAA"} {
		a := callAccess(t, s, testkit.Other, "ExplainAccess", obj{"principal": principal, "action": "kms:Decrypt", "resource": own})
		wantRefusal(t, a, "NotFoundException", "The principal "+principal+" does not exist.")
	}
	for _, key := range []string{foreign, noKey} {
		a := callAccess(t, s, testkit.Other, "ExplainAccessAllowed", obj{"action": "kms:Decrypt", "resource": key})
		wantRefusal(t, a, "AccessDeniedException", confined)
	}
}

func TestExplainAccessNeedsItsPermissionOnTheKey(t *testing.T) {
	t.Parallel()
	s := start(t)
	key, other := tenantKey(t, s, delegation), tenantKey(t, s, delegation)
	s.MustAs(t, testkit.Other, "CreateAlias", obj{"AliasName": "alias/other", "TargetKeyId": other})
	auditor, _ := s.NewUser(t, tenant, "/auditor",
		allow("kmsd:ExplainAccess", "*", `{"StringEquals":{"aws:ResourceTag/team":"red"}}`), deny(allow("kmsd:ExplainAccess", other, "")))
	keyAdmin, _ := s.NewUser(t, tenant, "/key-admin", allow("kms:*", "*", ""))
	question := func(resource string) obj {
		return obj{"principal": "key-admin", "action": "kms:Decrypt", "resource": resource}
	}

	got := callAccess(t, s, auditor, "ExplainAccess", question(key))
	operators := question(key)
	operators["account"] = tenant
	wantSame(t, got.Body, callAccess(t, s, testkit.Root, "Explain", operators).Body)
	wantSame(t, got.Body["allowed"], true)
	wantSame(t, mayDo(t, s, auditor, "kmsd:ExplainAccess", key), "allowed")
	wantErrorCode(t, callAccess(t, s, auditor, "ExplainAccess", question("alias/other")), "AccessDeniedException")
	wantErrorCode(t, callAccess(t, s, keyAdmin, "ExplainAccess", question(key)), "AccessDeniedException")
	wantErrorCode(t, callAccess(t, s, keyAdmin, "ExplainAccessAllowed", obj{"action": "kms:Decrypt", "resource": key}), "AccessDeniedException")
}
