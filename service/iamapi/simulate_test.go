package iamapi_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// decisionsOf are the decisions of an answer, each with its action.
func decisionsOf(t *testing.T, answer string) (out []string) {
	t.Helper()
	for rest := answer; strings.Contains(rest, "<EvalActionName>"); {
		out = append(out, between(t, rest, "EvalActionName")+" "+between(t, rest, "EvalDecision"))
		_, rest, _ = strings.Cut(rest, "</EvalDecision>")
	}
	return out
}

const someKey = "arn:aws:kms:us-east-1:111122223333:key/1234abcd-12ab-34cd-56ef-1234567890ab"

// What is simulated for a principal is what it may do.
func TestSimulatePrincipalPolicy(t *testing.T) {
	t.Parallel()
	synctest.Test(t, testSimulatePrincipalPolicy) // in real time, a busy machine could end a page early
}

func testSimulatePrincipalPolicy(t *testing.T) {
	s := testkit.Start(t)
	who, _ := s.NewUser(t, testkit.Account, "ann", allow(`["kms:ListKeys","kms:Decrypt"]`, "*", ""), strings.Replace(allow(`"kms:CreateKey"`, "*", ""), "Allow", "Deny", 1))
	s.NewIdentity(t, fsm.KindGroup, testkit.Account, "readers", allow(`"kms:Describe*"`, "*", ""))
	const ann = "arn:aws:iam::111122223333:user/ann"
	got := ask(t, s, testkit.Root, "SimulatePrincipalPolicy", "PolicySourceArn", ann, "ActionNames.member.1", "kms:ListKeys", "ActionNames.member.2", "kms:ListAliases", "ActionNames.member.3", "kms:CreateKey")
	if all := strings.Join(decisionsOf(t, got), ", "); all != "kms:ListKeys allowed, kms:ListAliases implicitDeny, kms:CreateKey explicitDeny" {
		t.Errorf("got %s: %s", all, got)
	}
	for op, want := range map[string]bool{"ListKeys": true, "ListAliases": false, "CreateKey": false} {
		if a := s.Call(t, who, op, `{}`); (a.Refusal == nil) != want {
			t.Errorf("%s: %v", op, a.Refusal)
		}
	}
	if id, kind := between(t, got, "SourcePolicyId"), between(t, got, "SourcePolicyType"); id != "inline0" || kind != "user" {
		t.Errorf("the statement is of %s %s", kind, id)
	}
	group := ask(t, s, testkit.Root, "SimulatePrincipalPolicy", "PolicySourceArn", "arn:aws:iam::111122223333:group/readers", "ActionNames.member.1", "kms:DescribeKey", "ResourceArns.member.1", someKey)
	if between(t, group, "EvalResourceDecision") != "allowed" || between(t, group, "ResourceSpecificResults") == "" {
		t.Errorf("a group: got %s", group)
	}
	for _, tt := range []struct {
		params []string
		want   string
	}{
		{p("PolicySourceArn", ann+"2", "ActionNames.member.1", "kms:ListKeys"), "NoSuchEntity: The entity " + ann + "2 cannot be found."},
		{p("PolicySourceArn", "arn:aws:iam::444455556666:user/x", "ActionNames.member.1", "kms:ListKeys"), "NoSuchEntity: The entity arn:aws:iam::444455556666:user/x cannot be found."},
		{p("PolicySourceArn", ann, "ActionNames.member.1", "ListKeys"), "InvalidInput: Action ListKeys must have the prefix of its service, such as iam:CreateUser."},
		{p("PolicySourceArn", ann, "ActionNames.member.1", "kms:ListKeys", "PolicyExclusionList.member.1.InlinePolicyIdentifier.PolicyName", "x"), "InvalidInput: PolicyExclusionList is not supported."},
	} {
		if got := ask(t, s, testkit.Root, "SimulatePrincipalPolicy", tt.params...); got != tt.want {
			t.Errorf("%q:\ngot  %s\nwant %s", tt.params, got, tt.want)
		}
	}
	if got := ask(t, s, who, "SimulatePrincipalPolicy", "PolicySourceArn", ann, "ActionNames.member.1", "kms:ListKeys"); !strings.HasPrefix(got, "AccessDeniedException: ") {
		t.Errorf("without the permission: got %s", got)
	}
}

// Policies that are only text: conditions, a boundary, a key's policy, and pages.
func TestSimulateCustomPolicy(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	s.NewUser(t, testkit.Account, "ann")
	own := allow(`"kms:*"`, "*", `,"Condition":{"StringEquals":{"kms:EncryptionContext:App":"orders"}}`)
	simulate := func(params ...string) string {
		return ask(t, s, testkit.Root, "SimulateCustomPolicy", append(p("ActionNames.member.1", "kms:Decrypt"), params...)...)
	}
	got := simulate("PolicyInputList.member.1", own)
	if between(t, got, "EvalDecision") != "implicitDeny" || !strings.Contains(got, "<MissingContextValues><member>kms:encryptioncontext:app</member></MissingContextValues>") {
		t.Errorf("without the context: got %s", got)
	}
	app := p("PolicyInputList.member.1", own, "ContextEntries.member.1.ContextKeyName", "kms:EncryptionContext:App", "ContextEntries.member.1.ContextKeyValues.member.1", "orders", "ContextEntries.member.1.ContextKeyType", "string")
	got = simulate(app...)
	if between(t, got, "EvalDecision") != "allowed" || between(t, got, "SourcePolicyId") != "PolicyInputList.1" ||
		between(t, got, "StartPosition") != "<Line>1</Line><Column>37</Column>" {
		t.Errorf("with the context: got %s", got)
	}
	got = simulate(append(app, "PermissionsBoundaryPolicyInputList.member.1", allow(`"s3:*"`, "*", ""))...)
	if between(t, got, "EvalDecision") != "implicitDeny" || between(t, got, "AllowedByPermissionsBoundary") != "false" {
		t.Errorf("within a boundary: got %s", got)
	}
	keyPolicy := `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"AWS":"arn:aws:iam::111122223333:user/ann"},"Action":"kms:Decrypt","Resource":"*"}}`
	got = simulate("PolicyInputList.member.1", allow(`"s3:*"`, "*", ""), "ResourcePolicy", keyPolicy, "ResourceArns.member.1", someKey, "CallerArn", "arn:aws:iam::111122223333:user/ann")
	if between(t, got, "EvalDecision") != "allowed" || between(t, got, "SourcePolicyType") != "resource" {
		t.Errorf("by the key's policy: got %s", got)
	}
	for want, params := range map[string][]string{
		"InvalidInput: Syntax errors in policy.":                                                                 p("PolicyInputList.member.1", "{}"),
		"InvalidInput: Resource key must be in ARN format or \"*\".":                                             p("PolicyInputList.member.1", own, "ResourceArns.member.1", "key"),
		"InvalidInput: With a ResourcePolicy, CallerArn must be the ARN of a user or a role.":                    p("PolicyInputList.member.1", own, "ResourcePolicy", keyPolicy),
		"InvalidInput: Only one permissions boundary can be simulated.":                                          p("PolicyInputList.member.1", own, "PermissionsBoundaryPolicyInputList.member.1", own, "PermissionsBoundaryPolicyInputList.member.2", own),
		"InvalidInput: CallerArn arn:aws:iam::111122223333:user/x is not a user, group or role of this account.": p("PolicyInputList.member.1", own, "CallerArn", "arn:aws:iam::111122223333:user/x"),
	} {
		if got := simulate(params...); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
	first := simulate("PolicyInputList.member.1", own, "ActionNames.member.2", "kms:Encrypt", "MaxItems", "1")
	second := simulate("PolicyInputList.member.1", own, "ActionNames.member.2", "kms:Encrypt", "MaxItems", "1", "Marker", between(t, first, "Marker"))
	if between(t, first, "EvalActionName") != "kms:Decrypt" || between(t, second, "EvalActionName") != "kms:Encrypt" || between(t, second, "IsTruncated") != "false" {
		t.Errorf("pages: got %s and %s", first, second)
	}
}
