package service

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// Nodes of all releases must compute the same request key, or a retry through another node during
// an upgrade would be applied twice. The digest is from sha256sum over the parts, each preceded
// by its length in eight bytes.
func TestRequestKeysOfAllReleases(t *testing.T) {
	t.Parallel()
	c := &Call{
		Service: "kms", Operation: "CreateKey", Body: []byte(`{"Description":"x"}`), Region: "us-east-1", InvocationID: "0f4c", RequestID: "any",
		Principal: awstypes.Principal{Account: "111122223333", UniqueID: "AIDAEXAMPLE", AccessKeyID: "AKIAIOSFODNN7EXAMPLE"},
	}
	k := new(Service).requestKey(c, &Operation{Once: true})
	if hex.EncodeToString(k[:]) != "d0506436c6bff09380ccb8040bac8ace" {
		t.Errorf("the key of a call that is done once is %x", k)
	}
}

// A client that could compute the hash of a setter could find a forbidden call that counts as a retry of an allowed one.
func TestClientCannotComputeTheHashOfASetter(t *testing.T) {
	t.Parallel()
	key := func(secret, invocation string, op *Operation) fsm.ReqKey {
		s := &Service{keys: blindingKeys{secret: secret}}
		return s.requestKey(&Call{Operation: "DisableKey", InvocationID: invocation, Principal: awstypes.Principal{AccessKeyID: "AKIA"}}, op)
	}
	sameHash := func(a, b fsm.ReqKey) bool { return [fsm.CallHashSize]byte(a[:]) == [fsm.CallHashSize]byte(b[:]) }
	setter := new(Operation)
	first, second := key("one", "i", setter), key("one", "i", setter)
	if !sameHash(first, second) || first == second {
		t.Errorf("the keys of two attempts are %x and %x", first, second)
	}
	if sameHash(first, key("two", "i", setter)) {
		t.Error("the hash does not depend on the keyring")
	}
	if sameHash(key("one", "", setter), key("one", "", setter)) {
		t.Error("calls without an invocation ID have something in common")
	}
	if sameHash(key("one", "i", unsignedOperation), key("one", "i", unsignedOperation)) {
		t.Error("an unsigned call counts as a retry")
	}
}

var unsignedOperation = &Operation{identify: func(context.Context, *Request, any) (p awstypes.Principal, _ any, _ error) { return }}

type blindingKeys struct {
	Keys
	secret string
}

func (k blindingKeys) Blind(hash []byte) []byte {
	sum := sha256.Sum256(append([]byte(k.secret), hash...))
	return sum[:]
}

// Two calls with one key would let the second get a response without authorization.
func TestClientCannotComputeTheKeyOfAnAttempt(t *testing.T) {
	t.Parallel()
	half := func(secret, operation, accessKey string, op *Operation) [8]byte {
		s := &Service{keys: blindingKeys{secret: secret}}
		k := s.requestKey(&Call{Operation: operation, InvocationID: "i", AttemptID: "a", Principal: awstypes.Principal{AccessKeyID: accessKey}}, op)
		return [8]byte(k[fsm.CallHashSize:])
	}
	op := new(Operation)
	first := half("one", "DisableKey", "AKIA", op)
	if half("one", "DisableKey", "AKIA", op) != first {
		t.Error("a copy has another key")
	}
	if half("one", "EnableKey", "AKIA", op) == first || half("two", "DisableKey", "AKIA", op) == first || half("one", "DisableKey", "ASIA", op) == first {
		t.Error("the second half does not depend on the call, the keyring and the credential")
	}
	if unsigned := half("one", "ConsoleLogin", "", unsignedOperation); half("one", "ConsoleLogin", "", unsignedOperation) == unsigned {
		t.Error("an unsigned call counts as a copy")
	}
}
