package adminapi_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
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

// A value's rights may go to a whole role or account, while its key names one session or principal of those.
func TestWhoListsThoseWhomOnlyAValuesKeyNames(t *testing.T) {
	t.Parallel()
	s := start(t)
	const sessions = "arn:aws:sts::" + tenant + ":assumed-role/deploy/"
	role := s.NewIdentity(t, fsm.KindRole, tenant, "deploy", allow("secretsmanager:GetSecretValue", "*", ""))
	s.SetTrust(t, role.ID, trustsAll)
	starter, _ := s.NewUser(t, tenant, "/starter", allow("sts:AssumeRole", "*", ""))
	named, _ := s.NewUser(t, testkit.Account, "/named", everything)
	granted, _ := s.NewUser(t, testkit.Account, "/granted", everything)
	key := tenantKey(t, s, delegation,
		keyStatement("Allow", sessions+"ci", "kms:Decrypt", ""), keyStatement("Allow", foreignIAM+"user/named", "kms:Decrypt", ""))
	for _, grantee := range []string{sessions + "ci", sessions + "nightly", foreignIAM + "user/granted"} {
		s.MustAs(t, testkit.Other, "CreateGrant", obj{"KeyId": key, "GranteePrincipal": grantee, "Operations": []string{"Decrypt"}})
	}
	created := s.Raw(t, testkit.Other, "secretsmanager", "CreateSecret", jsonText(obj{"Name": "db", "SecretString": "x", "KmsKeyId": key}))
	secret := parse(t, string(created.Raw)).(obj)["ARN"].(string)
	const action = "secretsmanager:GetSecretValue"
	want := []string{tenantIAM + "root", sessions + "ci", sessions + "nightly"}
	wantSame(t, allowed(t, s, action, secret, nil), want)

	policy := policyOf(keyStatement("Allow", testkit.Account, action, ""))
	wantOK(t, s.Raw(t, testkit.Other, "secretsmanager", "PutResourcePolicy", jsonText(obj{"SecretId": "db", "ResourcePolicy": policy})))
	wantListed := func() {
		t.Helper()
		var got []string
		for _, line := range whoCan(t, s, action, secret) {
			got = append(got, strings.Fields(line)[0])
		}
		wantSame(t, got, append(want, foreignIAM+"user/named", foreignIAM+"user/granted"))
	}
	wantListed()
	for _, reader := range []testkit.Caller{assume(t, s, starter, role.ARN()), named, granted} {
		wantOK(t, s.Raw(t, reader, "secretsmanager", "GetSecretValue", jsonText(obj{"SecretId": secret})))
	}

	// The former key still opens the current version.
	next := tenantKey(t, s, delegation)
	s.MustAs(t, testkit.Other, "CreateGrant", obj{"KeyId": next, "GranteePrincipal": sessions + "nightly", "Operations": []string{"Decrypt"}})
	wantOK(t, s.Raw(t, testkit.Other, "secretsmanager", "UpdateSecret", jsonText(obj{"SecretId": "db", "KmsKeyId": next})))
	wantListed()
}

// The user who issues the token has the right to the secret, but cannot be listed instead, because the key refuses it.
func TestWhoListsAFederatedUserWhomOnlyAValuesKeyNames(t *testing.T) {
	t.Parallel()
	s := start(t)
	const action = "secretsmanager:GetSecretValue"
	const federated = "arn:aws:sts::" + tenant + ":federated-user/"
	broker, _ := s.NewUser(t, tenant, "/broker", allow(action, "*", ""), allow("sts:GetFederationToken", "*", ""))
	key := tenantKey(t, s, delegation,
		keyStatement("Allow", federated+"named", "kms:Decrypt", ""), keyStatement("Allow", federated+"other", "kms:Encrypt", ""))
	s.MustAs(t, testkit.Other, "CreateGrant", obj{"KeyId": key, "GranteePrincipal": federated + "granted", "Operations": []string{"Decrypt"}})
	wantOK(t, s.Raw(t, testkit.Other, "secretsmanager", "CreateSecret", jsonText(obj{"Name": "db", "SecretString": "x", "KmsKeyId": key})))

	want := []string{tenantIAM + "root", federated + "named if its session policy", federated + "granted if its session policy"}
	wantSame(t, allowed(t, s, action, "db", obj{"account": tenant}), want)
	for name, canRead := range map[string]bool{"named": true, "granted": true, "other": false} {
		reader := sessionOf(t, s.Raw(t, broker, "sts", "GetFederationToken", form("Name", name, "Policy", everything)))
		if got := s.Raw(t, reader, "secretsmanager", "GetSecretValue", `{"SecretId":"db"}`).Refusal == nil; got != canRead {
			t.Errorf("%s can read the secret: %t, want %t", name, got, canRead)
		}
	}
}

// The shortcut would read the stored policies of each stand-in after the first, and refuse it.
func TestWhoListsEveryStandInOfAnAccount(t *testing.T) {
	t.Parallel()
	s := start(t)
	statements := []string{delegation}
	want := []string{tenantIAM + "root default 0"}
	for i, name := range []string{"ann", "bob"} {
		s.NewUser(t, testkit.Account, "/"+name)
		statements = append(statements, keyStatement("Allow", foreignIAM+"user/"+name, "kms:Decrypt", ""))
		want = append(want, fmt.Sprint(foreignIAM, "user/", name, " default ", i+1, " external"))
	}
	wantSame(t, whoCan(t, s, "kms:Decrypt", tenantKey(t, s, statements...)), want)
}
