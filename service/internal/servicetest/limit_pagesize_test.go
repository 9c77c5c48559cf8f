package servicetest_test

import (
	"encoding/json"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
	iamwire "github.com/kmsd/kmsd/wire/iam"
	kmswire "github.com/kmsd/kmsd/wire/kms"
)

// fitting returns as many copies of an item as fit on a page.
func fitting[T any](item T) (page []T) {
	for budget := new(service.PageLimit); budget.Take(item); {
		page = append(page, item)
	}
	return page
}

// The items that a PageLimit accepts fit on a page in every encoding, whichever characters need
// escapes.
func TestBudgetCountsEscapes(t *testing.T) {
	t.Parallel()
	for _, c := range []string{"a", "&", "<", ">", `"`, "'", `\`, "\r", "\x01", "\x7f", "\xff", "é", "\u2028", "\uffff", "𐐀"} {
		text := strings.Repeat(c, 1000)
		tags := iamwire.ListUserTagsResponse{Tags: fitting(iamwire.Tag{Key: text})}
		grants := kmswire.ListGrantsResponse{Grants: fitting(kmswire.GrantListEntry{
			Constraints: &kmswire.GrantConstraints{EncryptionContextEquals: map[string]string{text: text}},
		})}
		stores := admin.ListKeyStoresResponse{KeyStores: fitting(admin.KeyStore{Principals: []string{text}})}
		sizes := []int{len(tags.AppendXML(nil)), len(grants.AppendJSON(nil)), len(stores.AppendJSON(nil))}
		if largest := max(sizes[0], sizes[1], sizes[2]); largest > pageLimit || largest < pageLimit/4 {
			t.Errorf("%q: full pages of %d bytes", c, sizes)
		}
	}
}

func TestBudgetSkipsNothing(t *testing.T) {
	t.Parallel()
	huge := strings.Repeat("a", 2*service.PageBytes)
	var first, second service.PageLimit
	if !first.Take(huge) || first.Take("a") {
		t.Error("an item that is larger than a page must have one of its own")
	}
	if !second.Take("a") || second.Take(huge) || second.Take("a") {
		t.Error("a page must end at the first item that does not fit")
	}
}

func TestShortKeyName(t *testing.T) {
	t.Parallel()
	for _, c := range []string{"a", "界"} {
		wantSame(t, service.ShortKeyName(strings.Repeat(c, 256)), strings.Repeat(c, 256))
		wantSame(t, service.ShortKeyName(strings.Repeat(c, 257)), strings.Repeat(c, 253)+"...")
	}
}

// A refusal that repeats its input is short, and still says what is wrong.
func TestErrorMessagesEndBySize(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	long := strings.Repeat("界", 50_000)
	shortened := 0
	for _, c := range []struct{ service, op, body string }{
		{"iam", "GetUser", form("UserName", long)},
		{"iam", "CreateUser", form("UserName", long)},
		{"sts", "AssumeRole", form("RoleArn", long, "RoleSessionName", long)},
		{"kms", "CreateAlias", `{"AliasName":"` + long + `","TargetKeyId":"` + long + `"}`},
		{"kmsd", "DeleteKeyStore", `{"name":"` + long + `"}`},
	} {
		a := s.Raw(t, testkit.Root, c.service, c.op, c.body)
		e := a.Refusal
		if e == nil || e.Code != "ValidationException" {
			t.Fatalf("%s: got %.200v", c.op, e)
		}
		m := e.Message
		if len(m) > 257<<10 || !utf8.ValidString(m) || !strings.Contains(m, "failed to satisfy constraint") {
			t.Errorf("%s: a message of %d bytes: %.100s", c.op, len(m), m)
		}
		shortened += strings.Count(m, "[...]")
		if record, _ := json.Marshal(s.Record(t, a)); len(record) > 8<<10 {
			t.Errorf("%s: an audit record of %d bytes", c.op, len(record))
		}
	}
	if shortened == 0 {
		t.Error("no message reached the limit")
	}
	statement := `{"Effect":"Allow","Action":"*","Resource":"*","Condition":{"` + strings.Repeat("ÿ", 130_900) + `":{"a:b":"c"}}}`
	policy := `{"Version":"2012-10-17","Statement":` + statement + `}`
	e := s.Raw(t, testkit.Root, "iam", "CreatePolicy", form("PolicyName", "p", "PolicyDocument", policy)).Refusal
	if e == nil || len(e.Message) > 257<<10 {
		t.Errorf("the leader's refusal: %.200v", e)
	}
}

// Stored policies can have condition keys of any length and number.
func TestExplainShortensConditionKeys(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	key := testkit.ARN(s.NewKey(t))
	keys := map[string]string{"aws:RequestTag/" + strings.Repeat(" ", 125_000): "true"}
	condition, _ := json.Marshal(obj{"Null": keys})
	s.NewIdentity(t, fsm.KindUser, testkit.Account, "ann", `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"*","Resource":"*","Condition":`+string(condition)+`}}`)
	want := `["aws:requesttag/` + strings.Repeat(" ", 238) + `..."]`
	for op, who := range map[string]string{"Explain": `"principal":"user/ann",`, "ExplainAllowed": ""} {
		// Only kms:PutKeyPolicy looks up a key of this length. The deciding statement is shown whole, once.
		for action, resource := range map[string]string{"kms:CreateKey": "*", "kms:PutKeyPolicy": key} {
			body := `{` + who + `"action":"` + action + `","resource":"` + resource + `"}`
			got := strings.Join(pagedList{service: "kmsd", op: op, body: body}.pages(t, s), "")
			if len(got) > len(condition)+8<<10 || strings.Contains(got, want) != (action == "kms:PutKeyPolicy") {
				t.Errorf("%s of %s: %d bytes: %.1000s", op, action, len(got), got)
			}
		}
	}
}
