package trailapi_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// An event is one of LookupEvents, as clients read it.
type event struct {
	EventId, EventName, ReadOnly, AccessKeyId, EventSource, Username, CloudTrailEvent string
	EventTime                                                                         float64
	Resources                                                                         []struct{ ResourceType, ResourceName string }
}

type answer struct {
	Events    []event
	NextToken string
}

// lookup asks a second later than anything before, so that no quota is in the way.
func lookup(t *testing.T, s *testkit.Solo, who testkit.Caller, body string) (answer, string) {
	t.Helper()
	s.Advance(time.Second)
	a := s.Raw(t, who, "cloudtrail", "LookupEvents", body)
	switch {
	case a.Err != nil:
		t.Fatal(a.Err)
	case a.Refusal != nil:
		return answer{}, a.Refusal.Code
	}
	var out answer
	if err := json.Unmarshal(a.Raw, &out); err != nil {
		t.Fatalf("%s: %v", a.Raw, err)
	}
	return out, ""
}

// names are the events but those of looking, which have events, too.
func (a answer) names() string {
	var out []string
	for _, e := range a.Events {
		if e.EventName != "LookupEvents" {
			out = append(out, e.EventName)
		}
	}
	return strings.Join(out, " ")
}

func by(key, value string) string {
	return fmt.Sprintf(`{"LookupAttributes":[{"AttributeKey":%q,"AttributeValue":%q}]}`, key, value)
}

// TestLookupEvents asks by every attribute, in two accounts and two Regions.
func TestLookupEvents(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	key := s.NewKey(t)
	arn := awstypes.KeyARN(testkit.Region, testkit.Account, key)
	alice, _ := s.NewUser(t, testkit.Account, "alice", `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":["kms:*","cloudtrail:LookupEvents"],"Resource":"*"}}`)
	s.MustAs(t, alice, "CreateAlias", `{"AliasName":"alias/a/b","TargetKeyId":"`+key+`"}`)
	s.Must(t, "Encrypt", `{"KeyId":"alias/a/b","Plaintext":"AA=="}`)
	s.NewKeyOf(t, testkit.Other)
	s.MustAs(t, testkit.Root.In("eu-west-1"), "ListKeys", `{}`)
	s.Advance(time.Minute)
	if _, refusal := s.Do(t, testkit.Other, "DescribeKey", `{"KeyId":"`+arn+`"}`); refusal == nil {
		t.Fatal("another account sees the key")
	}

	all, _ := lookup(t, s, testkit.Root, `{}`)
	if got, want := all.names(), "Encrypt CreateAlias CreateKey"; got != want {
		t.Fatalf("got %s, want %s", got, want)
	}
	encrypted := all.Events[0]
	want := event{
		EventId: encrypted.EventId, EventName: "Encrypt", ReadOnly: "true", AccessKeyId: testkit.AccessKey, EventSource: "kms.amazonaws.com", Username: "root",
		EventTime: float64(testkit.Began.Unix()), CloudTrailEvent: encrypted.CloudTrailEvent,
		Resources: []struct{ ResourceType, ResourceName string }{{"AWS::KMS::Key", arn}},
	}
	if diff := cmp.Diff(want, encrypted); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
	var record map[string]any
	if err := json.Unmarshal([]byte(encrypted.CloudTrailEvent), &record); err != nil || record["eventID"] != encrypted.EventId || record["kmsd"] != nil {
		t.Errorf("the event is %s: %v", encrypted.CloudTrailEvent, err)
	}
	for _, c := range []struct {
		who              testkit.Caller
		key, value, want string
	}{
		{testkit.Root, "EventId", encrypted.EventId, "Encrypt"},
		{testkit.Root, "EventName", "CreateKey", "CreateKey"},
		{testkit.Root, "EventName", "createkey", ""},
		{testkit.Root, "ReadOnly", "false", "CreateAlias CreateKey"},
		{testkit.Root, "Username", "alice", "CreateAlias"},
		{testkit.Root, "Username", "root", "Encrypt CreateKey"},
		{testkit.Root, "ResourceType", "AWS::KMS::Key", "Encrypt CreateAlias CreateKey"},
		{testkit.Root, "ResourceName", arn, "Encrypt CreateAlias CreateKey"},
		{testkit.Root, "ResourceName", key, "Encrypt CreateAlias CreateKey"},
		{testkit.Root, "ResourceName", "alias/a/b", "CreateAlias"},
		{testkit.Root, "EventSource", "kms.amazonaws.com", "Encrypt CreateAlias CreateKey"},
		{testkit.Root, "EventSource", "iam.amazonaws.com", ""},
		{testkit.Root, "AccessKeyId", alice.AccessKey, "CreateAlias"},
		{alice, "AccessKeyId", alice.AccessKey, "CreateAlias"},
		{testkit.Other, "ResourceType", "AWS::KMS::Key", "CreateKey"},
		{testkit.Other, "ResourceName", arn, ""},
		{testkit.Other, "EventId", encrypted.EventId, ""},
		{testkit.Root.In("eu-west-1"), "ReadOnly", "true", "ListKeys"},
	} {
		got, refusal := lookup(t, s, c.who, by(c.key, c.value))
		if got.names() != c.want || refusal != "" {
			t.Errorf("%s %s: got %q %s, want %q", c.key, c.value, got.names(), refusal, c.want)
		}
	}
}

// TestLookupOfIAM finds what IAM and STS did by the names in their parameters and answers.
func TestLookupOfIAM(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	created := s.Raw(t, testkit.Root, "iam", "CreateUser", "UserName=bob")
	if created.Refusal != nil {
		t.Fatal(created.Refusal)
	}
	made := string(s.Raw(t, testkit.Root, "iam", "CreateAccessKey", "UserName=bob").Raw)
	_, id, _ := strings.Cut(made, "<AccessKeyId>")
	id, _, _ = strings.Cut(id, "<")
	for value, want := range map[string]string{"bob": "CreateAccessKey CreateUser", id: "CreateAccessKey"} {
		if got, _ := lookup(t, s, testkit.Root.In("us-east-1"), by("ResourceName", value)); got.names() != want {
			t.Errorf("%s: got %q, want %q", value, got.names(), want)
		}
	}
	got, _ := lookup(t, s, testkit.Root.In("us-east-1"), by("ResourceType", "AWS::IAM::AccessKey"))
	if len(got.Events) != 1 || len(got.Events[0].Resources) != 2 || got.Events[0].Resources[1].ResourceName != id {
		t.Errorf("got %+v, want the access key %s", got, id)
	}
}

// TestLookupTimes finds events up to the bounds, and no older ones than 90 days.
func TestLookupTimes(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	s.Must(t, "ListKeys", `{}`)
	began := testkit.Began.Unix()
	s.Advance(10 * time.Second)
	s.Must(t, "ListAliases", `{}`)
	for bounds, want := range map[string]string{
		fmt.Sprintf(`{"StartTime":%d}`, began):                           "ListAliases ListKeys",
		fmt.Sprintf(`{"StartTime":%d.5}`, began):                         "ListAliases ListKeys",
		fmt.Sprintf(`{"StartTime":%d}`, began+1):                         "ListAliases",
		fmt.Sprintf(`{"EndTime":%d}`, began+9):                           "ListKeys",
		fmt.Sprintf(`{"EndTime":%d,"StartTime":%[1]d}`, began+10):        "ListAliases",
		fmt.Sprintf(`{"StartTime":%d,"EndTime":%d}`, began-100, began-1): "",
		`{"EndTime":0}`: "",
	} {
		if got, refusal := lookup(t, s, testkit.Root, bounds); got.names() != want || refusal != "" {
			t.Errorf("%s: got %q %s, want %q", bounds, got.names(), refusal, want)
		}
	}
	s.Advance(90*24*time.Hour - time.Minute)
	if got, _ := lookup(t, s, testkit.Root, by("EventName", "ListKeys")); got.names() != "ListKeys" {
		t.Errorf("after less than 90 days: got %q", got.names())
	}
	s.Advance(time.Minute)
	if got, _ := lookup(t, s, testkit.Root, by("EventName", "ListKeys")); got.names() != "" {
		t.Errorf("after 90 days: got %q", got.names())
	}
}

// TestLookupPages follows tokens while events come in. The events that were there at first come
// once each, and later ones not at all.
func TestLookupPages(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	for i := range 23 {
		s.Must(t, "ListAliases", `{}`)
		if i%5 == 0 {
			s.Advance(time.Second)
		}
	}
	first, _ := lookup(t, s, testkit.Root, by("EventName", "ListAliases"))
	var want, got []string
	for _, e := range first.Events {
		want = append(want, e.EventId)
	}
	body, token := strings.TrimSuffix(by("EventName", "ListAliases"), "}")+`,"MaxResults":4`, ""
	for range 10 {
		page, refusal := lookup(t, s, testkit.Root, body+token+"}")
		if refusal != "" {
			t.Fatal(refusal)
		}
		for _, e := range page.Events {
			got = append(got, e.EventId)
		}
		if page.NextToken == "" {
			break
		}
		token = `,"NextToken":"` + page.NextToken + `"`
		s.Must(t, "ListAliases", `{}`)
	}
	if len(want) != 23 || !slices.Equal(got, want) {
		t.Errorf("got %d events\n%q\nwant 23\n%q", len(got), got, want)
	}
	for name, refused := range map[string]string{
		"another question":  strings.Replace(body, "ListAliases", "ListKeys", 1) + token + "}",
		"another time":      body + token + `,"StartTime":1}`,
		"no token":          `{"NextToken":"x"}`,
		"an empty token":    `{"NextToken":""}`,
		"a token cut short": body + token[:len(token)-20] + `"}`,
	} {
		if _, refusal := lookup(t, s, testkit.Root, refused); refusal != "InvalidNextTokenException" {
			t.Errorf("%s: got %q", name, refusal)
		}
	}
	if _, refusal := lookup(t, s, testkit.Other, body+token+"}"); refusal != "InvalidNextTokenException" {
		t.Errorf("another account's token: got %q", refusal)
	}
}

func TestLookupRefusals(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	long := strings.Repeat("_", 1000)
	for _, c := range []struct{ body, want string }{
		{by("EventName", long), ""},
		{by("EventName", long+"x"), "InvalidLookupAttributesException"},
		{by("EventName", ""), "InvalidLookupAttributesException"},
		{by("Eventname", "x"), "InvalidLookupAttributesException"},
		{`{"LookupAttributes":[{"AttributeKey":"EventName","AttributeValue":"x"},{"AttributeKey":"EventName","AttributeValue":"y"}]}`, ""},
		{by("ReadOnly", "True"), "InvalidLookupAttributesException"},
		{by("ReadOnly", "0"), "InvalidLookupAttributesException"},
		{fmt.Sprintf(`{"StartTime":%d}`, testkit.Began.Unix()+3600), "InvalidTimeRangeException"},
		{fmt.Sprintf(`{"StartTime":%d,"EndTime":%d}`, testkit.Began.Unix(), testkit.Began.Unix()+3600), ""},
		{`{"LookupAttributes":[{"AttributeKey":"EventName"}]}`, "ValidationException"},
		{`{"StartTime":2,"EndTime":1}`, "InvalidTimeRangeException"},
		{`{"MaxResults":0}`, "InvalidMaxResultsException"},
		{`{"MaxResults":51}`, "InvalidMaxResultsException"},
		{`{"MaxResults":50}`, ""},
		{`{"EventCategory":"insight"}`, ""},
		{`{"EventCategory":"data"}`, "InvalidEventCategoryException"},
		{`[]`, "SerializationException"},
	} {
		if _, got := lookup(t, s, testkit.Root, c.body); got != c.want {
			t.Errorf("%s: got %q, want %q", c.body, got, c.want)
		}
	}
	nobody, _ := s.NewUser(t, testkit.Account, "nobody", `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"kms:*","Resource":"*"}}`)
	if _, got := lookup(t, s, nobody, `{}`); got != "AccessDeniedException" {
		t.Errorf("without the permission: got %q", got)
	}
}

// TestLookupRate allows two calls a second for each account and Region.
func TestLookupRate(t *testing.T) {
	t.Parallel()
	s := testkit.StartWith(t, &fsm.Config{})
	call := func(who testkit.Caller) string {
		if a := s.Raw(t, who, "cloudtrail", "LookupEvents", `{}`); a.Refusal != nil {
			return a.Refusal.Code
		}
		return ""
	}
	for i, c := range []struct {
		who  testkit.Caller
		want string
	}{
		{testkit.Root, ""}, {testkit.Root, ""}, {testkit.Root, "ThrottlingException"}, {testkit.Other, ""}, {testkit.Root.In("eu-west-1"), ""},
	} {
		if got := call(c.who); got != c.want {
			t.Errorf("call %d: got %q, want %q", i, got, c.want)
		}
	}
	s.Advance(500 * time.Millisecond)
	if got := call(testkit.Root); got != "" {
		t.Errorf("half a second later: got %q", got)
	}
}
