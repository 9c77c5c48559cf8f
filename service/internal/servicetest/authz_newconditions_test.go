package servicetest_test

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

func TestEveryWritePathChecksConditions(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	for _, kind := range []fsm.IdentityKind{fsm.KindUser, fsm.KindGroup, fsm.KindRole} {
		s.NewIdentity(t, kind, testkit.Account, "bob")
	}
	managed := s.NewManagedPolicy(t, testkit.Account, "own", allowAny)
	multi := keyID(s.Call(t, testkit.Root, "CreateKey", obj{"MultiRegion": true}))
	for _, condition := range []string{likeNoARN, `{"Null":{"aws:` + strings.Repeat("k", 253) + `":true}}`} {
		policy, key := allowIf(condition), rootAndAnybody("Allow", condition)
		trust := `{"Statement":{"Effect":"Allow","Principal":{"AWS":"` + testkit.Account + `"},"Action":"sts:AssumeRole","Condition":` + condition + `}}`
		for op, params := range map[string][]string{
			"PutUserPolicy":          {"UserName", "bob", "PolicyName", "p", "PolicyDocument", policy},
			"PutGroupPolicy":         {"GroupName", "bob", "PolicyName", "p", "PolicyDocument", policy},
			"PutRolePolicy":          {"RoleName", "bob", "PolicyName", "p", "PolicyDocument", policy},
			"CreatePolicy":           {"PolicyName", "p", "PolicyDocument", policy},
			"CreatePolicyVersion":    {"PolicyArn", managed, "PolicyDocument", policy},
			"CreateRole":             {"RoleName", "new", "AssumeRolePolicyDocument", trust},
			"UpdateAssumeRolePolicy": {"RoleName", "bob", "PolicyDocument", trust},
		} {
			if a := s.Raw(t, testkit.Root, "iam", op, form(params...)); a.Refusal == nil || !strings.HasPrefix(a.Refusal.Code, "MalformedPolicyDocument") {
				t.Errorf("%s with %.30s: got %v", op, condition, a.Refusal)
			}
		}
		wantCode(t, s.Call(t, testkit.Root, "CreateKey", obj{"Policy": key}), awstypes.CodeMalformedPolicy)
		wantCode(t, s.Call(t, testkit.Root, "ReplicateKey", obj{"KeyId": multi, "ReplicaRegion": "eu-west-1", "Policy": key}), awstypes.CodeMalformedPolicy)
		a := s.Raw(t, testkit.Root, "sts", "GetFederationToken", form("Name", "guest", "Policy", policy))
		if accepted := a.Refusal == nil && a.Err == nil; accepted != (condition == likeNoARN) {
			t.Errorf("a session policy with %.30s: got %v, %v", condition, a.Refusal, a.Err)
		}
	}
}

// Session policies can have a malformed ARN even today, so kms:PutKeyPolicy is no exception for them.
func TestMalformedSessionPolicyStopsPutKeyPolicy(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	role, key := s.NewIdentity(t, fsm.KindRole, testkit.Account, "app", allowAny), s.NewKey(t)
	for policy, want := range map[string]string{allowAny: "", allowUnless(likeNoARN): accessDenied, allowIf(notLikeNoARN): accessDenied} {
		for _, token := range []service.Token{{Policies: []string{policy}}, {Scopes: []string{policy}}} {
			token.Type, token.Account, token.Subject, token.Name = awstypes.PrincipalAssumedRole, role.Account, role.ID, "ci"
			token.Issued, token.Expires = s.Now().UnixMilli(), s.Now().UnixMilli()+3_600_000
			token.AccessKeyID, token.Secret = service.NewAccessKey("ASIA")
			sealed, err := token.Seal(s.Keyring)
			if err != nil {
				t.Fatal(err)
			}
			who := testkit.Caller{AccessKey: token.AccessKeyID, Region: testkit.Region, Token: sealed}
			wantCode(t, s.Call(t, who, "PutKeyPolicy", obj{"KeyId": key, "Policy": rootOnly}), want)
		}
	}
}
