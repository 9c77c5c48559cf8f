package adminapi_test

import (
	"encoding/json"
	"maps"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// questionWith is ask with further members.
func questionWith(principal, action, resource string, more obj) string {
	body := maps.Clone(more)
	if body == nil {
		body = obj{}
	}
	body["action"], body["resource"] = action, resource
	if principal != "" {
		body["principal"] = principal
	}
	text, _ := json.Marshal(body)
	return string(text)
}

// A name means the same as the ARN that it is a part of.
func TestExplainNames(t *testing.T) {
	t.Parallel()
	s := start(t)
	id := newKey(t, s)
	s.NewAlias(t, "alias/orders", id)
	s.NewUser(t, testkit.Account, "/eng/ann", allow("*", "*", ""))
	s.NewUser(t, testkit.Account, "both")
	s.NewUser(t, testkit.OtherAccount, "xaver", allow("*", "*", ""))
	s.NewIdentity(t, fsm.KindRole, testkit.Account, "/svc/deploy")
	s.NewIdentity(t, fsm.KindRole, testkit.Account, "both")
	const user, role = "arn:aws:iam::111122223333:user/", "arn:aws:iam::111122223333:role/"
	for _, tt := range []struct {
		principal, action, resource string
		more                        obj
		want, on                    string
	}{
		{"ann", "kms:Decrypt", "alias/orders", nil, user + "eng/ann", testkit.ARN(id)},
		{"user/ann", "kms:decrypt", id, nil, user + "eng/ann", testkit.ARN(id)},
		{"user/eng/ann", "kms:DisableKey", "key/" + id, nil, user + "eng/ann", testkit.ARN(id)},
		{"role/deploy", "kms:Decrypt", testkit.AliasARN("alias/orders"), nil, "arn:aws:sts::111122223333:assumed-role/deploy/*", testkit.ARN(id)},
		{"deploy", "iam:GetUser", "user/ann", nil, "arn:aws:sts::111122223333:assumed-role/deploy/*", user + "eng/ann"},
		{"user/both", "iam:GetRole", "role/deploy", nil, user + "both", role + "svc/deploy"},
		{"ann", "iam:CreateUser", "user/new", nil, user + "eng/ann", user + "new"},
		{"xaver", "kms:ListKeys", "*", obj{"account": testkit.OtherAccount}, "arn:aws:iam::444455556666:user/xaver", "*"},
	} {
		a := s.Admin(t, testkit.Root, "Explain", questionWith(tt.principal, tt.action, tt.resource, tt.more))
		if a.Refusal != nil || a.Body["principal"].(obj)["arn"] != tt.want || a.Body["resource"] != tt.on {
			t.Errorf("%s %s %s: got %v %s", tt.principal, tt.action, tt.resource, a.Refusal, a.Raw)
		}
	}
	for _, tt := range []struct {
		principal, resource string
		more                obj
		want                string
	}{
		{"both", "*", nil, "ValidationException: The account 111122223333 has both a user and a role named both: specify user/both or role/both."},
		{"bob", "*", nil, "NotFoundException: The account 111122223333 has no user or role named bob."},
		{"ann", "*", obj{"account": testkit.OtherAccount}, "NotFoundException: The account 444455556666 has no user or role named ann."},
		{"user/bob", "*", nil, "NotFoundException: The principal " + user + "bob does not exist."},
		{"user/ops/ann", "*", nil, "NotFoundException: The principal " + user + "ops/ann does not exist."},
		{"ann", "alias/order", nil, "NotFoundException: Alias " + testkit.AliasARN("alias/order") + " is not found."},
		{"ann", "alias/orders", obj{"region": "eu-west-1"}, "NotFoundException: Alias arn:aws:kms:eu-west-1:111122223333:alias/orders is not found."},
	} {
		action := "kms:Decrypt"
		if tt.resource == "*" {
			action = "kms:ListKeys"
		}
		if a := s.Admin(t, testkit.Root, "Explain", questionWith(tt.principal, action, tt.resource, tt.more)); a.Refusal == nil || a.Refusal.Error() != tt.want {
			t.Errorf("%s on %s: got %v %s, want %s", tt.principal, tt.resource, a.Refusal, a.Raw, tt.want)
		}
	}
}

// A mistyped action is an error, not a denial. AWS actions that kmsd does not serve are still
// evaluated.
func TestExplainMistypedActions(t *testing.T) {
	t.Parallel()
	s := start(t)
	key := testkit.ARN(newKey(t, s))
	for action, want := range map[string]string{
		"kms:Decrpt":                "Did you mean kms:Decrypt?",
		"KMS:encryptt":              "Did you mean kms:Encrypt?",
		"kms:ReEncrypt":             "Did you mean kms:ReEncryptFrom or kms:ReEncryptTo or kms:Encrypt?",
		"kms:Frobnicate":            "Unknown action kms:Frobnicate.",
		"kmsd:GetStatuses":          "Did you mean kmsd:GetStatus?",
		"iam:GetUsr":                "Did you mean iam:GetUser?",
		"sts:AsumeRole":             "Did you mean sts:AssumeRole?",
		"kmz:Decrypt":               "Unknown action kmz:Decrypt.",
		"kms:CreateKey":             "",
		"kms:ConnectCustomKeyStore": "",
		"iam:PassRole":              "",
		"s3:GetObject":              "",
	} {
		resource := "*"
		if strings.HasPrefix(action, "kmz") {
			resource = key
		}
		a := s.Admin(t, testkit.Root, "Explain", ask(rootLets, action, resource, nil))
		switch {
		case want == "":
			wantOK(t, a)
		case a.Refusal == nil || a.Refusal.Code != "ValidationException" || !strings.HasSuffix(a.Refusal.Message, want):
			t.Errorf("%s: got %v %s, want %s", action, a.Refusal, a.Raw, want)
		}
	}
}
