package adminapi_test

import (
	"encoding/json"
	"testing"

	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

// createSecret creates a secret of the tenant, and returns its ARN.
func createSecret(t *testing.T, s *testkit.Solo, in obj) string {
	t.Helper()
	body, _ := json.Marshal(in)
	answer := s.Raw(t, testkit.Other, "secretsmanager", "CreateSecret", string(body))
	wantOK(t, answer)
	var created struct{ ARN string }
	if err := json.Unmarshal(answer.Raw, &created); err != nil {
		t.Fatal(err)
	}
	return created.ARN
}

func TestExplanationsNameWhatMakesEveryCallFail(t *testing.T) {
	t.Parallel()
	s := start(t)
	key := tenantKey(t, s, delegation)
	secret := createSecret(t, s, obj{"Name": "db", "SecretString": "v", "KmsKeyId": key, "ClientRequestToken": "00000000000000000000000000000001"})
	auditor, _ := s.NewUser(t, tenant, "/auditor", allow("kmsd:ExplainAccess", "*", ""))
	want := func(who testkit.Caller, action, resource, obstacle string) {
		t.Helper()
		one := mustAccess[admin.ExplainResponse](t, s, who, "ExplainAccess", obj{"principal": tenant, "action": action, "resource": resource})
		all := mustAccess[admin.ExplainAllowedResponse](t, s, who, "ExplainAccessAllowed", obj{"action": action, "resource": resource})
		wantSame(t, []string{one.Obstacle, all.Obstacle}, []string{obstacle, obstacle})
	}
	const read = "secretsmanager:GetSecretValue"
	want(testkit.Other, "kms:Decrypt", key, "")
	want(testkit.Other, read, secret, "")

	s.MustAs(t, testkit.Other, "ScheduleKeyDeletion", obj{"KeyId": key})
	want(testkit.Other, "kms:Decrypt", key, "the key's state is PendingDeletion")
	want(testkit.Other, read, secret, "the key's state is PendingDeletion")
	want(testkit.Other, "kms:CancelKeyDeletion", key, "")
	want(auditor, "kms:Decrypt", key, "")

	wantOK(t, s.Raw(t, testkit.Other, "secretsmanager", "DeleteSecret", `{"SecretId":"db"}`))
	want(testkit.Other, read, secret, "the secret is scheduled for deletion")
	want(testkit.Other, "secretsmanager:RestoreSecret", secret, "")
	want(auditor, read, secret, "")
}
