package adminapi_test

import (
	"slices"
	"testing"

	"github.com/kmsd/kmsd/test/kit/testkit"
)

// Explain decides a call without the parameter by its default, like the real call. The list of who is
// allowed covers all calls, so it still names a principal who needs another value.
func TestExplainDefaultOfParameter(t *testing.T) {
	t.Parallel()
	s := start(t)
	const action, ann = "kms:EnableKeyRotation", "arn:aws:iam::111122223333:user/ann"
	key := testkit.ARN(s.NewKey(t))
	who, _ := s.NewUser(t, testkit.Account, "ann",
		allow(action, "*", ""), deny(allow(action, "*", `{"NumericGreaterThan":{"kms:RotationPeriodInDays":"100"}}`)))
	call := s.Call(t, who, "EnableKeyRotation", obj{"KeyId": key})
	explained := s.Admin(t, testkit.Root, "Explain", ask(ann, action, key, nil))
	if call.Refusal == nil || explained.Body["message"] != call.Refusal.Message {
		t.Errorf("the call got %v, the explanation says %s", call.Refusal, explained.Raw)
	}
	if got := allowed(t, s, action, key, nil); !slices.Contains(got, ann+" if kms:rotationperiodindays") {
		t.Errorf("allowed are %q", got)
	}
}
