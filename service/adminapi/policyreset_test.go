package adminapi_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

func keyBody(arn string) string { return `{"keyArn":"` + arn + `"}` }

// lockedKey returns the ARN of a key whose policy names only a deleted user.
func lockedKey(t *testing.T, s *testkit.Solo, root testkit.Caller) string {
	t.Helper()
	key := s.MustAs(t, root, "CreateKey", obj{})["KeyMetadata"].(obj)
	wantOK(t, s.Raw(t, root, "iam", "CreateUser", "UserName=gone"))
	s.MustAs(t, root, "PutKeyPolicy", obj{"KeyId": key["Arn"], "BypassPolicyLockoutSafetyCheck": true, "Policy": fmt.Sprintf(
		`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"AWS":"arn:aws:iam::%s:user/gone"},"Action":"kms:*","Resource":"*"}}`,
		key["AWSAccountId"])})
	wantOK(t, s.Raw(t, root, "iam", "DeleteUser", "UserName=gone"))
	return key["Arn"].(string)
}

func wantRefusalCode(t *testing.T, a testkit.Answer, code string) {
	t.Helper()
	if a.Refusal == nil || a.Refusal.Code != code {
		t.Errorf("got %v, %v; want %s", a.Refusal, a.Err, code)
	}
}

func TestResetKeyPolicy(t *testing.T) {
	t.Parallel()
	s, owner := start(t), testkit.Other.In("eu-west-1")
	key := lockedKey(t, s, owner)
	agree := func(who testkit.Caller) testkit.Answer { return s.Admin(t, who, "AgreeToResetKeyPolicy", keyBody(key)) }
	reset := func(who testkit.Caller) testkit.Answer { return s.Admin(t, who, "ResetKeyPolicy", keyBody(key)) }

	administrator, _ := s.NewUser(t, testkit.OtherAccount, "administrator", everything)
	wantRefusalCode(t, agree(administrator), awstypes.CodeAccessDenied)
	wantRefusalCode(t, agree(testkit.Root), awstypes.CodeNotFound)
	wantRefusalCode(t, reset(testkit.Root), awstypes.CodeConflict)
	wantRefusalCode(t, s.Admin(t, testkit.Root, "ResetKeyPolicy", `{"keyArn":"`+key+`","withoutOwner":true}`), awstypes.CodeSerialization)

	wantOK(t, agree(owner.As("agreement")))
	if account, _ := s.Machine.View().Account(testkit.OtherAccount); account.Agreed(key, 0) != 0 {
		t.Error("the agreement also allows a restore")
	}
	restorer, _ := s.NewUser(t, testkit.Account, "restorer", `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":["kmsd:Restore*","kms:*"],"Resource":"*"}}`)
	wantRefusalCode(t, reset(restorer), awstypes.CodeAccessDenied)
	wantRefusalCode(t, s.Call(t, owner, "DescribeKey", obj{"KeyId": key}), awstypes.CodeAccessDenied)

	wantOK(t, reset(testkit.Root.As("reset")))
	s.MustAs(t, owner, "DescribeKey", obj{"KeyId": key})
	wantRefusalCode(t, s.Call(t, testkit.Root.In("eu-west-1"), "DescribeKey", obj{"KeyId": key}), awstypes.CodeAccessDenied)
	if !slices.ContainsFunc(recordsFor(t, s, testkit.OtherAccount), func(r obj) bool {
		return r["eventName"] == "ResetKeyPolicy" && r["errorCode"] == nil && r["awsRegion"] == "eu-west-1"
	}) {
		t.Error("the account has no record of the reset")
	}

	wantOK(t, reset(testkit.Root.As("reset"))) // retries change nothing
	wantOK(t, agree(owner.As("agreement")))
	wantRefusalCode(t, reset(testkit.Root), awstypes.CodeConflict)
}

// The operator account's own keys need an agreement too.
func TestResetNeedsAValidAgreement(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"to a restore", "for another key", "expired", "rolled back", "in a new cluster"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := start(t)
			body, another := keyBody(lockedKey(t, s, testkit.Root)), keyBody(testkit.ARN(s.NewKey(t)))
			call := func(op, body string) { t.Helper(); wantOK(t, s.Admin(t, testkit.Root, op, body)) }
			switch name {
			case "to a restore":
				call("AgreeToRestoreKey", body)
			case "expired":
				call("AgreeToResetKeyPolicy", body)
				s.Advance(72 * time.Hour)
			case "rolled back":
				call("AgreeToResetKeyPolicy", body)
				backup := s.Machine.Snapshot()
				call("ResetKeyPolicy", body)
				parts, _ := stage(t, s, backup, s.Keyring)
				call("RestoreBackup", fmt.Sprintf(`{"restore":%q,"parts":%d,"seen":%d}`, testkit.OtherMemberID, parts, s.Machine.Index()))
			case "in a new cluster":
				call("AgreeToResetKeyPolicy", body)
				s.RestoreFromBackup(t)
			}
			wantRefusalCode(t, s.Admin(t, testkit.Root, "ResetKeyPolicy", body), awstypes.CodeConflict)
			call("AgreeToResetKeyPolicy", another)
			wantRefusalCode(t, s.Admin(t, testkit.Root, "ResetKeyPolicy", body), awstypes.CodeConflict)
			call("AgreeToResetKeyPolicy", body)
			call("ResetKeyPolicy", body)
		})
	}
}

func TestResetOfManagedKey(t *testing.T) {
	t.Parallel()
	s := start(t)
	key := s.Must(t, "DescribeKey", obj{"KeyId": "alias/aws/ssm"})["KeyMetadata"].(obj)["Arn"].(string)
	for _, op := range []string{"AgreeToResetKeyPolicy", "ResetKeyPolicy"} {
		wantRefusalCode(t, s.Admin(t, testkit.Root, op, keyBody(key)), awstypes.CodeUnsupportedOperation)
	}
}

// Members that run 6c52dfa could not decode an account that has agreed.
func TestResetWaitsForTheUpgrade(t *testing.T) {
	t.Parallel()
	s, old := start(t), testkit.StartInVersion(t, fsm.VersionKeyRecovery-1)
	body := keyBody(testkit.ARN(s.NewKey(t)))
	wantRefusalCode(t, old.Admin(t, testkit.Root, "AgreeToResetKeyPolicy", body), awstypes.CodeServiceUnavailable)
	wantOK(t, s.Admin(t, testkit.Root, "AgreeToResetKeyPolicy", body))
	part := fsm.StageState{Restore: [16]byte{1}, Records: slices.Collect(s.Machine.Snapshot().Parts())[0]}
	cmd, err := fsm.NewCommand(fsm.ReqKey{}, fsm.Meta{}, part)
	if err != nil {
		t.Fatal(err)
	}
	if got := old.Machine.Apply(old.Machine.Index()+1, cmd); got.Err == nil || got.Err.Message != "A part of the backup cannot be read." {
		t.Errorf("staging a backup with an agreement: got %+v", got)
	}
}
