package iamapi_test

import (
	"fmt"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// A retry of a call that removed or renamed what it was on succeeds as the call did, although
// the path or the tags by which the caller was allowed it cannot be seen any more.
func TestRepeatsOfRemovals(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	const account = "arn:aws:iam::111122223333:"
	byPath, _ := s.NewUser(t, testkit.Account, "bypath", `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"iam:*",
		"Resource":["`+account+`user/eng/*","`+account+`role/eng/*","`+account+`group/eng/*","`+account+`policy/eng/*","`+account+`instance-profile/eng/*"]}}`)
	byTag, _ := s.NewUser(t, testkit.Account, "bytag", `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"iam:*","Resource":"*","Condition":{"StringEquals":{"aws:ResourceTag/team":"eng"}}}}`)
	trust := trusting(testkit.Account, "")
	must := func(op string, params ...string) {
		t.Helper()
		if a := s.Raw(t, testkit.Root, "iam", op, form(params...)); a.Refusal != nil {
			t.Fatalf("%s: %v", op, a.Refusal)
		}
	}
	tag := []string{"Tags.member.1.Key", "team", "Tags.member.1.Value", "eng"}
	for _, name := range []string{"path", "tag"} {
		must("CreateUser", append(tag, "UserName", name, "Path", "/eng/")...)
		must("CreateRole", append(tag, "RoleName", name, "Path", "/eng/", "AssumeRolePolicyDocument", trust)...)
		must("CreatePolicy", append(tag, "PolicyName", name, "Path", "/eng/", "PolicyDocument", allowKMS)...)
		must("CreateInstanceProfile", append(tag, "InstanceProfileName", name, "Path", "/eng/")...)
	}
	must("CreateGroup", "GroupName", "old", "Path", "/eng/")
	must("CreateGroup", "GroupName", "gone", "Path", "/eng/")
	for i, c := range []struct {
		who    testkit.Caller
		op     string
		params []string
	}{
		{byPath, "DeleteUser", []string{"UserName", "path"}},
		{byPath, "DeleteRole", []string{"RoleName", "path"}},
		{byPath, "DeletePolicy", []string{"PolicyArn", account + "policy/eng/path"}},
		{byPath, "DeleteInstanceProfile", []string{"InstanceProfileName", "path"}},
		{byTag, "DeleteInstanceProfile", []string{"InstanceProfileName", "tag"}},
		{byPath, "DeleteGroup", []string{"GroupName", "gone"}},
		{byPath, "UpdateGroup", []string{"GroupName", "old", "NewGroupName", "new"}},
		{byTag, "DeleteUser", []string{"UserName", "tag"}},
		{byTag, "DeleteRole", []string{"RoleName", "tag"}},
		{byTag, "DeletePolicy", []string{"PolicyArn", account + "policy/eng/tag"}},
	} {
		for _, when := range []string{"first", "again"} {
			if a := s.Raw(t, c.who.As(c.op), "iam", c.op, form(c.params...)); a.Refusal != nil {
				t.Errorf("%s %v, %s: %v", c.op, c.params, when, a.Refusal)
			}
			must("CreateUser", "UserName", fmt.Sprint("other", i, when)) // unrelated changes continue
		}
	}
}

// When the leader's answer to a node is lost, the node's next attempt gets the same one.
func TestAnswersToRepeatedForwards(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	ask(t, s, testkit.Root, "CreateRole", "RoleName", "App", "Path", "/svc/", "AssumeRolePolicyDocument", trustRoot)
	for _, c := range []step{
		{"UpdateRole", p("RoleName", "app", "MaxSessionDuration", "7200"), "<UpdateRoleResult></UpdateRoleResult>"},
		{"UpdateRoleDescription", p("RoleName", "app", "Description", "new"), "<UpdateRoleDescriptionResult><Role>" + app + shownTrust(rootShown) +
			"<Description>new</Description><MaxSessionDuration>7200</MaxSessionDuration><RoleLastUsed></RoleLastUsed></Role></UpdateRoleDescriptionResult>"},
	} {
		applied := 0
		s.Lost = func(fsm.Command) error {
			applied++
			return awstypes.ErrOutcomeUnknown
		}
		if got := masked(ask(t, s, testkit.Root, c.op, c.params...)); got != c.want || applied != 1 {
			t.Errorf("%s, applied %d times:\ngot  %s\nwant %s", c.op, applied, got, c.want)
		}
	}
}
