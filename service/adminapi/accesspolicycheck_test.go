package adminapi_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

// marked returns the part of a policy that a problem encloses.
func marked(policy string, p admin.PolicyProblem) string {
	if p.Start == nil {
		return ""
	}
	return string(utf16.Decode(utf16.Encode([]rune(policy))[p.Start.Offset:p.End.Offset]))
}

// The check gives PutKeyPolicy's error, marks its cause, and changes nothing.
func TestCheckKeyPolicy(t *testing.T) {
	t.Parallel()
	s := start(t)
	key := tenantKey(t, s, delegation)
	with := func(statement string) string { return policyOf(delegation, "\n"+statement) }
	for policy, mark := range map[string]string{
		`{"Id":"é",,}`: ",",
		`{"Id":`:       "",
		``:             "",
		`{"Id":"😀"}`:   "😀",
		with(keyStatement("Permit", tenant, "kms:*", "")):                              `"Effect"`,
		with(keyStatement("Allow", "arn:aws:iam::12:root", "kms:*", "")):               `"AWS"`,
		with(keyStatement("Allow", tenantIAM+"user/nobody", "kms:*", "")):              `"` + tenantIAM + `user/nobody"`,
		with(keyStatement("Allow", tenant, "kms:*", `{"StringEqual":{"aws:a":"b"}}`)):  `"StringEqual"`,
		with(keyStatement("Allow", tenant, "kms:*", `{"Bool":{"aws:a":["true",[]]}}`)): `"aws:a"`,
		with(keyStatement("Deny", "*", "kms:PutKeyPolicy", "")):                        "",
		policyOf(delegation + strings.Repeat(" ", 32768)):                              "",
	} {
		before := s.Machine.Digest()
		got := mustAccess[admin.CheckKeyPolicyResponse](t, s, testkit.Other, "CheckKeyPolicy", obj{"keyId": key, "policy": policy})
		wantSame(t, s.Machine.Digest(), before)
		want := s.Call(t, testkit.Other, "PutKeyPolicy", obj{"KeyId": key, "Policy": policy}).Refusal
		if got.Valid || len(got.Problems) != 1 {
			t.Fatalf("%.200s: got %+v", policy, got)
		}
		p := got.Problems[0]
		isSame := p.Code == want.Code && (p.Message == want.Message || p.Code == "ValidationException")
		if !isSame || marked(policy, p) != mark || p.Lockout != strings.Contains(policy, "Deny") {
			t.Errorf("%.300s: got %+v at %q, want %v at %q", policy, p, marked(policy, p), want, mark)
		}
	}
}

func TestCheckKeyPolicyWarnsAboutUnknownNames(t *testing.T) {
	t.Parallel()
	s := start(t)
	policy := policyOf(delegation, "\n"+keyStatement("Deny", "*", "kms:Decrpt", ""))
	got := mustAccess[admin.CheckKeyPolicyResponse](t, s, testkit.Other, "CheckKeyPolicy", obj{"policy": policy})
	at, column := strings.Index(policy, `"kms:Decrpt"`), len(`{"Effect":"Deny","Principal":{"AWS":"*"},"Action":`)+1
	wantSame(t, got, admin.CheckKeyPolicyResponse{Valid: true, Problems: []admin.PolicyProblem{{
		Severity: "warning", Code: "UnknownName", Message: "There is no action kms:Decrpt. Did you mean kms:Decrypt?",
		Start: &admin.TextPosition{Offset: at, Line: 2, Column: column}, End: &admin.TextPosition{Offset: at + 12, Line: 2, Column: column + 12},
	}, {
		Severity: "warning", Code: "IneffectiveDeny", Message: "The new Deny has no effect, because it covers no action of KMS. It is statement 2.",
		Start: &admin.TextPosition{Offset: 124, Line: 2, Column: 1}, End: &admin.TextPosition{Offset: 202, Line: 2, Column: 79},
	}}})
}

func TestCheckKeyPolicyWarnsAboutKeysThatAreNeverSet(t *testing.T) {
	t.Parallel()
	policy := policyOf(delegation, keyStatement("Allow", "*", "kms:Decrypt", `{"StringEquals":{"aws:PrincipalOrgID":"o-1"}}`))
	got := mustAccess[admin.CheckKeyPolicyResponse](t, start(t), testkit.Other, "CheckKeyPolicy", obj{"policy": policy})
	if !got.Valid || len(got.Problems) != 1 {
		t.Fatalf("got %+v", got)
	}
	p := got.Problems[0]
	wantSame(t, []string{p.Severity, p.Code, marked(policy, p)}, []string{"warning", "NeverSet", `"aws:PrincipalOrgID"`})
}

func TestCheckKeyPolicyNeedsThePermissionToStoreIt(t *testing.T) {
	t.Parallel()
	s := start(t)
	key, locking := tenantKey(t, s, delegation), policyOf(keyStatement("Allow", tenant, "kms:Encrypt", ""))
	reader, _ := s.NewUser(t, tenant, "/reader", allow("kms:Get*", "*", ""))
	wantErrorCode(t, callAccess(t, s, reader, "CheckKeyPolicy", obj{"keyId": key, "policy": locking}), "AccessDeniedException")
	wantErrorCode(t, callAccess(t, s, reader, "CheckKeyPolicy", obj{"policy": locking}), "AccessDeniedException")
	wantErrorCode(t, callAccess(t, s, testkit.Root, "CheckKeyPolicy", obj{"keyId": key, "policy": locking}), "AccessDeniedException")
	for _, bypass := range []bool{false, true} {
		in := obj{"policy": locking, "bypassPolicyLockoutSafetyCheck": bypass}
		wantSame(t, callAccess(t, s, testkit.Other, "CheckKeyPolicy", in).Body["valid"], bypass)
	}
}

// Whatever the text, each problem lies within it.
func FuzzCheckKeyPolicy(f *testing.F) {
	for _, seed := range []string{`[`, "{\"é\x01", `{"Statement":[1]}`, policyOf(keyStatement("Allow", "AIDAAAAAAAAAAAAAAAAAA", "kms:x", ""))} {
		f.Add(seed)
	}
	s := testkit.Start(f)
	f.Fuzz(func(t *testing.T, policy string) {
		policy = string([]rune(policy[:min(len(policy), 1<<15)]))
		got := mustAccess[admin.CheckKeyPolicyResponse](t, s, testkit.Other, "CheckKeyPolicy", obj{"policy": policy})
		for _, p := range got.Problems {
			if !strings.Contains(policy, marked(policy, p)) {
				t.Errorf("the range of %+v splits a character", p)
			}
		}
		if !got.Valid && len(got.Problems) == 0 {
			t.Error("an invalid policy has no problem")
		}
	})
}

func TestCheckKeyPolicyRefusesResourceTags(t *testing.T) {
	t.Parallel()
	const policy = `{"Statement":{"Effect":"Deny","Principal":"*","Action":"kms:Encrypt","Resource":"*","Condition":{"StringEquals":{"aws:ResourceTag/level":"top"}}}}`
	a := start(t).Admin(t, testkit.Root, "CheckKeyPolicy", `{"policy":"`+strings.ReplaceAll(policy, `"`, `\"`)+`"}`)
	if a.Body["valid"] != false || !strings.Contains(string(a.Raw), "aws:ResourceTag/level never has a value in a key policy") {
		t.Errorf("got %s, %v", a.Raw, a.Refusal)
	}
}

func problemCodes(out admin.CheckKeyPolicyResponse) (codes []string) {
	for _, p := range out.Problems {
		codes = append(codes, p.Code)
	}
	return slices.Compact(codes)
}

func TestCheckKeyPolicyTellsNewDeniesFromStoredOnes(t *testing.T) {
	t.Parallel()
	s := start(t)
	stored := keyStatement("Deny", "*", "kms:Decrpt", "")
	key := tenantKey(t, s, delegation+","+stored)
	codes := func(statements ...string) []string {
		in := obj{"keyId": key, "policy": policyOf(statements...)}
		return problemCodes(mustAccess[admin.CheckKeyPolicyResponse](t, s, testkit.Other, "CheckKeyPolicy", in))
	}
	wantSame(t, codes(delegation, stored), []string{"UnknownName", "NoEffect"})
	crowded := append(slices.Repeat([]string{stored}, 60), delegation, keyStatement("Deny", "*", "kms:Encrpt", ""))
	wantSame(t, codes(crowded...), []string{"UnknownName", "IneffectiveDeny", "NoEffect"})
	wantSame(t, codes(keyStatement("Allow", tenant, "kms:PutKeyPolicy", "")), []string{"CannotDescribe"})
}

func TestCheckKeyPolicyOfASecret(t *testing.T) {
	t.Parallel()
	s := start(t)
	var created struct{ ARN string }
	if err := json.Unmarshal(s.Raw(t, testkit.Other, "secretsmanager", "CreateSecret", `{"Name":"db"}`).Raw, &created); err != nil {
		t.Fatal(err)
	}
	arn := created.ARN
	policy := policyOf(keyStatement("Deny", "*", "secretsmanager:GetSecret", ""))
	codes := func(in obj) []string {
		return problemCodes(mustAccess[admin.CheckKeyPolicyResponse](t, s, testkit.Other, "CheckKeyPolicy", in))
	}
	wantSame(t, codes(obj{"resourceArn": arn, "policy": policy}), []string{"IneffectiveDeny"})
	wantSame(t, len(codes(obj{"resourceArn": arn, "policy": policy, "storedPolicy": policy})), 0)
	wantSame(t, len(codes(obj{"resourceArn": arn, "policy": strings.Replace(policy, "GetSecret", "GetSecretValue", 1)})), 0)
	reader, _ := s.NewUser(t, tenant, "/reader", allow("secretsmanager:Get*", "*", ""))
	wantErrorCode(t, callAccess(t, s, reader, "CheckKeyPolicy", obj{"resourceArn": arn, "policy": policy}), "AccessDeniedException")
	foreign := obj{"resourceArn": strings.Replace(arn, tenant, "999988887777", 1), "policy": policy}
	wantErrorCode(t, callAccess(t, s, reader, "CheckKeyPolicy", foreign), "AccessDeniedException")
	writer, _ := s.NewUser(t, tenant, "/writer", allow("secretsmanager:PutResourcePolicy", "*", ""))
	wantSame(t, problemCodes(mustAccess[admin.CheckKeyPolicyResponse](t, s, writer, "CheckKeyPolicy", foreign)), []string{"IneffectiveDeny"})
	wantErrorCode(t, callAccess(t, s, testkit.Other, "CheckKeyPolicy", obj{"resourceArn": "db", "policy": policy}), "ValidationException")
}
