package kmsapi_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// denying is a policy that allows everything but what a condition holds for.
func denying(action, condition string) []string {
	return []string{allowing("kms:*", "*", ""), strings.Replace(allowing(action, "*", condition), "Allow", "Deny", 1)}
}

// Tag keys and encryption context keys that differ only in case can coexist, and conditions treat
// them as one key (AWS KMS: TagResource; "kms:EncryptionContext:context-key"). An Allow requires
// all their values to match, and a Deny only one.
func TestConditionsSeeAllSpellings(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	key := s.NewKey(t)
	both := s.Must(t, "CreateKey", obj{"Tags": []obj{{"TagKey": "Team", "TagValue": "blue"}, {"TagKey": "team", "TagValue": "red"}}})["KeyMetadata"].(obj)["KeyId"].(string)
	filler := obj{}
	for i := range 30 {
		filler[fmt.Sprint("pair", i)] = "x"
	}
	pairs := func(more bool, list ...string) obj {
		context := obj{}
		for i := 0; i < len(list); i += 2 {
			context[list[i]] = list[i+1]
		}
		if more {
			maps.Copy(context, filler)
		}
		return obj{"KeyId": key, "Plaintext": "AA==", "EncryptionContext": context}
	}
	tags := func(list ...string) obj {
		body := []obj{}
		for i := 0; i < len(list); i += 2 {
			body = append(body, obj{"TagKey": list[i], "TagValue": list[i+1]})
		}
		return obj{"KeyId": key, "Tags": body}
	}
	for i, tt := range []struct {
		op, name, value string // StringEquals
		body            obj
		allowed, denied bool
	}{
		{"TagResource", "aws:RequestTag/team", "blue", tags("Team", "blue"), true, true},
		{"TagResource", "aws:RequestTag/team", "blue", tags("Team", "blue", "team", "red"), false, true},
		{"TagResource", "aws:RequestTag/team", "blue", tags("team", "red", "Team", "blue", "TEAM", "blue"), false, true},
		{"TagResource", "aws:RequestTag/team", "blue", tags("Team", "blue", "team", "blue"), true, true},
		{"TagResource", "aws:RequestTag/team", "blue", tags("Team", "red", "team", "red"), false, false},
		{"DescribeKey", "aws:ResourceTag/team", "blue", obj{"KeyId": both}, false, true},
		{"DescribeKey", "aws:ResourceTag/team", "red", obj{"KeyId": both}, false, true},
		{"DescribeKey", "aws:ResourceTag/team", "green", obj{"KeyId": both}, false, false},
		{"Encrypt", "kms:EncryptionContext:app", "x", pairs(false, "App", "x", "app", "y"), false, true},
		{"Encrypt", "kms:EncryptionContext:app", "y", pairs(false, "App", "x", "app", "y"), false, true},
		{"Encrypt", "kms:EncryptionContext:app", "x", pairs(false, "App", "x", "app", "x"), true, true},
		{"Encrypt", "kms:EncryptionContext:app", "x", pairs(true, "App", "x", "app", "y"), false, true},
		{"Encrypt", "kms:EncryptionContext:Ärger", "x", pairs(true, "äRGER", "x"), true, true},
		{"Encrypt", "kms:EncryptionContext:app", "x", pairs(true, "APP", "x", "app", "x"), true, true},
	} {
		equals := condition("StringEquals", tt.name, tt.value)
		let, _ := s.NewUser(t, testkit.Account, fmt.Sprint("let", i), allowing("kms:"+tt.op, "*", equals))
		kept, _ := s.NewUser(t, testkit.Account, fmt.Sprint("kept", i), denying("kms:"+tt.op, equals)...)
		for who, want := range map[testkit.Caller]bool{let: tt.allowed, kept: !tt.denied} {
			if a := s.Call(t, who, tt.op, tt.body); a.Err != nil || (a.Refusal == nil) != want {
				t.Errorf("%d, %s by %s, deny %t: got %v %v, want success %t", i, tt.op, tt.name, who == kept, a.Refusal, a.Err, want)
			}
		}
	}
}

// A variable for a tag that has several spellings fails closed.
func TestVariablesOfSeveralSpellings(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	key := s.Must(t, "CreateKey", obj{"Tags": []obj{{"TagKey": "Owner", "TagValue": "alice"}, {"TagKey": "owner", "TagValue": "bob"}}})["KeyMetadata"].(obj)["KeyId"].(string)
	for i, operator := range []string{"StringEquals", "StringNotEquals"} {
		owner := condition(operator, "aws:username", "${aws:ResourceTag/owner}")
		let, _ := s.NewUser(t, testkit.Account, fmt.Sprint("let", i), allowing("kms:*", "*", owner))
		kept, _ := s.NewUser(t, testkit.Account, fmt.Sprint("kept", i), denying("kms:*", owner)...)
		for _, who := range []testkit.Caller{let, kept} {
			if a := s.Call(t, who, "DescribeKey", obj{"KeyId": key}); a.Refusal == nil || a.Refusal.Code != awstypes.CodeAccessDenied {
				t.Errorf("%s, deny %t: got %v %v", operator, who == kept, a.Refusal, a.Err)
			}
		}
	}
}

// A header that is longer than CloudTrail records fails closed in conditions, and has no other
// effect.
func TestLongHeadersInConditions(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	key := s.NewKey(t)
	like, unlike := condition("StringLike", "aws:UserAgent", "aws-cli/*"), condition("StringLike", "aws:UserAgent", "curl/*")
	for name, tt := range map[string]struct {
		policies    []string
		short, long bool
	}{
		"free": {[]string{allowing("kms:*", "*", "")}, true, true}, "let": {[]string{allowing("kms:*", "*", like)}, true, false}, "kept": {denying("kms:*", unlike), true, false},
	} {
		who, _ := s.NewUser(t, testkit.Account, name, tt.policies...)
		for length, want := range map[int]bool{1024: tt.short, 1025: tt.long} {
			who.Source = awstypes.Source{IP: "192.0.2.7", UserAgent: "aws-cli/" + strings.Repeat("x", length-len("aws-cli/"))}
			if a := s.Call(t, who, "DescribeKey", obj{"KeyId": key}); a.Err != nil || (a.Refusal == nil) != want {
				t.Errorf("%s with %d bytes: got %v %v, want success %t", name, length, a.Refusal, a.Err, want)
			}
		}
	}
}
