package iamapi_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/samlidp"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// taggable is a kind of resource with tags: how one is created, and how calls name it.
type taggable struct {
	kind          string
	create, which []string
	caseSensitive bool
}

func taggables() []taggable {
	const account = "arn:aws:iam::111122223333:"
	return []taggable{
		{"User", p("UserName", "x"), p("UserName", "x"), false},
		{"Role", p("RoleName", "x", "AssumeRolePolicyDocument", trustRoot), p("RoleName", "x"), false},
		{"Policy", p("PolicyName", "x", "PolicyDocument", readText), p("PolicyArn", account+"policy/x"), true},
		{"InstanceProfile", p("InstanceProfileName", "x"), p("InstanceProfileName", "x"), true},
		{"OpenIDConnectProvider", p("Url", "https://idp.example"), p("OpenIDConnectProviderArn", account+"oidc-provider/idp.example"), true},
		{"SAMLProvider", p("Name", "x", "SAMLMetadataDocument", samlidp.Metadata(samlidp.One())), p("SAMLProviderArn", account+"saml-provider/x"), true},
	}
}

// withTagPairs adds tags, each written "key=value", to parameters.
func withTagPairs(params []string, tags ...string) []string {
	params = slices.Clone(params)
	for i, tag := range tags {
		key, value, _ := strings.Cut(tag, "=")
		member := fmt.Sprint("Tags.member.", i+1)
		params = append(params, member+".Key", key, member+".Value", value)
	}
	return params
}

func (k taggable) wantTags(t *testing.T, s *testkit.Solo, want string) {
	t.Helper()
	listed := between(t, must(t, s, testkit.Root, "List"+k.kind+"Tags", k.which...), "Tags")
	got := strings.NewReplacer("<member><Key>", "", "</Key><Value>", "=", "</Value></member>", " ").Replace(listed)
	if got = strings.TrimSpace(got); got != want {
		t.Errorf("%s: got tags %q, want %q", k.kind, got, want)
	}
}

func (k taggable) wantCode(t *testing.T, s *testkit.Solo, who testkit.Caller, verb string, params []string, want string) {
	t.Helper()
	if _, got := repeatable(t, s, who, verb+k.kind, params...); got != want {
		t.Errorf("%s%s %.100q: got %q, want %q", verb, k.kind, params, got, want)
	}
}

func TestCaseOfTagKeys(t *testing.T) {
	t.Parallel()
	s, root := testkit.Start(t), testkit.Root
	for _, k := range taggables() {
		untag := append(p("TagKeys.member.1", "Env"), k.which...)
		k.wantCode(t, s, root, "Create", withTagPairs(k.create, "env=1", "env=2"), "InvalidInput")
		if !k.caseSensitive {
			k.wantCode(t, s, root, "Create", withTagPairs(k.create, "env=1", "Env=2"), "InvalidInput")
			k.wantCode(t, s, root, "Create", withTagPairs(k.create, "env=1", "sales=1"), "")
			k.wantCode(t, s, root, "Tag", withTagPairs(k.which, "ENV=3", "ſales=2"), "")
			k.wantTags(t, s, "ENV=3 sales=1 ſales=2")
			k.wantCode(t, s, root, "Untag", untag, "")
			k.wantTags(t, s, "sales=1 ſales=2")
			continue
		}
		k.wantCode(t, s, root, "Create", withTagPairs(k.create, "env=1", "Env=2"), "")
		k.wantCode(t, s, root, "Tag", withTagPairs(k.which, "ENV=3", "env=4"), "")
		k.wantTags(t, s, "ENV=3 Env=2 env=4")
		k.wantCode(t, s, root, "Untag", untag, "")
		k.wantTags(t, s, "ENV=3 env=4")
		k.wantCode(t, s, root, "Tag", withTagPairs(k.which, "AWS:x=1"), "InvalidInput")
	}
}

func TestTaggingNeedsATag(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	for _, k := range taggables() {
		k.wantCode(t, s, testkit.Root, "Create", append(p("Tags", ""), k.create...), "")
		k.wantCode(t, s, testkit.Root, "Tag", append(p("Tags", ""), k.which...), "InvalidInput")
	}
}

// With two spellings of a tag, an Allow needs both values to match and a Deny one.
func TestTwoSpellingsOfATagFailClosed(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	kinds := slices.DeleteFunc(taggables(), func(k taggable) bool { return !k.caseSensitive })
	for _, k := range kinds {
		k.wantCode(t, s, testkit.Root, "Create", k.create, "")
	}
	for _, key := range []string{"aws:ResourceTag/env", "aws:RequestTag/env"} {
		on := func(operator, value string) string {
			return allow(`"iam:*"`, "*", fmt.Sprintf(`,"Condition":{%q:{%q:%q}}`, operator, key, value))
		}
		deny := func(policy string) string { return strings.Replace(policy, "Allow", "Deny", 1) }
		for i, policies := range [][]string{
			{on("StringEquals", "dev")}, {on("ForAnyValue:StringEquals", "dev")}, {on("StringNotEquals", "prod")},
			{allowIAM, deny(on("StringEquals", "prod"))}, {allowIAM, deny(on("StringNotEquals", "dev"))},
		} {
			who, _ := s.NewUser(t, testkit.Account, fmt.Sprint(key[4:9], i), policies...)
			for _, k := range kinds {
				for _, c := range [][3]string{{"dev", "dev", ""}, {"dev", "prod", "AccessDeniedException"}, {"prod", "dev", "AccessDeniedException"}} {
					params := withTagPairs(k.which, "env="+c[0], "Env="+c[1])
					k.wantCode(t, s, testkit.Root, "Tag", params, "")
					k.wantCode(t, s, who, "Tag", params, c[2])
				}
			}
		}
	}
}

// Deleting a boundary that is not there fails, but not for the retry of the call that deleted it.
func TestDeletingNoBoundary(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	for title, kind := range map[string]fsm.IdentityKind{"User": fsm.KindUser, "Role": fsm.KindRole} {
		s.NewIdentity(t, kind, testkit.Account, "x")
		k, which := taggable{kind: title + "PermissionsBoundary"}, p(title+"Name", "x")
		k.wantCode(t, s, testkit.Root, "Delete", which, "NoSuchEntity")
		k.wantCode(t, s, testkit.Root, "Put", append(p("PermissionsBoundary", readOnly), which...), "")
		k.wantCode(t, s, testkit.Root.As("one"), "Delete", which, "")
		k.wantCode(t, s, testkit.Root.As("one"), "Delete", which, "")
		k.wantCode(t, s, testkit.Root.As("two"), "Delete", which, "NoSuchEntity")
	}
}
