package service

import (
	"crypto/sha256"
	"encoding/hex"
	"testing"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// Nodes of all releases must compute the same request key, or a retry through another node during
// an upgrade would be applied twice. The digests are from sha256sum over the parts, each preceded
// by its length in eight bytes.
func TestRequestKeysOfAllReleases(t *testing.T) {
	t.Parallel()
	c := &Call{
		Service: "kms", Operation: "CreateKey", Body: []byte(`{"Description":"x"}`), Region: "us-east-1", InvocationID: "0f4c", RequestID: "any",
		Principal: awstypes.Principal{Account: "111122223333", UniqueID: "AIDAEXAMPLE", AccessKeyID: "AKIAIOSFODNN7EXAMPLE"},
	}
	if k := requestKey(c, true); hex.EncodeToString(k[:]) != "d0506436c6bff09380ccb8040bac8ace" {
		t.Errorf("the key of a call that is done once is %x", k)
	}
	c.Operation = "DisableKey"
	first, second := requestKey(c, false), requestKey(c, false)
	if hex.EncodeToString(first[:8]) != "cb6bf785c450d17c" || hex.EncodeToString(second[:8]) != "cb6bf785c450d17c" || first == second {
		t.Errorf("the keys of a setter are %x and %x", first, second)
	}
	c.InvocationID = ""
	if first, second = requestKey(c, false), requestKey(c, false); [8]byte(first[:]) == [8]byte(second[:]) {
		t.Error("calls without a name have something in common")
	}
}

type blindingKeys struct {
	Keys
	secret string
}

func (k blindingKeys) Blind(hash []byte) []byte {
	sum := sha256.Sum256(append([]byte(k.secret), hash...))
	return sum[:]
}

// Two calls with one key would let the second get a response without authorization. A client can search for
// two whose first halves are equal, so the second half must depend on the call and on the keyring.
func TestClientCannotComputeTheKeyOfAnAttempt(t *testing.T) {
	t.Parallel()
	for _, op := range []*Operation{{}, {Traits: Traits{Confidential: true}}} {
		half := func(secret, operation, accessKey string) [8]byte {
			s := &Service{keys: blindingKeys{secret: secret}}
			k := s.requestKey(&Call{Operation: operation, InvocationID: "i", AttemptID: "a", Principal: awstypes.Principal{AccessKeyID: accessKey}}, op)
			return [8]byte(k[setterHashSize:])
		}
		first := half("one", "DisableKey", "AKIA")
		if half("one", "DisableKey", "AKIA") != first {
			t.Error("a copy has another key")
		}
		if half("one", "EnableKey", "AKIA") == first || half("two", "DisableKey", "AKIA") == first || half("one", "DisableKey", "ASIA") == first {
			t.Error("the second half does not depend on the call, the keyring and the credential")
		}
		if unsigned := half("one", "ConsoleLogin", ""); half("one", "ConsoleLogin", "") == unsigned {
			t.Error("an unsigned call counts as a copy")
		}
	}
}
