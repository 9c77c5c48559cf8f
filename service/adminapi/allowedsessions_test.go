package adminapi_test

import (
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/test/testkit"
)

// A secret's policy does not apply to the root user for these actions, but it does to everyone else.
func TestWhoListsASessionThatMayManageASecretsPolicy(t *testing.T) {
	t.Parallel()
	s := start(t)
	const session = "arn:aws:sts::" + tenant + ":assumed-role/deploy/ci"
	role := s.NewIdentity(t, fsm.KindRole, tenant, "deploy")
	s.SetTrust(t, role.ID, trustsAll)
	user, _ := s.NewUser(t, tenant, "/starter", allow("sts:AssumeRole", "*", ""))
	policy := policyOf(keyStatement("Allow", session, "secretsmanager:*", ""))
	wantOK(t, s.Raw(t, testkit.Other, "secretsmanager", "CreateSecret", `{"Name":"db"}`))
	wantOK(t, s.Raw(t, testkit.Other, "secretsmanager", "PutResourcePolicy", jsonText(obj{"SecretId": "db", "ResourcePolicy": policy})))

	for _, operation := range []string{"GetResourcePolicy", "PutResourcePolicy", "DeleteResourcePolicy"} {
		action := "secretsmanager:" + operation
		wantSame(t, allowed(t, s, action, "db", obj{"account": tenant}), []string{tenantIAM + "root", session})
		wantSame(t, whoCan(t, s, action, "db"), []string{tenantIAM + "root grant", session + " resource policy 0"})
	}
	wantOK(t, s.Raw(t, assume(t, s, user, role.ARN()), "secretsmanager", "DeleteResourcePolicy", `{"SecretId":"db"}`))
}
