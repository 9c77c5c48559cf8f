package iamapi_test

import (
	"reflect"
	"testing"

	"github.com/kmsd/kmsd/test/kit/testkit"
)

// The audit record of AssumeRole shows the role and the tags inherited from the previous session,
// and also appears in the trail of the role's account. A denial appears only in the caller's trail
// and names no role (AWS IAM: "Logging IAM and AWS STS API calls with AWS CloudTrail").
func TestAssumeRoleRecords(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	alice, id := s.NewUser(t, testkit.Account, "alice", allowAssume)
	first := role(t, s, testkit.Account, "First", trusting(id, ""), allowAssume)
	const there = "arn:aws:iam::444455556666:role/There"
	role(t, s, testkit.OtherAccount, "There", trusting(first.ID, ""), allowKMS)
	own := s.Raw(t, alice, "sts", "AssumeRole", form("RoleArn", first.ARN(), "RoleSessionName", "one",
		"Tags.member.1.Key", "Department", "Tags.member.1.Value", "Engineering", "Tags.member.2.Key", "other", "Tags.member.2.Value", "x", "TransitiveTagKeys.member.1", "Department"))
	textOf(t, own)
	rec := s.Record(t, own)
	want := []any{testkit.JSON{"accountId": testkit.Account, "type": "AWS::IAM::Role", "ARN": first.ARN()}}
	if !reflect.DeepEqual(rec["resources"], want) || rec["requestParameters"].(testkit.JSON)["incomingTransitiveTags"] != nil {
		t.Errorf("a role of the caller's account: %v", rec)
	}

	session, refusal := call(t, s, alice, "AssumeRole", "RoleArn", first.ARN(), "RoleSessionName", "one",
		"Tags.member.1.Key", "Department", "Tags.member.1.Value", "Engineering", "TransitiveTagKeys.member.1", "Department")
	if refusal != "" {
		t.Fatal(refusal)
	}
	chained := s.Raw(t, session.caller(), "sts", "AssumeRole", form("RoleArn", there, "RoleSessionName", "two"))
	textOf(t, chained)
	recs := s.RecordsOf(t, chained.RequestID)
	if len(recs) != 2 {
		t.Fatalf("%d records of a role of another account: %v", len(recs), recs)
	}
	want = []any{testkit.JSON{"accountId": testkit.OtherAccount, "type": "AWS::IAM::Role", "ARN": there}}
	for i, account := range []string{testkit.Account, testkit.OtherAccount} {
		tags := recs[i]["requestParameters"].(testkit.JSON)["incomingTransitiveTags"]
		if recs[i]["recipientAccountId"] != account || !reflect.DeepEqual(recs[i]["resources"], want) || !reflect.DeepEqual(tags, testkit.JSON{"Department": "Engineering"}) {
			t.Errorf("the record for %s: %v", account, recs[i])
		}
	}
	if recs[0]["sharedEventID"] == nil || recs[0]["sharedEventID"] != recs[1]["sharedEventID"] || recs[0]["eventID"] == recs[1]["eventID"] {
		t.Errorf("the ids: %v", recs)
	}
	if who := recs[1]["userIdentity"].(testkit.JSON); who["type"] != "AWSAccount" || who["accountId"] != testkit.Account {
		t.Errorf("the caller in the other account's record: %v", who)
	}

	refused := s.Raw(t, alice, "sts", "AssumeRole", form("RoleArn", there, "RoleSessionName", "two"))
	if rec := s.Record(t, refused); refused.Refusal == nil || rec["resources"] != nil || rec["recipientAccountId"] != testkit.Account {
		t.Errorf("a refusal: %v", rec)
	}
}
