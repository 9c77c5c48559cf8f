package servicetest_test

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

const (
	likeNoARN    = `{"ArnLike":{"aws:PrincipalArn":"mallory"}}`
	notLikeNoARN = `{"ArnNotLike":{"aws:PrincipalArn":"mallory"}}`
	accessDenied = "AccessDeniedException"
)

// rootAndAnybody is a key policy for the root user, with a conditional statement about everybody.
func rootAndAnybody(effect, condition string) string {
	return strings.Replace(rootOnly, `[`, `[{"Effect":"`+effect+`","Principal":"*","Action":"kms:*","Resource":"*","Condition":`+condition+`},`, 1)
}

// keyWithStoredPolicy creates a key with a policy that only stored data can have.
func keyWithStoredPolicy(t *testing.T, s *testkit.Solo, policy string) string {
	t.Helper()
	key := s.NewKey(t)
	s.Apply(t, fsm.PutKeyPolicy{Account: testkit.Account, Region: testkit.Region, KeyID: key, Policy: policy})
	return key
}

// A stored Deny with a malformed ARN now stops everything but the repair of the policy.
func TestKeyWithMalformedDenyCanBeRepaired(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	broken := rootAndAnybody("Deny", likeNoARN)
	key := keyWithStoredPolicy(t, s, broken)
	admin, _ := s.NewUser(t, testkit.Account, "admin", allowUnless(likeNoARN))
	put := func(who testkit.Caller, policy string) testkit.Answer {
		return s.Call(t, who, "PutKeyPolicy", obj{"KeyId": key, "Policy": policy})
	}
	wantCode(t, s.Call(t, testkit.Root, "DescribeKey", obj{"KeyId": key}), accessDenied)
	wantCode(t, put(testkit.Root, broken), awstypes.CodeMalformedPolicy)
	wantAnswer(t, put(testkit.Root, rootAndAnybody("Deny", `{"ArnLike":{"aws:PrincipalArn":"arn:aws:iam::*:root"}}`)),
		awstypes.CodeMalformedPolicy, "The new key policy will not allow you to update the key policy in the future.")
	wantCode(t, put(admin, rootOnly), "") // its own stored Deny does not fail the lockout check
	wantCode(t, s.Call(t, testkit.Root, "DescribeKey", obj{"KeyId": key}), "")
	wantCode(t, s.Call(t, admin, "DescribeKey", obj{"KeyId": key}), accessDenied)
}

func TestUpgradeNeitherGivesNorTakesPutKeyPolicy(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	user, _ := s.NewUser(t, testkit.Account, "alice")
	for condition, want := range map[string]struct{ describe, put string }{
		notLikeNoARN:                           {accessDenied, ""},
		likeNoARN:                              {accessDenied, accessDenied},
		`{"ArnLike":{"aws:PrincipalArn":"*"}}`: {"", accessDenied},
	} {
		key := keyWithStoredPolicy(t, s, rootAndAnybody("Allow", condition))
		wantCode(t, s.Call(t, user, "DescribeKey", obj{"KeyId": key}), want.describe)
		wantCode(t, s.Call(t, user, "PutKeyPolicy", obj{"KeyId": key, "Policy": rootOnly, "BypassPolicyLockoutSafetyCheck": true}), want.put)
	}
}

// A session or user cannot get kms:PutKeyPolicy from a valid condition by the choice of a tag's value.
func TestTagsDoNotGainPutKeyPolicy(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	role := s.NewIdentity(t, fsm.KindRole, testkit.Account, "app", allowIf("{}"))
	user, id := s.NewUser(t, testkit.Account, "carol", allowIf("{}"))
	tagged := func(value string) testkit.Caller {
		s.Change(t, id, func(i *fsm.Identity) { i.Tags = []fsm.Tag{{Key: "x", Value: value}} })
		return user
	}
	const alice, bob = ofAccount + "user/alice", ofAccount + "user/bob"
	for _, tt := range []struct{ effect, operator, value, accepted, refused string }{
		{"Allow", "StringEqualsIgnoreCase", "sales", "SALES", "ſales"},
		{"Allow", "StringLike", "a?", "ab", "a\U00010400"},
		{"Allow", "NotIpAddress", "192.0.2.0/24", "198.51.100.1", "192.000.2.1"},
		{"Allow", "ArnNotLike", alice, bob, "junk"},
		{"Allow", "NumericEquals", "9007199254740993", "9007199254740993", "9007199254740992"},
		{"Deny", "Bool", "false", "true", "yes"},
		// The new rules changed the result of these for every value, so they keep their old result.
		{"Deny", "ArnLike", "junk", bob, ""},
		{"Deny", "ArnLike", "*", bob, ""},
		{"Allow", "ArnNotLike", "junk", bob, ""},
	} {
		t.Run(tt.effect+" "+tt.operator+" "+tt.value, func(t *testing.T) {
			policy := rootAndAnybody(tt.effect, `{"`+tt.operator+`":{"aws:PrincipalTag/x":"`+tt.value+`"}}`)
			if tt.effect == "Allow" {
				policy = strings.Replace(policy, ofAccount+"root", testkit.OtherAccount, 1)
			}
			wantPutKeyPolicy(t, s, policy, s.Session(t, role, "x="+tt.accepted), "")
			wantPutKeyPolicy(t, s, policy, tagged(tt.accepted), "")
			if tt.refused != "" {
				wantPutKeyPolicy(t, s, policy, s.Session(t, role, "x="+tt.refused), accessDenied)
				wantPutKeyPolicy(t, s, policy, tagged(tt.refused), accessDenied)
			}
		})
	}
	policy := strings.Replace(rootAndAnybody("Allow", `{"StringEqualsIgnoreCase":{"aws:PrincipalType":"${aws:PrincipalTag/x}"}}`),
		ofAccount+"root", testkit.OtherAccount, 1)
	wantPutKeyPolicy(t, s, policy, s.Session(t, role, "x=assumedrole"), "")
	wantPutKeyPolicy(t, s, policy, s.Session(t, role, "x=aſſumedrole"), accessDenied)
}

func wantPutKeyPolicy(t *testing.T, s *testkit.Solo, stored string, who testkit.Caller, code string) {
	t.Helper()
	key := keyWithStoredPolicy(t, s, stored)
	wantCode(t, s.Call(t, who, "PutKeyPolicy", obj{"KeyId": key, "Policy": rootOnly, "BypassPolicyLockoutSafetyCheck": true}), code)
}

// A caller who may repair a policy that is now invalid can read it first, if they could before. No
// one else can.
func TestMalformedPolicyStaysReadableForRepair(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	only := func(name, action string) testkit.Caller {
		who, _ := s.NewUser(t, testkit.Account, name, strings.Replace(allowIf("{}"), `"Action":"*"`, `"Action":"`+action+`"`, 1))
		return who
	}
	admin, reader, writer := only("admin", "kms:*"), only("reader", "kms:Get*"), only("writer", "kms:Put*")
	for _, condition := range []string{likeNoARN, `{"StringEquals":{"aws:PrincipalTag/` + strings.Repeat("x", 300) + `":"1"}}`} {
		key := keyWithStoredPolicy(t, s, rootAndAnybody("Deny", condition))
		for who, code := range map[testkit.Caller]string{testkit.Root: "", admin: "", reader: accessDenied, writer: accessDenied} {
			wantCode(t, s.Call(t, who, "GetKeyPolicy", obj{"KeyId": key}), code)
		}
	}
}
