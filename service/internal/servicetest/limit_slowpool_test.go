package servicetest_test

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/service/internal/testhook"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// A call moves to the pool for slow work only if its key's policy is expensive to evaluate.
func TestLongDecisionsAreQueued(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	policy := `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":"arn:aws:iam::111122223333:root"},"Action":"kms:*","Resource":"*"},` +
		`{"Effect":"Deny","Principal":"*","Action":"kms:*","Resource":"*","Condition":{"StringLike":{"kms:EncryptionContext:app":["*a?b*"` +
		strings.Repeat(`,"*a?b*"`, 3000) + `]}}}]}`
	key := keyID(s.Call(t, testkit.Root, "CreateKey", obj{"Policy": policy}))
	call := func(value string) testkit.Answer {
		return s.Call(t, testkit.Root, "Encrypt", obj{"KeyId": key, "Plaintext": "AA==", "EncryptionContext": obj{"app": value}})
	}
	long, short := strings.Repeat("a", 4096), "a"
	wantCode(t, call(long), "")
	empty := testhook.Of(s.Service).FillPool("rsa")
	wantCode(t, call(short), "")
	wantCode(t, call(long), "ThrottlingException")
	empty()
	wantCode(t, call(long), "")
}
