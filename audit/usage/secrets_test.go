package usage_test

import (
	"math"
	"path/filepath"
	"testing"
	"time"

	"github.com/kmsd/kmsd/audit/usage"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/test/kit/testusage"
	"github.com/kmsd/kmsd/wire/admin"
)

func mustCall(t *testing.T, s *testkit.Solo, service, op, body string) {
	t.Helper()
	if a := s.Raw(t, testkit.Root, service, op, body); a.Err != nil || a.Refusal != nil {
		t.Fatalf("%s: %v, %v", op, a.Refusal, a.Err)
	}
}

// wantValueHours checks the hours of secrets and advanced parameters in a month of the given days.
func wantValueHours(t *testing.T, c *usage.Counter, s *testkit.Solo, month string, days, secrets, parameters float64) {
	t.Helper()
	list, _ := testusage.All(t, c, s.Machine.View(), month)
	got := [2]float64{math.Round(list[0].SecretMonths * days * 24), math.Round(list[0].ParameterMonths * days * 24)}
	if got != [2]float64{secrets, parameters} {
		t.Errorf("%s: got %v hours, want %v and %v", month, got, secrets, parameters)
	}
}

// AWS charges for secrets until their deletion is requested, and only for advanced parameters.
func TestHoursOfSecretsAndParameters(t *testing.T) {
	t.Parallel()
	s, path := testkit.Start(t), filepath.Join(t.TempDir(), "usage.db") // on November 24 at noon
	c := testusage.Open(t, path, s.Machine.View, s.Now)
	mustCall(t, s, "secretsmanager", "CreateSecret", `{"Name":"kept"}`)
	mustCall(t, s, "secretsmanager", "CreateSecret", `{"Name":"scheduled"}`)
	mustCall(t, s, "secretsmanager", "CreateSecret", `{"Name":"destroyed"}`)
	mustCall(t, s, "ssm", "PutParameter", `{"Name":"p","Type":"String","Value":"1"}`)
	wantValueHours(t, c, s, "2026-11", 30, 3, 0)

	s.Advance(10 * time.Hour)
	c.Accrue()
	mustCall(t, s, "secretsmanager", "DeleteSecret", `{"SecretId":"scheduled"}`)
	mustCall(t, s, "secretsmanager", "DeleteSecret", `{"SecretId":"destroyed","ForceDeleteWithoutRecovery":true}`)
	s.Advance(2 * time.Hour)
	mustCall(t, s, "ssm", "PutParameter", `{"Name":"p","Value":"2","Overwrite":true,"Tier":"Advanced"}`)
	wantValueHours(t, c, s, "2026-11", 30, 13+10+10, 1)

	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	s.Advance(7 * 24 * time.Hour) // December 2, at midnight
	c = testusage.Open(t, path, s.Machine.View, s.Now)
	for range 2 {
		wantValueHours(t, c, s, "2026-11", 30, 156+10+10, 144)
		wantValueHours(t, c, s, "2026-12", 31, 25, 25)
		c.Accrue()
	}
}

func TestCallsOfSecretsAndParameters(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	c := testusage.Open(t, filepath.Join(t.TempDir(), "usage.db"), s.Machine.View, s.Now)
	key := s.NewKey(t)
	mustCall(t, s, "ssm", "PutParameter", `{"Name":"/a/standard","Type":"String","Value":"1"}`)
	mustCall(t, s, "ssm", "PutParameter", `{"Name":"/a/advanced","Type":"SecureString","Value":"1","Tier":"Advanced","KeyId":"`+key+`"}`)
	mustCall(t, s, "ssm", "GetParametersByPath", `{"Path":"/a","WithDecryption":true}`)
	mustCall(t, s, "secretsmanager", "CreateSecret", `{"Name":"s"}`)
	mustCall(t, s, "secretsmanager", "ListSecrets", `{}`)
	testusage.Feed(t, c, "n", s.AuditDir)
	list, _ := testusage.All(t, c, s.Machine.View(), "2026-11")
	if got, want := requests(list, testkit.Account, ""), (admin.Requests{Secrets: 2, Parameters: 2}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if got := requests(list, testkit.Account, testkit.ARN(key)); got.Plain != 3 {
		t.Errorf("got %+v, want CreateKey, GenerateDataKey and Decrypt", got)
	}
}
