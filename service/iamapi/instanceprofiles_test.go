package iamapi_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

const boxARN = "arn:aws:iam::111122223333:instance-profile/eng/Box"

// profileXML is how answers show the instance profile Box.
func profileXML(roles, tags string) string {
	return "<Path>/eng/</Path><InstanceProfileName>Box</InstanceProfileName><InstanceProfileId>AIPA</InstanceProfileId><Arn>" + boxARN + "</Arn><CreateDate>2026-11-24T12:00:00Z</CreateDate><Roles>" + roles + "</Roles>" + tags
}

// The life of an instance profile and of its role.
func TestInstanceProfiles(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	const gone = "NoSuchEntity: Instance Profile Box cannot be found."
	inBox, roleBox := p("InstanceProfileName", "Box"), p("InstanceProfileName", "BOX", "RoleName", "App")
	role := "<member>" + app + shownTrust(rootShown) + "</member>"
	get := func(roles, tags string) step {
		return step{"GetInstanceProfile", inBox, "<GetInstanceProfileResult><InstanceProfile>" + profileXML(roles, tags) + "</InstanceProfile></GetInstanceProfileResult>"}
	}
	list := func(op, members string) step {
		return step{op, p("RoleName", "App"), "<" + op + "Result><InstanceProfiles>" + members + "</InstanceProfiles>" + truncated + "</" + op + "Result>"}
	}
	const inUse = "DeleteConflict: Cannot delete entity, must remove roles from instance profile first."
	walk(t, s, []step{
		{"GetInstanceProfile", inBox, gone}, {"DeleteInstanceProfile", inBox, gone}, {"AddRoleToInstanceProfile", roleBox, "NoSuchEntity: Instance Profile BOX cannot be found."},
		{"TagInstanceProfile", append(inBox, "Tags.member.1.Key", "a", "Tags.member.1.Value", "b"), gone}, {"ListInstanceProfileTags", inBox, gone},
		{"CreateInstanceProfile", append(inBox, "Path", "/eng/", "Tags.member.1.Key", "team", "Tags.member.1.Value", "a b"),
			"<CreateInstanceProfileResult><InstanceProfile>" + profileXML("", kmsTags) + "</InstanceProfile></CreateInstanceProfileResult>"},
		{"CreateInstanceProfile", p("InstanceProfileName", "bOX"), "EntityAlreadyExists: Instance Profile bOX already exists."},
		{"AddRoleToInstanceProfile", roleBox, "NoSuchEntity: The role with name App cannot be found."},
	})
	ask(t, s, testkit.Root, "CreateRole", "RoleName", "App", "Path", "/svc/", "AssumeRolePolicyDocument", trustRoot, "Description", "d")
	walk(t, s, []step{
		list("ListInstanceProfilesForRole", ""),
		{"RemoveRoleFromInstanceProfile", roleBox, "NoSuchEntity: The role with name App cannot be found."},
		{"AddRoleToInstanceProfile", roleBox, ""},
		{"AddRoleToInstanceProfile", roleBox, "LimitExceeded: Cannot exceed quota for InstanceSessionsPerInstanceProfile: 1"},
		get(role, kmsTags),
		list("ListInstanceProfilesForRole", "<member>"+profileXML(role, "")+"</member>"),
		list("ListInstanceProfiles", "<member>"+profileXML(role, "")+"</member>"),
		{"DeleteRole", p("RoleName", "App"), inUse},
		{"DeleteInstanceProfile", inBox, inUse},
		{"TagInstanceProfile", append(inBox, "Tags.member.1.Key", "team", "Tags.member.1.Value", "x"), ""},
		{"ListInstanceProfileTags", inBox, "<ListInstanceProfileTagsResult><Tags><member><Key>team</Key><Value>x</Value></member></Tags>" + truncated + "</ListInstanceProfileTagsResult>"},
		{"UntagInstanceProfile", append(inBox, "TagKeys.member.1", "team"), ""},
	})
	details := ask(t, s, testkit.Root, "GetAccountAuthorizationDetails", "Filter.member.1", "Role")
	if want := "<InstanceProfileList><member>" + profileXML(role, "") + "</member></InstanceProfileList>"; !strings.Contains(masked(details), want) {
		t.Errorf("the role's details: got %s, want %s", details, want)
	}
	walk(t, s, []step{
		{"RemoveRoleFromInstanceProfile", roleBox, ""},
		get("", ""),
		{"DeleteRole", p("RoleName", "App"), ""},
		{"DeleteInstanceProfile", inBox, ""},
		{"GetInstanceProfile", inBox, gone},
	})
}

func TestInstanceProfilePages(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	ask(t, s, testkit.Other, "CreateInstanceProfile", "InstanceProfileName", "theirs")
	for n := range 5 {
		ask(t, s, testkit.Root, "CreateInstanceProfile", "InstanceProfileName", fmt.Sprint("box", n), "Path", fmt.Sprintf("/%d/", n%2))
	}
	for items, want := range map[string]int{"2": 3, "5": 1} {
		if pages := everyPage(t, s, "ListInstanceProfiles", p("MaxItems", items)); len(pages) != want || len(arns(strings.Join(pages, ""))) != 5 {
			t.Errorf("by %s: got %d pages", items, len(pages))
		}
	}
	if got := arns(ask(t, s, testkit.Root, "ListInstanceProfiles", "PathPrefix", "/1/")); len(got) != 2 {
		t.Errorf("by path: got %q", got)
	}
}

// Adding a role also requires the permission to pass it to EC2.
func TestInstanceProfilePermissions(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	app := s.NewIdentity(t, fsm.KindRole, testkit.Account, "App")
	s.SetTrust(t, app.ID, trustRoot)
	ask(t, s, testkit.Root, "CreateInstanceProfile", "InstanceProfileName", "Box", "Path", "/eng/")
	add := p("InstanceProfileName", "Box", "RoleName", "App")
	const profiles = `"iam:*InstanceProfile*"`
	pass := func(service string) string {
		return allow(`"iam:PassRole"`, "arn:aws:iam::111122223333:role/App", `,"Condition":{"StringEquals":{"iam:PassedToService":"`+service+`"}}`)
	}
	for i, c := range []struct {
		policies []string
		op       string
		params   []string
		refused  string
	}{
		{[]string{allow(profiles, boxARN, "")}, "GetInstanceProfile", p("InstanceProfileName", "Box"), ""},
		{[]string{allow(profiles, boxARN+"2", "")}, "GetInstanceProfile", p("InstanceProfileName", "Box"), "iam:GetInstanceProfile on resource: instance profile Box"},
		{nil, "ListInstanceProfiles", nil, "iam:ListInstanceProfiles on resource: arn:aws:iam::111122223333:instance-profile/"},
		{nil, "CreateInstanceProfile", p("InstanceProfileName", "New"), "iam:CreateInstanceProfile on resource: arn:aws:iam::111122223333:instance-profile/New"},
		{[]string{allow(profiles, "*", "")}, "AddRoleToInstanceProfile", add, "iam:PassRole on resource: arn:aws:iam::111122223333:role/App"},
		{[]string{allow(profiles, "*", ""), pass("lambda.amazonaws.com")}, "AddRoleToInstanceProfile", add, "iam:PassRole on resource: arn:aws:iam::111122223333:role/App"},
		{[]string{allow(profiles, "*", ""), pass("ec2.amazonaws.com")}, "AddRoleToInstanceProfile", add, ""},
	} {
		who, _ := s.NewUser(t, testkit.Account, fmt.Sprint("user", i), c.policies...)
		got := ask(t, s, who, c.op, c.params...)
		if refused := strings.HasPrefix(got, "AccessDeniedException: "); refused != (c.refused != "") || !strings.Contains(got, c.refused) {
			t.Errorf("%s with %q: got %s", c.op, c.policies, got)
		}
	}
}
