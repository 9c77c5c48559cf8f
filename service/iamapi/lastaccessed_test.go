package iamapi_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// apiUser makes a user as callers do, with an id as real ones have, and returns its access key.
func apiUser(t *testing.T, s *testkit.Solo, name string, policies ...string) (who testkit.Caller, id string) {
	t.Helper()
	id = between(t, ask(t, s, testkit.Root, "CreateUser", "UserName", name), "UserId")
	for i, policy := range policies {
		ask(t, s, testkit.Root, "PutUserPolicy", "UserName", name, "PolicyName", fmt.Sprint("inline", i), "PolicyDocument", policy)
	}
	return testkit.Caller{AccessKey: between(t, ask(t, s, testkit.Root, "CreateAccessKey", "UserName", name), "AccessKeyId"), Region: testkit.Region}, id
}

// accessJob starts a job and returns its id.
func accessJob(t *testing.T, s *testkit.Solo, params ...string) string {
	t.Helper()
	id := between(t, ask(t, s, testkit.Root, "GenerateServiceLastAccessedDetails", params...), "JobId")
	if len(id) != 36 {
		t.Errorf("the job's id is %q", id)
	}
	return id
}

// accesses are the services of a report, each with who called it last, where, when, and how many
// did.
func accesses(t *testing.T, answer string) (out []string) {
	t.Helper()
	for _, part := range strings.Split(between(t, answer, "ServicesLastAccessed"), "<member>")[1:] {
		line := between(t, part, "ServiceNamespace")
		if strings.Contains(part, "<LastAuthenticated>") {
			_, name, _ := strings.Cut(between(t, part, "LastAuthenticatedEntity"), "arn:aws:iam::111122223333:")
			line += " " + name + " " + between(t, part, "LastAuthenticatedRegion") + " " + between(t, part, "LastAuthenticated") + " " + between(t, part, "TotalAuthenticatedEntities")
		}
		out = append(out, line)
	}
	return out
}

// A report has the services that policies allow, with the last request of each, even a refused one.
func TestServiceLastAccessed(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	ann, annID := apiUser(t, s, "ann", allow(`["kms:List*","iam:GetUser"]`, "*", ""))
	bob, bobID := apiUser(t, s, "bob")
	_, idleID := apiUser(t, s, "idle")
	shared := between(t, ask(t, s, testkit.Root, "CreatePolicy", "PolicyName", "Shared", "PolicyDocument", allow(`["kms:*","sts:*"]`, "*", "")), "Arn")
	ask(t, s, testkit.Root, "CreateGroup", "GroupName", "staff")
	for _, name := range []string{"ann", "bob", "idle"} {
		ask(t, s, testkit.Root, "AddUserToGroup", "GroupName", "staff", "UserName", name)
	}
	ask(t, s, testkit.Root, "AttachUserPolicy", "UserName", "idle", "PolicyArn", shared)
	ask(t, s, testkit.Root, "AttachGroupPolicy", "GroupName", "staff", "PolicyArn", shared)
	s.Call(t, ann.In("eu-west-1"), "ListKeys", `{}`)
	s.Advance(time.Hour)
	ask(t, s, ann, "ListUsers")
	s.Advance(time.Hour)
	s.Call(t, bob, "ListKeys", `{}`)
	s.Advance(time.Hour)

	const arn = "arn:aws:iam::111122223333:"
	const annKMS, bobKMS = "kms user/ann eu-west-1 2026-11-24T12:00:00Z 1", "kms user/bob us-east-1 2026-11-24T14:00:00Z 2"
	for of, want := range map[string]string{
		"user/ann":      "iam user/ann us-east-1 2026-11-24T13:00:00Z 1, " + annKMS + ", sts",
		"user/idle":     "kms, sts",
		"group/staff":   bobKMS + ", sts",
		"policy/Shared": bobKMS + ", sts",
	} {
		if got := strings.Join(accesses(t, ask(t, s, testkit.Root, "GetServiceLastAccessedDetails", "JobId", accessJob(t, s, "Arn", arn+of))), ", "); got != want {
			t.Errorf("%s:\ngot  %s\nwant %s", of, got, want)
		}
	}
	job := accessJob(t, s, "Arn", arn+"user/idle", "Granularity", "ACTION_LEVEL")
	walk(t, s, []step{{"GetServiceLastAccessedDetails", p("JobId", job, "MaxItems", "1"), "<GetServiceLastAccessedDetailsResult><JobStatus>COMPLETED</JobStatus><JobType>ACTION_LEVEL</JobType>" +
		"<JobCreationDate>2026-11-24T15:00:00Z</JobCreationDate><ServicesLastAccessed><member><ServiceName>AWS Key Management Service</ServiceName><ServiceNamespace>kms</ServiceNamespace></member></ServicesLastAccessed>" +
		"<JobCompletionDate>2026-11-24T15:00:00Z</JobCompletionDate><IsTruncated>true</IsTruncated><Marker>" +
		between(t, ask(t, s, testkit.Root, "GetServiceLastAccessedDetails", "JobId", job, "MaxItems", "1"), "Marker") + "</Marker></GetServiceLastAccessedDetailsResult>"}})

	members := ask(t, s, testkit.Root, "GetServiceLastAccessedDetailsWithEntities", "JobId", accessJob(t, s, "Arn", arn+"group/staff"), "ServiceNamespace", "kms")
	entity := func(name, id, used string) string {
		return "<member><EntityInfo><Arn>" + arn + "user/" + name + "</Arn><Name>" + name + "</Name><Type>USER</Type><Id>" + id + "</Id><Path>/</Path></EntityInfo>" + used + "</member>"
	}
	if want := "<EntityDetailsList>" + entity("bob", bobID, "<LastAuthenticated>2026-11-24T14:00:00Z</LastAuthenticated>") +
		entity("ann", annID, "<LastAuthenticated>2026-11-24T12:00:00Z</LastAuthenticated>") + entity("idle", idleID, "") + "</EntityDetailsList>"; !strings.Contains(members, want) {
		t.Errorf("the group's members: got %s, want %s", members, want)
	}
	s.Advance(401 * 24 * time.Hour)
	if got := accesses(t, ask(t, s, testkit.Root, "GetServiceLastAccessedDetails", "JobId", job)); strings.Join(got, ", ") != "kms, sts" {
		t.Errorf("after the time for which uses are shown: got %q", got)
	}
}

// The id of a job opens no report to those who could not have started it.
func TestServiceLastAccessedJobs(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	apiUser(t, s, "ann")
	job := accessJob(t, s, "Arn", annARN)
	const unknown = "examplef-1305-c245-eba4-71fe298bcda7"
	walk(t, s, []step{
		{"GenerateServiceLastAccessedDetails", p("Arn", annARN+"2"), "NoSuchEntity: The entity " + annARN + "2 cannot be found."},
		{"GenerateServiceLastAccessedDetails", p("Arn", "this is no ARN at all"), "InvalidInput: ARN this is no ARN at all is not valid."},
		{"GenerateServiceLastAccessedDetails", p("Arn", "arn:aws:iam::111122223333:policy/None"), "NoSuchEntity: Policy arn:aws:iam::111122223333:policy/None was not found."},
		{"GetServiceLastAccessedDetails", p("JobId", unknown), "NoSuchEntity: The job " + unknown + " cannot be found."},
		{"GetServiceLastAccessedDetailsWithEntities", p("JobId", strings.ToUpper(job), "ServiceNamespace", "kms"), "NoSuchEntity: The job " + strings.ToUpper(job) + " cannot be found."},
	})
	if got := ask(t, s, testkit.Other, "GetServiceLastAccessedDetails", "JobId", job); !strings.HasPrefix(got, "NoSuchEntity: ") {
		t.Errorf("another account: got %s", got)
	}
	bob, _ := apiUser(t, s, "bob", allow(`"iam:Get*"`, "*", ""), allow(`"iam:*"`, "arn:aws:iam::111122223333:user/bob", ""))
	if got := ask(t, s, bob, "GetServiceLastAccessedDetails", "JobId", job); !strings.HasPrefix(got, "AccessDeniedException: ") || !strings.Contains(got, "iam:GenerateServiceLastAccessedDetails on resource: "+annARN) {
		t.Errorf("another user's job: got %s", got)
	}
	own := accessJob(t, s, "Arn", "arn:aws:iam::111122223333:user/bob")
	if got := ask(t, s, bob, "GetServiceLastAccessedDetails", "JobId", own); !strings.Contains(got, "<ServiceNamespace>iam</ServiceNamespace>") {
		t.Errorf("about the user itself: got %s", got)
	}
	aws := accessJob(t, s, "Arn", adminARN)
	if got := accesses(t, ask(t, s, testkit.Root, "GetServiceLastAccessedDetails", "JobId", aws)); len(got) != 8 {
		t.Errorf("an administrator's services are %q", got)
	}
}

// A report about more users than one call should read is refused.
func TestServiceLastAccessedIsBounded(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	group := s.NewIdentity(t, fsm.KindGroup, testkit.Account, "staff")
	s.ApplyAll(t, 5001, func(i int) fsm.Args {
		return fsm.CreateIdentity{Identity: fsm.Identity{
			ID: fmt.Sprintf("AIDA%017d", i), Kind: fsm.KindUser, Account: testkit.Account, Name: fmt.Sprint("user", i), Path: "/", Groups: []string{group.ID},
		}}
	})
	walk(t, s, []step{{"GenerateServiceLastAccessedDetails", p("Arn", "arn:aws:iam::111122223333:group/staff"), "InvalidInput: The report would cover more than 5000 users and roles."}})
}
