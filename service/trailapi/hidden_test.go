package trailapi_test

import (
	"crypto/sha256"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

func succeed(t *testing.T, a testkit.Answer) testkit.Answer {
	t.Helper()
	if a.Refusal != nil || a.Err != nil {
		t.Fatal(a.Refusal, a.Err)
	}
	return a
}

// A padded call is found by the names in it, whether it succeeds or is refused.
func TestPaddedCallsAreFound(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	bob, _ := s.NewUser(t, testkit.Account, "bob")
	padding := strings.Repeat(" ", 103_000)
	policy := `{"Version":"2012-10-17",` + padding + `"Statement":{"Effect":"Allow","Action":"*","Resource":"*"}}`
	body := "UserName=bob&PolicyName=all&PolicyDocument=" + url.QueryEscape(policy)
	if s.Raw(t, bob, "iam", "PutUserPolicy", body).Refusal == nil {
		t.Fatal("bob has given himself permissions")
	}
	succeed(t, s.Raw(t, testkit.Root, "iam", "PutUserPolicy", body))
	got, _ := lookup(t, s, testkit.Root, by("ResourceName", "bob"))
	if got.names() != "PutUserPolicy PutUserPolicy" {
		t.Fatalf("got %q", got.names())
	}
	for _, e := range got.Events {
		if want := fmt.Sprintf(`"policyDocument":"sha256:%x length:%d"`, sha256.Sum256([]byte(policy)), len(policy)); !strings.Contains(e.CloudTrailEvent, want) {
			t.Errorf("%.2000s lacks %s", e.CloudTrailEvent, want)
		}
	}

	trust := `{"Version":"2012-10-17",` + padding + `"Statement":{"Effect":"Allow","Principal":{"AWS":"` + testkit.Account + `"},"Action":"sts:AssumeRole"}}`
	succeed(t, s.Raw(t, testkit.Root, "iam", "CreateRole", "RoleName=App&AssumeRolePolicyDocument="+url.QueryEscape(trust)))
	if got, _ := lookup(t, s, testkit.Root, by("ResourceName", "arn:aws:iam::"+testkit.Account+":role/App")); got.names() != "CreateRole" {
		t.Errorf("by the ARN in the response: got %q", got.names())
	}
}

// Calls for a Region that is not served are recorded under us-east-1, in every account.
func TestUnservedRegions(t *testing.T) {
	t.Parallel()
	s := testkit.StartWith(t, &fsm.Config{Regions: fsm.NewRegions([]string{"eu-west-1", "on-prem-1"})})
	role := s.NewIdentity(t, fsm.KindRole, testkit.OtherAccount, "App")
	s.SetTrust(t, role.ID, `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"AWS":"arn:aws:iam::`+testkit.Account+`:root"},"Action":"sts:AssumeRole"}}`)
	ann, _ := s.NewUser(t, testkit.Account, "ann", `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"*","Resource":"*"}}`)
	succeed(t, s.Raw(t, ann.In("zz-hidden-7"), "sts", "AssumeRole", "RoleSessionName=ci&RoleArn="+role.ARN()))
	succeed(t, s.Admin(t, ann.In("ap-south-1"), "ListKeyStores", `{}`))
	succeed(t, s.Raw(t, ann.In("on-prem-1"), "sts", "GetCallerIdentity", ""))
	for who, want := range map[testkit.Caller]string{
		testkit.Root: "ListKeyStores AssumeRole", testkit.Other: "AssumeRole",
		testkit.Root.In("on-prem-1"): "GetCallerIdentity", testkit.Root.In("zz-hidden-7"): "",
	} {
		if got, _ := lookup(t, s, who, `{}`); got.names() != want {
			t.Errorf("%s in %s: got %q, want %q", who.AccessKey, who.Region, got.names(), want)
		}
	}
	if n := s.CountInAuditLog(t, `"awsRegion":"zz-hidden-7"`); n != 0 {
		t.Errorf("%d records in the invented Region", n)
	}
}

// Where every Region is served, us-east-1 also shows those that AWS does not have.
func TestCustomRegions(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	hidden := testkit.Root.In("zz-hidden-7")
	s.NewKeyOf(t, hidden)
	succeed(t, s.Raw(t, hidden, "sts", "GetCallerIdentity", ""))
	s.MustAs(t, testkit.Root.In("eu-west-1"), "ListKeys", `{}`)
	for who, want := range map[testkit.Caller]string{
		testkit.Root: "GetCallerIdentity CreateKey", hidden: "GetCallerIdentity CreateKey", testkit.Root.In("eu-west-1"): "ListKeys", testkit.Other: "",
	} {
		if got, _ := lookup(t, s, who, `{}`); got.names() != want {
			t.Errorf("%s in %s: got %q, want %q", who.AccessKey, who.Region, got.names(), want)
		}
	}
}

// Events of an invented Region stay visible when the cluster stops serving it.
func TestFormerRegions(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	succeed(t, s.Raw(t, testkit.Root.In("zz-hidden-7"), "sts", "GetCallerIdentity", ""))
	succeed(t, s.Admin(t, testkit.Root, "SetConfig", `{"regions":["us-east-1"]}`))
	if got, _ := lookup(t, s, testkit.Root, by("EventName", "GetCallerIdentity")); got.names() != "GetCallerIdentity" {
		t.Errorf("got %q", got.names())
	}
}

func TestOnlyTheFirstAttributeCounts(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	s.Must(t, "ListKeys", `{}`)
	s.Must(t, "ListAliases", `{}`)
	got, refusal := lookup(t, s, testkit.Root, `{"LookupAttributes":[{"AttributeKey":"EventName","AttributeValue":"ListKeys"},{"AttributeKey":"Username","AttributeValue":"nobody"}]}`)
	if got.names() != "ListKeys" || refusal != "" {
		t.Errorf("got %q %s", got.names(), refusal)
	}
}

// What IAM creates is listed by id, ARN and name. A failure has the name of the model's exception.
func TestEventsOfIAM(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	const policy = `&PolicyDocument={"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"kms:*","Resource":"*"}}`
	for kind, more := range map[string]string{"User": "", "Group": "", "Policy": policy, "InstanceProfile": ""} {
		body := kind + "Name=x" + more
		made := string(succeed(t, s.Raw(t, testkit.Root, "iam", "Create"+kind, body)).Raw)
		element := func(name string) string {
			_, rest, _ := strings.Cut(made, "<"+name+">")
			text, _, _ := strings.Cut(rest, "<")
			return text
		}
		got, _ := lookup(t, s, testkit.Root, by("ResourceName", element("Arn")))
		if len(got.Events) != 1 {
			t.Fatalf("%s: got %q", kind, got.names())
		}
		typ := "AWS::IAM::" + kind
		want := []struct{ ResourceType, ResourceName string }{{typ, element(kind + "Id")}, {typ, element("Arn")}, {typ, "x"}}
		if diff := cmp.Diff(got.Events[0].Resources, want); diff != "" {
			t.Errorf("-got +want:\n%s", diff)
		}
		if code := s.Record(t, s.Raw(t, testkit.Root, "iam", "Create"+kind, body))["errorCode"]; code != "EntityAlreadyExistsException" {
			t.Errorf("%s again: recorded as %v", kind, code)
		}
	}
	for _, kind := range []string{"User", "Role", "Group"} {
		s.Raw(t, testkit.Root, "iam", "Get"+kind, kind+"Name=missing")
		got, _ := lookup(t, s, testkit.Root, by("EventName", "Get"+kind))
		if e := got.Events[0]; len(e.Resources) != 0 || !strings.Contains(e.CloudTrailEvent, `"errorCode":"NoSuchEntityException"`) {
			t.Errorf("got %+v", e)
		}
	}
}

func TestTokensOfSTSAreWrites(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	succeed(t, s.Raw(t, testkit.Root, "sts", "GetSessionToken", ""))
	succeed(t, s.Raw(t, testkit.Root, "sts", "GetFederationToken", "Name=guest"))
	succeed(t, s.Raw(t, testkit.Root, "sts", "GetCallerIdentity", ""))
	if got, _ := lookup(t, s, testkit.Root, by("ReadOnly", "false")); got.names() != "GetFederationToken GetSessionToken" {
		t.Errorf("got %q", got.names())
	}
}
