package iamapi_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// largestPage is 1 MiB for the items of a page, and 8 KiB for the rest of the answer.
const largestPage = 1<<20 + 8<<10

// askingFor allows everything on a condition that each of the keys is absent.
func askingFor(keys ...string) string {
	return allow(`"*"`, "*", `,"Condition":{"Null":{"`+strings.Join(keys, `":"true","`)+`":"true"}}`)
}

// longKeys are n condition keys that are more than 1,200 bytes long in XML.
func longKeys(prefix string, n int) (keys []string) {
	for i := range n {
		keys = append(keys, fmt.Sprint(prefix, i, strings.Repeat("&", 245)))
	}
	return keys
}

func onResources(n int, params ...string) []string {
	for i := range n {
		params = append(params, fmt.Sprint("ResourceArns.member.", i+1), testkit.ARN(fmt.Sprint(i)))
	}
	return append(params, "ActionNames.member.1", "kms:Decrypt")
}

// boundedPages returns all pages as one text, and checks the size of each.
func boundedPages(t *testing.T, s *testkit.Solo, limit int, op string, params []string) string {
	t.Helper()
	pages := everyPage(t, s, op, params)
	for _, page := range pages {
		if len(page) > limit {
			t.Errorf("%s: a page of %d bytes", op, len(page))
		}
	}
	return strings.Join(pages, "")
}

// Time stands still here, as if the machine were infinitely fast: only its size ends a page.
func TestSimulationsEndBySize(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := testkit.Start(t)
		huge := "aws:" + strings.Repeat("k", 125_000)
		s.NewIdentity(t, fsm.KindUser, testkit.Account, "ann", askingFor(huge))
		// Only kms:PutKeyPolicy looks up a key of this length. It is shown for 90 resources and the action.
		for action, want := range map[string]int{"kms:Decrypt": 0, "kms:PutKeyPolicy": 90 + 1} {
			params := onResources(90, "PolicySourceArn", annARN)
			params[len(params)-1] = action
			got := boundedPages(t, s, largestPage, "SimulatePrincipalPolicy", params)
			shown, decisions := strings.Count(got, "<member>"+huge[:253]+"...</member>"), strings.Count(got, "<EvalResourceDecision>")
			if shown != want || decisions != 90 || strings.Contains(got, huge[:257]) {
				t.Errorf("%s: %d bytes with %d decisions show the shortened key %d times, want %d", action, len(got), decisions, shown, want)
			}
		}

		got := boundedPages(t, s, largestPage, "SimulateCustomPolicy", onResources(30, "PolicyInputList.member.1", askingFor(longKeys("aws:", 50)...)))
		if n := strings.Count(got, "<EvalResourceDecision>allowed<"); n != 30 {
			t.Errorf("%d decisions, want 30", n)
		}
	})
}

// One decision can ask for more condition keys than fit on a page.
func TestOneSimulatedDecisionEndsBySize(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	got := boundedPages(t, s, largestPage, "SimulateCustomPolicy", onResources(1, "PolicyInputList.member.1", askingFor(longKeys("aws:", 500)...)))
	if between(t, got, "EvalDecision") != "allowed" || !strings.Contains(got, "<member>aws:0&amp;") {
		t.Errorf("got %.500s", got)
	}
}

func TestSimulatedContextKeyNamesAreBounded(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	s.NewIdentity(t, fsm.KindUser, testkit.Account, "ann")
	for op, source := range map[string][]string{
		"SimulateCustomPolicy": p("PolicyInputList.member.1", readText), "SimulatePrincipalPolicy": p("PolicySourceArn", annARN),
	} {
		for length, want := range map[int]string{256: "", 257: "ValidationException"} {
			params := append(onResources(1, source...), "ContextEntries.member.1.ContextKeyName", strings.Repeat("k", length))
			if _, got := repeatable(t, s, testkit.Root, op, params...); got != want {
				t.Errorf("%s with a name of %d characters: got %q, want %q", op, length, got, want)
			}
		}
	}
}

func TestContextKeysEndBySize(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	huge := "aws:" + strings.Repeat(" ", 125_000)
	s.NewIdentity(t, fsm.KindUser, testkit.Account, "ann", askingFor(huge+"a", "aws:short"), askingFor(huge+"b"))
	got := ask(t, s, testkit.Root, "GetContextKeysForPrincipalPolicy", "PolicySourceArn", annARN)
	if want := "<member>" + huge[:253] + "...</member><member>aws:short</member><member>" + huge[:253] + "...</member>"; between(t, got, "ContextKeyNames") != want {
		t.Errorf("got %.1000s", got)
	}
	many := askingFor(longKeys("a:", 450)...)
	got = ask(t, s, testkit.Root, "GetContextKeysForPrincipalPolicy", "PolicySourceArn", annARN, "PolicyInputList.member.1", many, "PolicyInputList.member.2", many)
	if n := strings.Count(got, "<member>"); n != 452 {
		t.Errorf("%d keys where only the distinct ones fit: %.200s", n, got)
	}
	got = ask(t, s, testkit.Root, "GetContextKeysForCustomPolicy",
		"PolicyInputList.member.1", askingFor(longKeys("a:", 450)...), "PolicyInputList.member.2", askingFor(longKeys("b:", 450)...))
	if want := "InvalidInput: The policies have more condition keys than fit into a response of 1 MiB."; got != want {
		t.Errorf("got %.200s", got)
	}
}

// A role that is larger than a page is listed in parts. Deleting a policy between two pages loses
// none of the others.
func TestLargeRoleIsListedInParts(t *testing.T) {
	t.Parallel()
	const op, policies, profiles = "GetAccountAuthorizationDetails", 5, 120
	s := testkit.Start(t)
	for _, name := range []string{"a", "big", "c"} {
		must(t, s, testkit.Root, "CreateRole", "RoleName", name, "AssumeRolePolicyDocument", trustRoot)
	}
	for i := range policies {
		must(t, s, testkit.Root, "PutRolePolicy", "RoleName", "big", "PolicyName", fmt.Sprint("p", i), "PolicyDocument", readText+strings.Repeat(" ", 130_000))
	}
	role := identity(t, s, fsm.KindRole, "big")
	s.ApplyAll(t, profiles, func(i int) fsm.Args {
		return fsm.CreateInstanceProfile{Profile: fsm.InstanceProfile{
			ID: fmt.Sprint("AIPA", i), Account: testkit.Account, Name: fmt.Sprintf("%0128d", i), Path: "/" + strings.Repeat("&", 510) + "/", Role: role.ID,
		}}
	})
	got := boundedPages(t, s, largestPage, op, p("Filter.member.1", "Role", "MaxItems", "1000"))
	want := map[string]int{"<RoleName>a<": 1, "<RoleName>c<": 1, "<InstanceProfileName>": profiles}
	for i := range policies {
		want[fmt.Sprint("<PolicyName>p", i, "<")] = 1
	}
	for i := range profiles {
		want[fmt.Sprintf("<InstanceProfileName>%0128d<", i)] = 1
	}
	for text, n := range want {
		if count := strings.Count(got, text); count != n {
			t.Errorf("%s is listed %d times, want %d", text, count, n)
		}
	}

	first := ask(t, s, testkit.Root, op, "Filter.member.1", "Role")
	must(t, s, testkit.Root, "DeleteRolePolicy", "RoleName", "big", "PolicyName", between(t, first, "PolicyName"))
	got = first
	for page := first; between(t, page, "IsTruncated") == "true"; got += page {
		page = ask(t, s, testkit.Root, op, "Filter.member.1", "Role", "Marker", between(t, page, "Marker"))
	}
	if n := strings.Count(got, "<PolicyName>"); n != policies {
		t.Errorf("%d policies with a deletion between two pages, want %d", n, policies)
	}
}
