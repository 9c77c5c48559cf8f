package adminapi_test

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/testkit"
)

// In the tests of /v1/access, the account under examination is testkit.OtherAccount, which is not the
// operator's.
const (
	tenant     = testkit.OtherAccount
	tenantIAM  = "arn:aws:iam::" + tenant + ":"
	foreignIAM = "arn:aws:iam::" + testkit.Account + ":"
)

// delegation is the statement of a default key policy.
var delegation = keyStatement("Allow", tenant, "kms:*", "")

func policyOf(statements ...string) string { return policyTop + strings.Join(statements, ",") + `]}` }

// tenantKey creates a key with a policy of the statements and the tag team=red, and returns its ARN.
func tenantKey(t testing.TB, s *testkit.Solo, statements ...string) string {
	t.Helper()
	in := obj{"Tags": []obj{{"TagKey": "team", "TagValue": "red"}}, "Policy": policyOf(statements...)}
	return s.MustAs(t, testkit.Other, "CreateKey", in)["KeyMetadata"].(obj)["Arn"].(string)
}

// callAccess calls an operation a second after the last one, so that no rate limit applies.
func callAccess(t testing.TB, s *testkit.Solo, who testkit.Caller, op string, in obj) testkit.Answer {
	t.Helper()
	s.Advance(time.Second)
	return s.Admin(t, who, op, jsonText(in))
}

// mustAccess is like callAccess for a call that must succeed.
func mustAccess[Out any](t testing.TB, s *testkit.Solo, who testkit.Caller, op string, in obj) (out Out) {
	t.Helper()
	a := callAccess(t, s, who, op, in)
	if a.Refusal != nil || a.Err != nil {
		t.Fatalf("%s: %v, %v", op, a.Refusal, a.Err)
	}
	if err := json.Unmarshal(a.Raw, &out); err != nil {
		t.Fatal(err)
	}
	return out
}

func wantErrorCode(t *testing.T, a testkit.Answer, code string) {
	t.Helper()
	if a.Refusal == nil || a.Refusal.Code != code {
		t.Errorf("got %v, %v, %s; want %s", a.Refusal, a.Err, a.Raw, code)
	}
}

func encryptWith(key string, context obj) obj {
	return obj{"KeyId": key, "Plaintext": "AA==", "EncryptionContext": context}
}
