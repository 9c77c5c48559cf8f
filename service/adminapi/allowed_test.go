package adminapi_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// allowed returns who may do what the body asks for, over all pages: "name", or "name if …".
func allowed(t *testing.T, s *testkit.Solo, action, resource string, more obj) (names []string) {
	t.Helper()
	marker := ""
	for {
		members := obj{}
		maps.Copy(members, more)
		if marker != "" {
			members["marker"] = marker
		}
		a := s.Admin(t, testkit.Root, "ExplainAllowed", questionWith("", action, resource, members))
		if a.Refusal != nil || a.Err != nil {
			t.Fatalf("%s on %s: %v %v", action, resource, a.Refusal, a.Err)
		}
		for _, entry := range a.Body["allowed"].([]any) {
			p := entry.(obj)
			name := p["principal"].(obj)["arn"].(string)
			if list, ok := p["if"].([]any); ok {
				name += " if " + strings.Trim(fmt.Sprint(list), "[]")
			}
			names = append(names, name)
		}
		if marker, _ = a.Body["nextMarker"].(string); marker == "" {
			return names
		}
	}
}

// A principal that is listed without a condition succeeds with a plain call, and one that is not
// listed fails.
func TestAllowedGetThrough(t *testing.T) {
	t.Parallel()
	s := start(t)
	callers := createCallers(t, s)
	seen := map[bool]int{}
	for _, q := range questions(t, s) {
		if q.action != "kms:"+q.op || q.resource == "*" {
			continue
		}
		names := allowed(t, s, q.action, q.resource, nil)
		for _, c := range callers {
			call := s.Raw(t, c.who, q.service, q.op, q.body)
			may := call.Refusal == nil || call.Refusal.Code != "AccessDeniedException"
			name := strings.Replace(strings.Replace(c.asked, "/ci", "/*", 1), rootLets, "arn:aws:iam::111122223333:root", 1)
			if strings.HasPrefix(c.asked, "arn:") {
				name = strings.Replace(c.asked, "/ci", "/*", 1)
			}
			plain := slices.Contains(names, name)
			listed := plain || slices.ContainsFunc(names, func(n string) bool { return strings.HasPrefix(n, name+" if ") }) ||
				slices.ContainsFunc(names, func(n string) bool { return strings.Split(n, " ")[0] == c.asked })
			if may && !listed || !may && plain {
				t.Errorf("%s on %s by %s: the call got %v, the list is\n%s", q.action, q.resource, name, call.Refusal, strings.Join(names, "\n"))
			}
			seen[may]++
		}
	}
	if seen[true] < 200 || seen[false] < 200 {
		t.Errorf("%d allowed and %d denied: the fixture covers too few cases", seen[true], seen[false])
	}
}

// Every way to get access to a key: the key policy, identity policies, another account, grants and
// sessions, and conditions that depend on the call.
func TestAllowed(t *testing.T) {
	t.Parallel()
	s := start(t)
	const user, other, role = "arn:aws:iam::111122223333:user/", "arn:aws:iam::444455556666:user/", "arn:aws:sts::111122223333:assumed-role/"
	s.NewUser(t, testkit.Account, "plain", allow("kms:*", "*", ""))
	s.NewUser(t, testkit.Account, "lan", allow("kms:*", "*", `{"IpAddress":{"aws:SourceIp":"10.0.0.0/8"}}`))
	s.NewUser(t, testkit.Account, "notlan", allow("kms:*", "*", ""), deny(allow("kms:*", "*", `{"NotIpAddress":{"aws:SourceIp":"10.0.0.0/8"}}`)))
	s.NewUser(t, testkit.Account, "never", allow("kms:*", "*", `{"StringEquals":{"aws:PrincipalTag/team":"red"}}`))
	s.NewUser(t, testkit.Account, "orders", allow("kms:*", "*", `{"StringEquals":{"kms:EncryptionContext:app":"orders"}}`))
	s.NewUser(t, testkit.Account, "granted")
	s.NewUser(t, testkit.OtherAccount, "xaver", allow("kms:*", "*", ""))
	s.NewUser(t, testkit.OtherAccount, "none")
	s.NewIdentity(t, fsm.KindRole, testkit.Account, "deploy")
	key := testkit.ARN(newKey(t, s, keyStatement("Allow", rootLets, "kms:*", ""), keyStatement("Allow", otherLets, "kms:Decrypt", ""), keyStatement("Allow", role+"deploy/ci", "kms:Decrypt", "")))
	s.Must(t, "CreateGrant", obj{"KeyId": key, "GranteePrincipal": user + "granted", "Operations": []string{"Decrypt"}, "Constraints": obj{"EncryptionContextSubset": obj{"App": "orders"}}})
	s.NewAlias(t, "alias/orders", strings.TrimPrefix(key, testkit.ARN("")))
	want := []string{
		"arn:aws:iam::111122223333:root", user + "granted if kms:encryptioncontext:app", user + "lan if aws:sourceip", user + "notlan if aws:sourceip",
		user + "orders if kms:encryptioncontext:app", user + "plain", "arn:aws:iam::444455556666:root", other + "xaver", role + "deploy/ci",
	}
	wantSame(t, allowed(t, s, "kms:decrypt", "alias/orders", nil), want)
	wantSame(t, allowed(t, s, "kms:Decrypt", key, obj{"context": obj{"kms:EncryptionContext:App": []string{"orders"}, "aws:SourceIp": []string{"192.0.2.1"}}}),
		[]string{"arn:aws:iam::111122223333:root", user + "granted", user + "orders", user + "plain", "arn:aws:iam::444455556666:root", other + "xaver", role + "deploy/ci"})
	wantSame(t, allowed(t, s, "kms:ListKeys", "*", obj{"account": testkit.OtherAccount}), []string{"arn:aws:iam::444455556666:root", other + "xaver"})
	wantRefusal(t, s.Admin(t, testkit.Root, "ExplainAllowed", questionWith("", "kms:Decrpt", key, nil)), "ValidationException", "Unknown action kms:Decrpt. Did you mean kms:Decrypt?")
	wantRefusal(t, s.Admin(t, testkit.Root, "ExplainAllowed", questionWith("", "sts:GetCallerIdentity", "*", nil)), "ValidationException",
		"The action sts:GetCallerIdentity needs no permission: any authenticated caller can perform it.")
}

// A page ends after a thousand principals, and the next page continues from there.
func TestAllowedPages(t *testing.T) {
	t.Parallel()
	s := start(t)
	group := s.NewIdentity(t, fsm.KindGroup, testkit.Account, "readers", allow("kms:*", "*", ""))
	for i := range 1500 {
		u := s.NewIdentity(t, fsm.KindUser, testkit.Account, fmt.Sprintf("u%04d", i))
		if i%2 == 0 {
			s.Change(t, u.ID, func(i *fsm.Identity) { i.Groups = []string{group.ID} })
		}
	}
	key := testkit.ARN(newKey(t, s))
	names := allowed(t, s, "kms:Decrypt", key, nil)
	if len(names) != 751 || !slices.IsSorted(names) || len(slices.Compact(slices.Clone(names))) != 751 {
		t.Errorf("%d names, want 751 sorted ones", len(names))
	}
	first := s.Admin(t, testkit.Root, "ExplainAllowed", questionWith("", "kms:Decrypt", key, nil))
	if list := first.Body["allowed"].([]any); len(list) > 501 || first.Body["nextMarker"] == nil {
		t.Errorf("the first page has %d principals and the marker %v", len(list), first.Body["nextMarker"])
	}
}

func TestAllowedMarkersAmongGrants(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.NewIdentity(t, fsm.KindRole, testkit.Account, "deploy")
	key := testkit.ARN(newKey(t, s))
	const sessions = service.WhoPrincipals + 10
	for i := range sessions {
		grantee := fmt.Sprintf("arn:aws:sts::%s:assumed-role/deploy/job%d", testkit.Account, i)
		s.Must(t, "CreateGrant", obj{"KeyId": key, "GranteePrincipal": grantee, "Operations": []string{"Decrypt"}})
	}
	names := allowed(t, s, "kms:Decrypt", key, nil)
	if distinct := slices.Compact(slices.Sorted(slices.Values(names))); len(names) != 1+sessions || len(distinct) != len(names) {
		t.Errorf("%d names, of which %d differ; want the root user and %d sessions", len(names), len(distinct), sessions)
	}
}
