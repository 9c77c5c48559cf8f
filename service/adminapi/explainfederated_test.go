package adminapi_test

import (
	"encoding/xml"
	"testing"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

const bobARN = "arn:aws:sts::111122223333:federated-user/bob"

// Explain reports a federated user's access to keys as a call without session policies would find
// it, and the list of allowed principals includes federated users that are named.
func TestExplainFederatedUsers(t *testing.T) {
	t.Parallel()
	s := start(t)
	made := s.Raw(t, testkit.Root, "sts", "GetFederationToken", form("Name", "bob"))
	var out struct {
		ID    string `xml:"Credentials>AccessKeyId"`
		Token string `xml:"Credentials>SessionToken"`
	}
	if made.Refusal != nil || xml.Unmarshal(made.Raw, &out) != nil {
		t.Fatalf("GetFederationToken: %v %v", made.Refusal, made.Err)
	}
	bob := testkit.Caller{AccessKey: out.ID, Region: testkit.Region, Token: awstypes.SessionToken(out.Token)}
	granted := newKey(t, s)
	s.Must(t, "CreateGrant", obj{"KeyId": granted, "GranteePrincipal": bobARN, "Operations": []string{"DescribeKey"}})
	for name, tt := range map[string]struct {
		key string
		may bool
	}{
		"his account's":                 {newKey(t, s), false},
		"that names him":                {newKey(t, s, keyStatement("Allow", rootLets, "kms:*", ""), keyStatement("Allow", bobARN, "kms:*", "")), true},
		"that everybody may use but he": {newKey(t, s, keyStatement("Allow", "*", "kms:*", ""), keyStatement("Deny", bobARN, "kms:*", "")), false},
		"with a grant to him":           {granted, true},
	} {
		call := s.Call(t, bob, "DescribeKey", obj{"KeyId": testkit.ARN(tt.key)})
		a := s.Admin(t, testkit.Root, "Explain", ask(bobARN, "kms:DescribeKey", testkit.ARN(tt.key), nil))
		if a.Refusal != nil || a.Err != nil {
			t.Fatalf("%s: %v %v", name, a.Refusal, a.Err)
		}
		if allowed := a.Body["allowed"] == true; allowed != tt.may || (call.Refusal == nil) != tt.may {
			t.Errorf("a key %s: the call got %v, the explanation is %v", name, call.Refusal, a.Body)
		}
		want := []string{rootARN}
		if tt.may {
			want = append(want, bobARN)
		}
		if name != "that everybody may use but he" {
			wantSame(t, allowed(t, s, "kms:DescribeKey", testkit.ARN(tt.key), nil), want)
		}
	}
	for action, want := range map[string]bool{"sts:GetFederationToken": true, "sts:TagSession": true} {
		a := s.Admin(t, testkit.Root, "Explain", ask(rootLets, action, bobARN, nil))
		if a.Refusal != nil || a.Body["allowed"] != want {
			t.Errorf("%s on a federated user: %v %v", action, a.Refusal, a.Body)
		}
	}
	a := s.Admin(t, testkit.Root, "Explain", ask("arn:aws:sts::999999999999:federated-user/bob", "kms:ListKeys", "*", nil))
	wantRefusal(t, a, "NotFoundException", "The principal arn:aws:sts::999999999999:federated-user/bob does not exist.")
}

const rootARN = "arn:aws:iam::111122223333:root"

// No session policy opens IAM or GetWebIdentityToken to a federated user.
func TestExplainCallsClosedToFederatedUsers(t *testing.T) {
	t.Parallel()
	s := start(t)
	bob := newGrantHolder(t, s, "federated", rootLets, "bob", holderPolicies{session: allow("*", "*", "")})
	for _, tt := range []struct{ service, op, resource, body string }{
		{"sts", "GetWebIdentityToken", "arn:aws:sts::111122223333:self", form("Audience.member.1", "app", "SigningAlgorithm", "RS256")},
		{"iam", "ListUsers", "*", ""},
	} {
		call := s.Raw(t, bob.who, tt.service, tt.op, tt.body)
		a := s.Admin(t, testkit.Root, "Explain", questionWith(bob.arn, tt.service+":"+tt.op, tt.resource, obj{"sessionPolicy": bob.sessionPolicy}))
		if call.Refusal == nil || a.Body["allowed"] != false || a.Body["message"] != call.Refusal.Message {
			t.Errorf("%s: the call got %v, the explanation is %v %v", tt.op, call.Refusal, a.Body, a.Refusal)
		}
	}
}
