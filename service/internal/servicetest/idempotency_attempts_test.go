package servicetest_test

import (
	"context"
	"testing"
	"time"

	"github.com/fxamacker/cbor/v2"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// A cutOffNode accepts a write, and keeps the message that does not reach the leader.
type cutOffNode struct {
	*testkit.Solo
	message []byte
}

func (n *cutOffNode) Forward(_ context.Context, call []byte, _ func() bool) ([]byte, error) {
	n.message = call
	return nil, awstypes.ErrOutcomeUnknown
}

// abandon makes a call through a node that is cut off.
func abandon(t *testing.T, s *testkit.Solo, call func() testkit.Answer) *cutOffNode {
	t.Helper()
	node, leader := &cutOffNode{Solo: s}, s.Service
	s.Service = s.NewServiceWith(func(c *service.Config) { c.Cluster = node })
	defer func() { s.Service = leader }()
	if a := call(); a.Err == nil && a.Refusal == nil {
		t.Fatal("the call has succeeded")
	}
	return node
}

// deliver ends the partition.
func (n *cutOffNode) deliver(t *testing.T) {
	t.Helper()
	if _, _, err := n.Service.Execute(t.Context(), n.message); err != nil {
		t.Fatal(err)
	}
}

func attemptOf(invocation string, number uint32) testkit.Caller {
	who := testkit.Root.As(invocation)
	who.AttemptNumber = number
	return who
}

// A step is a call in which $KEY and $OTHER stand for two keys, and $ACCESS for an access key of alice.
type step struct{ service, op, body string }

// undoings are writes, each with a later call that ends its effect, and a read that tells the two apart.
var undoings = []struct{ write, end, read step }{
	{step{"kms", "EnableKey", `{"KeyId":"$KEY"}`}, step{"kms", "DisableKey", `{"KeyId":"$KEY"}`}, step{"kms", "DescribeKey", `{"KeyId":"$KEY"}`}},
	{step{"kms", "UpdateAlias", `{"AliasName":"alias/a","TargetKeyId":"$OTHER"}`},
		step{"kms", "UpdateAlias", `{"AliasName":"alias/a","TargetKeyId":"$KEY"}`}, step{"kms", "DescribeKey", `{"KeyId":"alias/a"}`}},
	{step{"kms", "CreateAlias", `{"AliasName":"alias/b","TargetKeyId":"$KEY"}`},
		step{"kms", "DeleteAlias", `{"AliasName":"alias/b"}`}, step{"kms", "ListAliases", `{"KeyId":"$KEY"}`}},
	{step{"iam", "UpdateAccessKey", "UserName=alice&AccessKeyId=$ACCESS&Status=Active"},
		step{"iam", "UpdateAccessKey", "UserName=alice&AccessKeyId=$ACCESS&Status=Inactive"}, step{"iam", "ListAccessKeys", "UserName=alice"}},
	{step{"iam", "AddUserToGroup", "UserName=alice&GroupName=staff"},
		step{"iam", "RemoveUserFromGroup", "UserName=alice&GroupName=staff"}, step{"iam", "ListGroupsForUser", "UserName=alice"}},
	{step{"secretsmanager", "CreateSecret", `{"Name":"db","SecretString":"x","ClientRequestToken":"0b0e5c1e-2f3d-4a69-8d57-5a0c5e3f9d11"}`},
		step{"secretsmanager", "DeleteSecret", `{"SecretId":"db","ForceDeleteWithoutRecovery":true}`}, step{"secretsmanager", "ListSecrets", `{}`}},
	{step{"ssm", "PutParameter", `{"Name":"p","Type":"String","Value":"x","Overwrite":true}`},
		step{"ssm", "DeleteParameter", `{"Name":"p"}`}, step{"ssm", "GetParameters", `{"Names":["p"]}`}},
}

func setUpUndoing(t *testing.T) (*testkit.Solo, func(testkit.Caller, step) testkit.Answer) {
	s := testkit.Start(t)
	key := s.NewKey(t)
	s.NewAlias(t, "alias/a", key)
	s.NewIdentity(t, fsm.KindGroup, testkit.Account, "staff")
	alice, _ := s.NewUser(t, testkit.Account, "alice")
	names := []string{"$KEY", key, "$OTHER", s.NewKey(t), "$ACCESS", alice.AccessKey}
	return s, func(who testkit.Caller, c step) testkit.Answer {
		return s.Raw(t, who, c.service, c.op, fill(c.body, names))
	}
}

// An attempt that its client has given up arrives after the call has returned, and after its effect was ended.
func TestAbandonedAttemptUndoesNothing(t *testing.T) {
	t.Parallel()
	for _, row := range undoings {
		for name, c := range map[string]struct {
			lostResponses int // attempts that were applied before the abandoned one
			hasNumbers    bool
		}{
			"first": {0, true}, "first without numbers": {0, false}, "second": {1, true}, "second without numbers": {1, false},
		} {
			t.Run(row.write.op+"/"+name, func(t *testing.T) {
				t.Parallel()
				s, call := setUpUndoing(t)
				number := uint32(0)
				attempt := func() testkit.Answer {
					if c.hasNumbers {
						number++
					}
					return call(attemptOf("one", number), row.write)
				}
				for range c.lostResponses {
					wantCode(t, attempt(), "")
				}
				node := abandon(t, s, attempt)
				wantCode(t, attempt(), "")
				written := call(testkit.Root, row.read)
				wantCode(t, call(testkit.Root, row.end), "")
				ended := call(testkit.Root, row.read)
				if string(written.Raw) == string(ended.Raw) {
					t.Fatalf("the read does not show the write: %s", ended.Raw)
				}
				node.deliver(t)
				wantSame(t, string(call(testkit.Root, row.read).Raw), string(ended.Raw))
			})
		}
	}
}

// The leader has decided the first attempt, and its command reaches the log only after the retry's.
func TestAbandonedAttemptOnTheLeader(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	key := s.NewKey(t)
	body := obj{"KeyId": key}
	s.Fault = func(fsm.Command) error {
		s.Fault = nil
		wantCode(t, s.Call(t, attemptOf("one", 2), "EnableKey", body), "")
		s.Must(t, "DisableKey", body)
		return nil
	}
	first := s.Call(t, attemptOf("one", 1), "EnableKey", body)
	wantCode(t, first, "ServiceUnavailableException")
	wantSame(t, s.Record(t, first)["errorCode"], any("ServiceUnavailableException"))
	wantSame(t, stateOf(t, s, key), awstypes.Disabled)
}

// The first attempt reaches the log while the retry is being decided. The retry succeeds without a second effect.
func TestRetryThatIsOvertaken(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	key := s.NewKey(t)
	body := obj{"KeyId": key}
	node := abandon(t, s, func() testkit.Answer { return s.Call(t, attemptOf("one", 1), "EnableKey", body) })
	s.Fault = func(fsm.Command) error {
		s.Fault = nil
		node.deliver(t)
		s.Must(t, "DisableKey", body)
		return nil
	}
	wantCode(t, s.Call(t, attemptOf("one", 2), "EnableKey", body), "")
	wantSame(t, stateOf(t, s, key), awstypes.Disabled)
}

func TestAttemptThatAProxyDeliversLate(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	key := s.NewKey(t)
	body := obj{"KeyId": key}
	wantCode(t, s.Call(t, attemptOf("one", 2), "EnableKey", body), "")
	s.Must(t, "DisableKey", body)
	wantCode(t, s.Call(t, attemptOf("one", 1), "EnableKey", body), "ServiceUnavailableException")
	wantSame(t, stateOf(t, s, key), awstypes.Disabled)

	// If that was a new call with the same ID, its client retries.
	wantCode(t, s.Call(t, attemptOf("one", 2), "EnableKey", body), "")
	wantSame(t, stateOf(t, s, key), awstypes.Enabled)
}

// The record of the first attempt expires while the second is on its way, and the third has been answered.
func TestAbandonedAttemptOutlivesTheRecord(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	create := func() testkit.Answer { return s.Call(t, testkit.Root.As("one"), "CreateKey", obj{}) }
	wantCode(t, create(), "")
	node := abandon(t, s, create)
	wantCode(t, create(), "")
	s.Advance(16 * time.Minute)
	node.deliver(t)
	wantSame(t, len(keys(t, s)), 1)
}

// Leaders of f8cddcc2 refuse a message with a field that they do not know.
func TestAttemptIsSentOnlyFromItsVersion(t *testing.T) {
	t.Parallel()
	for version, want := range map[uint32]bool{fsm.VersionAttempts - 1: false, fsm.VersionAttempts: true} {
		s := testkit.StartInVersion(t, version)
		body := obj{"KeyId": s.NewKey(t)}
		node := abandon(t, s, func() testkit.Answer { return s.Call(t, attemptOf("one", 1), "DisableKey", body) })
		var fields map[int]any
		if err := cbor.Unmarshal(node.message, &fields); err != nil {
			t.Fatal(err)
		}
		if _, got := fields[41]; got != want {
			t.Errorf("version %d: the message has the attempt: %t", version, got)
		}
	}
}
