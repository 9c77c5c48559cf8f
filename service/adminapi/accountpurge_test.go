package adminapi_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

func TestPurgeFreesTheClusterQuota(t *testing.T) {
	t.Parallel()
	s := start(t)
	const put = `{"Name":"a","Type":"String","Value":"x"}`
	wantOK(t, s.Raw(t, testkit.Other.In("eu-west-1"), "ssm", "PutParameter", put))
	wantOK(t, s.Raw(t, testkit.Other, "secretsmanager", "CreateSecret", `{"Name":"a","SecretString":"x","AddReplicaRegions":[{"Region":"us-west-2"}]}`))
	full, body := s.Machine.View().StoredBytes(), bodyOf(t, "PurgeAccount")
	s.Apply(t, fsm.SetConfig{BytesPerCluster: new(uint64(full))})
	wantRefusal(t, s.Admin(t, testkit.Root, "PurgeAccount", body), "ConflictException", "The account 444455556666 is not closed.")
	wantOK(t, s.Admin(t, testkit.Root, "CloseAccount", body))
	wantSame(t, s.Admin(t, testkit.Root, "PreviewAccountPurge", body).Body, obj{"secrets": 2.0, "parameters": 1.0, "kmipObjects": 0.0, "bytes": float64(full), "keys": 2.0, "pendingKeys": 0.0})
	for _, done := range []bool{false, false, true} {
		wantSame(t, s.Admin(t, testkit.Root, "PurgeAccount", body).Body, obj{"done": done})
	}
	wantSame(t, s.Machine.View().StoredBytes(), int64(0))
	wantOK(t, s.Raw(t, testkit.Root, "ssm", "PutParameter", put))
}

func TestFullQuotaHasAReserveForPolicies(t *testing.T) {
	t.Parallel()
	s := start(t)
	wantOK(t, s.Raw(t, testkit.Root, "ssm", "PutParameter", `{"Name":"a","Type":"String","Value":"x","Tier":"Advanced"}`))
	for i := range 60 {
		wantOK(t, s.Raw(t, testkit.Root, "secretsmanager", "CreateSecret", fmt.Sprintf(`{"Name":"s%d"}`, i)))
	}
	full := uint64(s.Machine.View().StoredBytes())
	s.Apply(t, fsm.SetConfig{BytesPerCluster: &full, BytesPerAccount: &full})
	deny := func(action string) string {
		return `{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Principal":{"AWS":"444455556666"},"Action":"` + action + `","Resource":"*"}]}`
	}
	wantOK(t, s.Raw(t, testkit.Root, "ssm", "PutResourcePolicy",
		fmt.Sprintf(`{"ResourceArn":"arn:aws:ssm:us-east-1:111122223333:parameter/a","Policy":%q}`, deny("ssm:GetParameter"))))
	large, stored := deny("secretsmanager:"+strings.Repeat("x", 20000)), 0
	for i := range 60 {
		if s.Raw(t, testkit.Root, "secretsmanager", "PutResourcePolicy", fmt.Sprintf(`{"SecretId":"s%d","ResourcePolicy":%q}`, i, large)).Refusal == nil {
			stored++
		}
	}
	wantSame(t, stored, 51) // 1 MiB
}
