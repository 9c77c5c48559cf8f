package servicetest_test

import (
	"fmt"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// A name in the encryption context that only resembles the policy's satisfies no Allow and escapes no Deny.
func TestLookAlikeNamesInTheEncryptionContext(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	const condition = `{"StringEquals":{"kms:EncryptionContext:Skiëur":"1"}}`
	allowed, _ := s.NewUser(t, testkit.Account, "allowed", allowIf(condition))
	denied, _ := s.NewUser(t, testkit.Account, "denied", allowUnless(condition))
	key := s.NewKey(t)
	for name, want := range map[string][2]string{
		"sKIËUR": {"", accessDenied}, "skieur": {accessDenied, ""}, "ſkiëur": {accessDenied, accessDenied},
		"s\u212aiëur": {accessDenied, accessDenied}, "skİëur": {accessDenied, accessDenied},
	} {
		for _, others := range []int{0, 20} { // a large context is searched through a map
			pairs := obj{name: "1"}
			for i := range others {
				pairs[fmt.Sprint("other", i)] = "1"
			}
			call := obj{"KeyId": key, "Plaintext": "YQ==", "EncryptionContext": pairs}
			wantCode(t, s.Call(t, allowed, "Encrypt", call), want[0])
			wantCode(t, s.Call(t, denied, "Encrypt", call), want[1])
		}
	}
}

// A look-alike tag satisfies no Allow.
func TestLookAlikeNamesOfTags(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	user, id := s.NewUser(t, testkit.Account, "alice")
	s.Change(t, id, func(i *fsm.Identity) { i.Tags = []fsm.Tag{{Key: "ſales", Value: "yes"}} })
	session := s.Session(t, s.NewIdentity(t, fsm.KindRole, testkit.Account, "app"), "ſales=yes")
	policy := rootAndAnybody("Allow", `{"StringEquals":{"aws:PrincipalTag/sales":"yes"}}`)
	key := keyWithStoredPolicy(t, s, policy)
	for _, who := range []testkit.Caller{user, session} {
		wantCode(t, s.Call(t, who, "DescribeKey", obj{"KeyId": key}), accessDenied)
		wantCode(t, s.Call(t, who, "PutKeyPolicy", obj{"KeyId": key, "Policy": policy}), accessDenied)
	}
}
