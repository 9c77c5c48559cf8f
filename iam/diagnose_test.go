package iam_test

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/iam"
)

// In each text, a ^ marks the fault. A text without one is a valid policy.
func TestDiagnose(t *testing.T) {
	t.Parallel()
	const top, key, own = `{"Version":"2012-10-17","Statement":`, `"Effect":"Allow","Principal":"*","Action":"kms:*","Resource":"*"`, `"Effect":"Allow","Action":"kms:*","Resource":"*"`
	for _, tt := range []struct {
		kind                  iam.Kind
		text, element, reason string
	}{
		{iam.KeyPolicy, top + `{` + key + `}}`, "", ""},
		{iam.IdentityPolicy, top + `[{` + own + `}]}`, "", ""},
		{iam.KeyPolicy, `{"Version":^` + "\u00a0" + `"2012-10-17"}`, "", ""},
		{iam.KeyPolicy, top + `{` + key + `}^`, "", ""},
		{iam.KeyPolicy, `^[]`, "", "a policy must be a JSON object, which begins with {"},
		{iam.KeyPolicy, `{^"Version":"2012-10-18","Statement":{` + key + `}}`, "Version", `it must be "2012-10-17" or "2008-10-17"`},
		{iam.KeyPolicy, `{"Statement":{` + key + `},^"version":"2012-10-17"}`, "version", "there is no such element: the correct name is Version"},
		{iam.KeyPolicy, `^{"Version":"2012-10-17"}`, "", "the element Statement is missing"},
		{iam.KeyPolicy, top + `[{` + key + `}, {` + key + `,^"Actions":"kms:*"}]}`, "Statement[1].Actions", "there is no such element: the correct name is Action"},
		{iam.KeyPolicy, top + `[{` + key + `},^{"Principal":"*","Action":"kms:*","Resource":"*"}]}`, "Statement[1]", "the element Effect is missing"},
		{iam.KeyPolicy, top + `{` + key + `,^"Effect":"Deny"}}`, "Statement[0].Effect", "it appears twice"},
		{iam.KeyPolicy, top + `{` + key + `,^"NotAction":"kms:*"}}`, "Statement[0].NotAction", "a statement can have Action or NotAction, not both"},
		{iam.KeyPolicy, top + `{"Effect":"Allow","Principal":{"AWS":["111122223333",^"ann"]},"Action":"kms:*","Resource":"*"}}`, "Statement[0].Principal.AWS[1]", `it must be "*", or an object such as {"AWS": "123456789012"}`},
		{iam.KeyPolicy, top + `{` + key + `,"Condition":{"StringEquals":{"aws:username":"a"},^"StringEqual":{"aws:username":"a"}}}}`, "Statement[0].Condition.StringEqual", "no such operator"},
		{iam.IdentityPolicy, top + `{` + own + `,^"Principal":"*"}}`, "Statement[0].Principal", ""},
		{iam.IdentityPolicy, top + `{"Effect":"Allow","Action":["kms:Decrypt",^"Decrypt"],"Resource":"*"}}`, "Statement[0].Action[1]", ""},
		{iam.TrustPolicy, top + `{"Effect":"Allow","Principal":"*","Action":"sts:AssumeRole",^"Resource":"*"}}`, "Statement[0].Resource", ""},
	} {
		at := strings.IndexByte(tt.text, '^')
		text := strings.Replace(tt.text, "^", "", 1)
		f := iam.Diagnose(text, tt.kind)
		if f == nil || at < 0 {
			if f != nil || at >= 0 {
				t.Errorf("%s: got %+v", tt.text, f)
			}
			continue
		}
		inCondition := strings.Contains(tt.element, "Condition")
		if f.Element != tt.element || !strings.Contains(f.Reason, tt.reason) || f.Offset != at && !inCondition || f.Refusal.Message == "" {
			t.Errorf("%s: got %+v at %d, want %d", tt.text, f, f.Offset, at)
		}
	}
}

func FuzzDiagnose(f *testing.F) {
	f.Add(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":[1],"Condition":{"Bool":[]}}]}`, uint8(0))
	f.Add(`{"Statement":[[]]}`, uint8(1))
	f.Add(`null`, uint8(2))
	f.Fuzz(func(t *testing.T, text string, kind uint8) {
		_, err := iam.Parse(text, iam.Kind(kind%3))
		if fault := iam.Diagnose(text, iam.Kind(kind%3)); err != nil && fault == nil || fault != nil && (fault.Offset < 0 || fault.Offset > len(text)) {
			t.Errorf("Parse says %v, Diagnose %+v", err, fault)
		}
	})
}
