package adminapi_test

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/testkit"
)

func kmipStatement(effect, condition string) string {
	if condition != "" {
		condition = `,"Condition":` + condition
	}
	return `{"Effect":"` + effect + `","Action":"sts:AssumeRole","Principal":{"Service":"kmip.amazonaws.com"}` + condition + `}`
}

// trust replaces the trust policy of the role "app".
func (a *kmipAccount) trust(statements string) {
	a.t.Helper()
	document := url.QueryEscape(`{"Version":"2012-10-17","Statement":[` + statements + `]}`)
	wantOK(a.t, a.Raw(a.t, a.root, "iam", "UpdateAssumeRolePolicy", "RoleName=app&PolicyDocument="+document))
}

func TestKMIPRoleMustTrustTheService(t *testing.T) {
	t.Parallel()
	a, _ := newKMIPAccounts(t)
	existing, plain := a.create("old", nil), kmipStatement("Allow", "")
	listed := func() bool {
		return slices.Contains(a.FindingCodes(t), "untrusted-kmip-client")
	}
	const message = "The trust policy of arn:aws:iam::111122223333:role/app does not allow sts:AssumeRole to the service kmip.amazonaws.com for this client."
	for _, statements := range []string{
		strings.Replace(plain, "kmip.", "ec2.", 1),
		strings.Replace(plain, "AssumeRole", "TagSession", 1),
		strings.Replace(plain, `"Service":"kmip.amazonaws.com"`, `"AWS":"111122223333"`, 1),
		plain + "," + kmipStatement("Deny", ""),
		plain + "," + kmipStatement("Deny", `{"IpAddress":{"aws:SourceIp":"10.0.0.0/8"}}`),
		kmipStatement("Allow", `{"ArnLike":{"aws:SourceArn":"arn:aws:kmsd::*:kmip-client/other"}}`),
	} {
		a.trust(statements)
		wantRefusal(t, a.call(a.root, "Create", a.creation("db", a.newPair("db"), nil)), "AccessDeniedException", message)
		wantRefusal(t, a.call(a.root, "Renew", obj{"name": "old", "csr": a.newPair("old").csr}), "AccessDeniedException", message)
		wantOK(t, a.call(a.root, "Renew", obj{"name": "old", "csr": existing.csr}))
		wantSame(t, append(a.accepted(existing), listed()), []bool{true, true})
	}
	a.trust(kmipStatement("Allow", `{"StringEquals":{"aws:SourceAccount":"111122223333"},"ArnLike":{"aws:SourceArn":"arn:aws:kmsd::*:kmip-client/*"}}`))
	a.create("db", nil)
	wantSame(t, listed(), false)
}

func TestKMIPCallsBelongToTheClientsRegion(t *testing.T) {
	t.Parallel()
	a, _ := newKMIPAccounts(t)
	users := 0
	deniedThere := func(action string) testkit.Caller {
		users++
		who, _ := a.NewUser(t, a.id, fmt.Sprint("user", users), allow("*", "*", ""),
			deny(allow(action, "*", `{"StringEquals":{"aws:RequestedRegion":"`+testkit.Region+`"}}`)))
		return who.In("eu-west-1")
	}
	free := deniedThere("s3:*")
	check := func(call func(testkit.Caller) testkit.Answer, actions ...string) {
		t.Helper()
		for _, action := range actions {
			got := call(deniedThere(action))
			if got.Refusal == nil || !strings.Contains(got.Refusal.Message, "not authorized to perform: "+action) {
				t.Fatalf("with a Deny on %s: %v", action, got.Refusal)
			}
			wantSame(t, a.Record(t, got)["awsRegion"], any(testkit.Region))
		}
		got := call(free)
		wantOK(t, got)
		wantSame(t, a.Record(t, got)["awsRegion"], any(testkit.Region))
	}
	onClient := func(verb string, body obj) func(testkit.Caller) testkit.Answer {
		return func(who testkit.Caller) testkit.Answer { return a.call(who, verb, body) }
	}
	check(onClient("Create", a.creation("db", a.newPair("db"), nil)), "kmsd:CreateKMIPClient", "iam:PassRole", "kmsd:JoinKMIPGroup")
	check(onClient("Renew", obj{"name": "db"}), "kmsd:RenewKMIPClient", "iam:PassRole", "kmsd:JoinKMIPGroup")
	check(func(who testkit.Caller) testkit.Answer {
		return a.Admin(t, who, "CreateKMIPObject", `{"client":"db","name":"key"}`)
	}, "kmip:Create")
	for operation, member := range map[string]string{"ListKMIPClients": "clients", "ListKMIPObjects": "objects"} {
		wantSame(t, len(a.Admin(t, free, operation, "").Body[member].([]any)), 1)
		wantSame(t, a.Admin(t, deniedThere("kmsd:"+operation), operation, "").Body, obj{member: []any{}})
	}
	check(onClient("Revoke", obj{"name": "db"}), "kmsd:RevokeKMIPClient")
}
