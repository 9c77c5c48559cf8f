package adminapi_test

import (
	"encoding/json"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kmsd/kmsd/test/kit/testkit"
)

type obj = testkit.JSON

// uid is the local operator's in these tests.
const uid = 1000

// cluster is the resource of the actions kmsd:*.
const cluster = "arn:aws:kmsd::111122223333:cluster/6c2f4d0e-57a5-4c0b-9d1e-1a2b3c4d5e6f"

// bodies has a valid request for every operation, in the order of the paths.
var bodies = []struct{ op, body string }{
	{"GetStatus", ``},
	{"ListMembers", `{}`},
	{"RemoveMember", `{"memberId":"` + testkit.OtherMemberID + `"}`},
	{"CreateJoinToken", `{}`},
	{"ListJoinTokens", ``},
	{"RevokeJoinToken", `{"tokenId":"abcdefgh234567ij"}`},
	{"LeaveCluster", `{}`},
	{"CreateAccount", `{}`},
	{"ListAccounts", ``},
	{"GetUsage", `{"month":"2026-12"}`},
	{"GetAccountUsage", `{"month":"2026-12"}`},
	{"GetTraffic", ``},
	{"ProbeCluster", ``},
	{"SearchAudit", `{"operation":"Decrypt"}`},
	{"CloseAccount", `{"accountId":"` + testkit.OtherAccount + `"}`},
	{"PreviewAccountPurge", `{"accountId":"` + testkit.OtherAccount + `"}`},
	{"PurgeAccount", `{"accountId":"` + testkit.OtherAccount + `"}`},
	{"DeleteAccountKeys", `{"accountId":"` + testkit.OtherAccount + `"}`},
	{"ResetRootCredential", `{"accountId":"` + testkit.OtherAccount + `"}`},
	{"GetBackup", ``},
	{"ConfirmBackup", `{"receipt":"1:1:1:cluster"}`},
	{"RestoreKey", `{"key":"` + emptyKey + `"}`},
	{"AgreeToRestoreKey", `{"keyArn":"arn:aws:kms:us-east-1:` + testkit.Account + `:key/1234abcd-12ab-34cd-56ef-1234567890ab"}`},
	{"SetBackupRecipients", `{"recipients":["age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"]}`},
	{"StageBackup", `{"restore":"` + testkit.OtherMemberID + `","part":0,"records":"eA=="}`},
	{"RestoreBackup", `{"restore":"` + testkit.OtherMemberID + `","parts":1,"seen":9000000}`},
	{"SetRecoveryRecipient", `{"recipient":"age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"}`},
	{"RotateAuthority", `{}`},
	{"RotateRootKey", ``},
	{"ChangeSeal", `{"seals":["file:/media/kmsd/seal.key"]}`},
	{"ResumeDue", `{}`},
	{"StartStaleReads", `{"seconds":3600}`},
	{"StopStaleReads", ``},
	{"Unfence", ``},
	{"PreviewTimeRepair", `{}`},
	{"RepairTime", `{}`},
	{"GetConfig", ``},
	{"SetConfig", `{"throttle":"aws"}`},
	{"Explain", `{"principal":"111122223333","action":"kms:ListKeys","resource":"*"}`},
	{"ExplainAllowed", `{"action":"kms:ListKeys","resource":"*"}`},
	{"ListAccessFindings", ``},
	{"GetAuthority", ``},
	{"CreateKeyStore", `{"name":"archive","keys":["` + noKey + `"]}`},
	{"AgreeToResetKeyPolicy", `{"keyArn":"` + noKey + `"}`},
	{"ResetKeyPolicy", `{"keyArn":"` + noKey + `"}`},
	{"RotateManagedKeys", `{"accountId":"` + testkit.OtherAccount + `"}`},
	{"RevokeSessions", ``},
	{"ListKeyStores", ``},
	{"SetKeyStore", `{"name":"archive","rate":5}`},
	{"RotateKeyStore", `{"name":"archive"}`},
	{"DeleteKeyStore", `{"name":"archive"}`},
	{"CreateKMIPClient", `{"name":"db","role":"app","key":"` + noKey + `","csr":"x"}`},
	{"ListKMIPClients", ``},
	{"RenewKMIPClient", `{"name":"db"}`},
	{"RevokeKMIPClient", `{"name":"db"}`},
	{"GetKMIPAuthority", ``},
	{"RotateKMIPAuthority", `{"finish":true}`},
}

// noKey is the ARN of a key that does not exist.
const noKey = "arn:aws:kms:us-east-1:" + testkit.Account + ":key/1234abcd-12ab-34cd-56ef-1234567890ab"

// wantOK checks that a call succeeded.
func wantOK(t *testing.T, a testkit.Answer) {
	t.Helper()
	if a.Refusal != nil || a.Err != nil {
		t.Errorf("got %v, %v; want success", a.Refusal, a.Err)
	}
}

// wantRefusal checks code and message of a refusal.
func wantRefusal(t *testing.T, a testkit.Answer, code, message string) {
	t.Helper()
	if a.Refusal == nil || a.Refusal.Code != code || a.Refusal.Message != message {
		t.Errorf("got %v, %v; want %s: %s", a.Refusal, a.Err, code, message)
	}
}

func wantSame(t *testing.T, got, want any) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}

// parse reads a typed JSON object.
func parse(t *testing.T, text string) (v any) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &v); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return v
}
