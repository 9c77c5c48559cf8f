package iam_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
)

func TestLookAlikeClaimDoesNotGainPutKeyPolicy(t *testing.T) {
	t.Parallel()
	s := session(t, conditional("Allow", `{"StringEqualsIgnoreCase":{"idp.example:sub":"sam"}}`))
	s.Principal.Session = new(awstypes.Session)
	s.Principal.Web = &awstypes.WebIdentity{Provider: "arn:aws:iam::" + accountA + ":oidc-provider/idp.example"}
	policy := parse(t, iam.DefaultKeyPolicy(accountA), iam.KeyPolicy)
	for subject, want := range map[string]bool{"SAM": true, "ſam": false} {
		r := fixed{"idp.example:sub": {subject}}.request("kms:PutKeyPolicy")
		if got := iam.AuthorizeKey(s, r, policy, false); got.Allowed != want {
			t.Errorf("%s: got %+v", subject, got)
		}
	}
}

// storable reports whether a new policy may have a condition on kms:PutKeyPolicy. Every such condition
// must satisfy both sets of rules.
func storable(version string, effect any, operator, key string, values any) bool {
	type object = map[string]any
	policy := object{"Statement": object{"Effect": effect, "Action": "*", "Resource": "*", "Condition": object{operator: object{key: values}}}}
	if version != "" {
		policy["Version"] = version
	}
	text, _ := json.Marshal(policy)
	_, err := iam.ParseNew(string(text), iam.IdentityPolicy)
	return err == nil
}

func TestNewPoliciesHaveNoLenientConditions(t *testing.T) {
	t.Parallel()
	for _, condition := range []string{
		`{"ArnLike":{"aws:PrincipalArn":"*"}}`, `{"ArnNotEquals":{"aws:PrincipalArn":"${aws:PrincipalTag/a}"}}`,
		`{"StringEquals":{"aws:username":"${aws:TagKeys}"}}`, `{"IpAddress":{"aws:SourceIp":"2001:db8::5/64"}}`,
		`{"StringLike":{"kms:ResourceAliases":"alias/a*"}}`,
	} {
		for action, covers := range map[string]bool{
			`"Action":"*"`: true, `"Action":"KMS:put*"`: true, `"NotAction":"kms:Decrypt"`: true,
			`"Action":"kms:Decrypt"`: false, `"NotAction":"kms:PutKeyPolicy"`: false,
		} {
			for _, kind := range []iam.Kind{iam.KeyPolicy, iam.IdentityPolicy, iam.SessionPolicy} {
				for _, effect := range []string{"Allow", "Deny"} {
					text := strings.Replace(ofKind(conditional(effect, condition), kind), `"Action":"*"`, action, 1)
					harmless := kind == iam.SessionPolicy || strings.Contains(condition, "Aliases") && (kind == iam.KeyPolicy || effect == "Deny")
					_, err := iam.ParseNew(text, kind)
					found := iam.ConditionFindings(text, kind)
					listed := len(found) == 1 && strings.Contains(found[0].Detail, "is refused")
					if want := covers && !harmless; want != (err != nil) || want != listed {
						t.Errorf("kind %d: got %v and %v: %s", kind, err, found, text)
					}
				}
			}
		}
	}
}

func TestRootUserKeepsPutKeyPolicy(t *testing.T) {
	t.Parallel()
	s := &iam.Subject{Principal: &awstypes.Principal{Type: awstypes.PrincipalRoot, Account: accountA}}
	policy := parse(t, ofKind(conditional("Allow", `{"NumericNotEquals":{"aws:UserAgent":1}}`), iam.KeyPolicy), iam.KeyPolicy)
	if got := iam.AuthorizeKey(s, fixed{"aws:useragent": {"cli"}}.request("kms:PutKeyPolicy"), policy, false); !got.Allowed {
		t.Errorf("got %+v", got)
	}
}
