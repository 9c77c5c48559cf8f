package adminapi_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

func denyByARN(operator string, arns ...string) string {
	return keyStatement("Deny", "*", "kms:Encrypt", fmt.Sprintf(`{%q:{"aws:PrincipalArn":["%s"]}}`, operator, strings.Join(arns, `","`)))
}

func TestCheckKeyPolicyComparesDeniedARNsWithTheAccount(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.NewUser(t, tenant, "/kmsd-app/courier")
	s.NewUser(t, tenant, "/kmsd-app/legacy")
	s.NewUser(t, testkit.Account, "/kmsd-app/partner")
	s.NewIdentity(t, fsm.KindRole, tenant, "/jobs/batch")
	const courier, batch = tenantIAM + "user/kmsd-app/courier", tenantIAM + "role/jobs/batch"
	key := tenantKey(t, s, delegation, denyByARN("ArnEquals", tenantIAM+"user/legacy"))
	for _, c := range []struct{ statement, code, names string }{
		{denyByARN("ArnEquals", tenantIAM+"user/courier"), "IneffectiveDeny", courier},
		{denyByARN("StringLike", courier, tenantIAM+"role/batch"), "IneffectiveDeny", batch},
		{denyByARN("ArnLike", "arn:aws:sts::"+tenant+":assumed-role/batch/nightly"), "UnknownPrincipal", batch},
		{denyByARN("ArnEquals", tenantIAM+"user/later"), "UnknownPrincipal", "/kmsd-app/"},
		{denyByARN("StringEquals", tenantIAM+"user/*/courier"), "IneffectiveDeny", courier},
		{denyByARN("ArnEquals", tenantIAM+"role/courier"), "UnknownPrincipal", "role/courier"},
		{denyByARN("ArnEquals", tenantIAM+"user/kmsd-app/Courier"), "UnknownPrincipal", courier},
		{denyByARN("ArnEquals", tenantIAM+"user/legacy", courier), "UnknownPrincipal", "kmsd-app/legacy"},
		{denyByARN("ArnEquals", courier, batch, tenantIAM+"root"), "", ""},
		{denyByARN("ArnEquals", courier, tenantIAM+"user/courier"), "", ""},
		{denyByARN("StringEqualsIgnoreCase", tenantIAM+"user/kmsd-app/Courier"), "", ""},
		{denyByARN("ArnLike", tenantIAM+"user/*/courier"), "", ""},
		{denyByARN("ArnNotEquals", tenantIAM+"user/courier"), "", ""},
		{denyByARN("ArnEquals", "arn:aws:iam::"+testkit.Account+":user/partner"), "", ""},
	} {
		in := obj{"keyId": key, "policy": policyOf(delegation, c.statement)}
		out := mustAccess[admin.CheckKeyPolicyResponse](t, s, testkit.Other, "CheckKeyPolicy", in)
		if !out.Valid || strings.Join(problemCodes(out), " ") != c.code || !strings.Contains(fmt.Sprint(out.Problems), c.names) {
			t.Errorf("%s: got %+v, want %q with %q", c.statement, out.Problems, c.code, c.names)
		}
	}

	ofSecret := policyOf(strings.Replace(denyByARN("ArnEquals", tenantIAM+"user/courier"), "kms:Encrypt", "secretsmanager:GetSecretValue", 1))
	in := obj{"resourceArn": createSecret(t, s, obj{"Name": "db"}), "policy": ofSecret}
	wantSame(t, problemCodes(mustAccess[admin.CheckKeyPolicyResponse](t, s, testkit.Other, "CheckKeyPolicy", in)), []string{"IneffectiveDeny"})
}
