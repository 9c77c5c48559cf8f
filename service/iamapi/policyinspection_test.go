package iamapi_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

const annARN = "arn:aws:iam::111122223333:user/ann"

// startWithPolicies has the user ann with a policy of each kind, one of them through her group.
func startWithPolicies(t *testing.T) *testkit.Solo {
	t.Helper()
	s := testkit.Start(t)
	own := s.NewManagedPolicy(t, testkit.Account, "Own", allow(`"iam:GetUser"`, "*", `,"Condition":{"Bool":{"aws:SecureTransport":"true"}}`))
	group := s.NewIdentity(t, fsm.KindGroup, testkit.Account, "readers", allow(`"kms:Describe*"`, "arn:aws:kms:*:*:key/${aws:PrincipalTag/key}", ""))
	ann := s.NewIdentity(t, fsm.KindUser, testkit.Account, "ann", allow(`"kms:List*"`, "*", `,"Condition":{"StringEquals":{"AWS:securetransport":"true","kms:ViaService":"x"}}`))
	s.Change(t, ann.ID, func(i *fsm.Identity) {
		i.Groups, i.Attached, i.Boundary = []string{group.ID}, []string{own, adminARN}, own
	})
	return s
}

func TestContextKeysOfPolicies(t *testing.T) {
	t.Parallel()
	s := startWithPolicies(t)
	result := func(op string, keys ...string) string {
		list := ""
		for _, key := range keys {
			list += "<member>" + key + "</member>"
		}
		return "<" + op + "Result><ContextKeyNames>" + list + "</ContextKeyNames></" + op + "Result>"
	}
	extra := allow(`"*"`, "*", `,"Condition":{"Null":{"aws:username":"false","KMS:viaservice":"true"}}`)
	const custom, ofPrincipal = "GetContextKeysForCustomPolicy", "GetContextKeysForPrincipalPolicy"
	const otherPath = "arn:aws:iam::111122223333:user/other/ann"
	anns := []string{"AWS:securetransport", "kms:ViaService", "aws:SecureTransport", "aws:PrincipalTag/key", "aws:SecureTransport"}
	walk(t, s, []step{
		{custom, p("PolicyInputList.member.1", extra), result(custom, "aws:username", "KMS:viaservice")},
		{custom, p("PolicyInputList.member.1", readText), result(custom)},
		{custom, p("PolicyInputList.member.1", "{"), "InvalidInput: Syntax errors in policy."},
		{ofPrincipal, p("PolicySourceArn", annARN), result(ofPrincipal, anns...)},
		{ofPrincipal, p("PolicySourceArn", otherPath), result(ofPrincipal, anns...)},
		{ofPrincipal, p("PolicySourceArn", annARN, "PolicyInputList.member.1", extra), result(ofPrincipal, append(anns, "aws:username", "KMS:viaservice")...)},
		{ofPrincipal, p("PolicySourceArn", "arn:aws:iam::111122223333:group/readers"), result(ofPrincipal, "aws:PrincipalTag/key")},
		{ofPrincipal, p("PolicySourceArn", annARN+"2"), "NoSuchEntity: The entity " + annARN + "2 cannot be found."},
		{ofPrincipal, p("PolicySourceArn", "this is no ARN at all"), "InvalidInput: ARN this is no ARN at all is not valid."},
	})
	carl, _ := s.NewUser(t, testkit.Account, "carl", allow(`"iam:*"`, otherPath, ""))
	if got := ask(t, s, carl, ofPrincipal, "PolicySourceArn", otherPath); !strings.Contains(got, "is not authorized") {
		t.Errorf("with permission only for another path: got %s", got)
	}
	bob, _ := s.NewUser(t, testkit.Account, "bob", allow(`"iam:*"`, "arn:aws:iam::111122223333:user/bob", ""))
	if got := ask(t, s, bob, ofPrincipal, "PolicySourceArn", annARN); !strings.Contains(got, "is not authorized to perform: iam:"+ofPrincipal+" on resource: "+annARN+" because") {
		t.Errorf("about another user: got %s", got)
	}
}

func TestListPoliciesGrantingServiceAccess(t *testing.T) {
	t.Parallel()
	s := startWithPolicies(t)
	const (
		op     = "ListPoliciesGrantingServiceAccess"
		own    = "<member><PolicyName>Own</PolicyName><PolicyType>MANAGED</PolicyType><PolicyArn>arn:aws:iam::111122223333:policy/Own</PolicyArn></member>"
		admin  = "<member><PolicyName>AdministratorAccess</PolicyName><PolicyType>MANAGED</PolicyType><PolicyArn>" + adminARN + "</PolicyArn></member>"
		anns   = "<member><PolicyName>inline0</PolicyName><PolicyType>INLINE</PolicyType><EntityType>USER</EntityType><EntityName>ann</EntityName></member>"
		groups = "<member><PolicyName>inline0</PolicyName><PolicyType>INLINE</PolicyType><EntityType>GROUP</EntityType><EntityName>readers</EntityName></member>"
	)
	entry := func(service, policies string) string {
		return "<member><ServiceNamespace>" + service + "</ServiceNamespace><Policies>" + policies + "</Policies></member>"
	}
	walk(t, s, []step{
		{op, p("Arn", annARN, "ServiceNamespaces.member.1", "kms", "ServiceNamespaces.member.2", "iam", "ServiceNamespaces.member.3", "s3"),
			"<" + op + "Result><PoliciesGrantingServiceAccess>" + entry("kms", anns+admin+groups) + entry("iam", own+admin) + entry("s3", admin) + "</PoliciesGrantingServiceAccess>" + truncated + "</" + op + "Result>"},
		{op, p("Arn", "arn:aws:iam::111122223333:group/readers", "ServiceNamespaces.member.1", "iam"),
			"<" + op + "Result><PoliciesGrantingServiceAccess>" + entry("iam", "") + "</PoliciesGrantingServiceAccess>" + truncated + "</" + op + "Result>"},
		{op, p("Arn", "arn:aws:iam::444455556666:user/eve", "ServiceNamespaces.member.1", "iam"), "NoSuchEntity: The entity arn:aws:iam::444455556666:user/eve cannot be found."},
	})
	params := p("Arn", annARN)
	for n := range 150 {
		params = append(params, fmt.Sprintf("ServiceNamespaces.member.%d", n+1), fmt.Sprint("service", n))
	}
	pages := everyPage(t, s, op, params)
	if len(pages) != 2 || strings.Count(strings.Join(pages, ""), "<ServiceNamespace>") != 150 || !strings.Contains(pages[1], ">service100<") {
		t.Errorf("%d pages", len(pages))
	}
}

func TestContextKeysOfBoundaries(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	boundary := s.NewManagedPolicy(t, testkit.Account, "Limit", allow(`"*"`, "*", `,"Condition":{"Null":{"aws:SourceIp":"false"}}`))
	for _, kind := range []fsm.IdentityKind{fsm.KindUser, fsm.KindRole} {
		bounded := s.NewIdentity(t, kind, testkit.Account, "bounded")
		s.Change(t, bounded.ID, func(i *fsm.Identity) { i.Boundary = boundary })
		if got := ask(t, s, testkit.Root, "GetContextKeysForPrincipalPolicy", "PolicySourceArn", bounded.ARN()); !strings.Contains(got, "aws:SourceIp") {
			t.Errorf("%s: got %s", bounded.ARN(), got)
		}
	}
}
