package adminapi_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// recordsFor returns the records of an account's trail.
func recordsFor(t *testing.T, s *testkit.Solo, account string) (records []obj) {
	t.Helper()
	for _, r := range s.Records(t) {
		if r["recipientAccountId"] == account {
			records = append(records, r)
		}
	}
	return records
}

func newAccounts(t *testing.T, s *testkit.Solo, n int) {
	t.Helper()
	s.ApplyAll(t, n, func(i int) fsm.Args {
		id := fmt.Sprintf("9%011d", i)
		return fsm.CreateAccount{Account: fsm.Account{ID: id, Status: fsm.StatusActive}, AccessKey: fsm.AccessKey{
			ID: "AKIA0000" + id, Account: id, Type: awstypes.PrincipalRoot, UniqueID: id, Status: fsm.StatusActive, Secret: []byte("sealed"),
		}}
	})
}

// The account finds the reset by LookupEvents, whichever Region the operator has signed for. No other account does.
func TestResetRootIsVisibleToTheAccount(t *testing.T) {
	t.Parallel()
	s := start(t)
	newAccounts(t, s, 1)
	auditor, _ := s.NewUser(t, testkit.OtherAccount, "auditor", everything)
	a := s.Admin(t, testkit.Root.In("me-south-1"), "ResetRootCredential", `{"accountId":"`+testkit.OtherAccount+`"}`)
	wantOK(t, a)
	wantSame(t, recordsFor(t, s, testkit.OtherAccount)[0]["serviceEventDetails"], obj{
		"requestId": a.RequestID, "operator": obj{"type": "Root", "principalId": testkit.Account, "accountId": testkit.Account},
		"accountId": testkit.OtherAccount, "accessKeyId": a.Body["accessKeyId"],
	})
	if found := s.Raw(t, auditor, "cloudtrail", "LookupEvents", `{}`); !strings.Contains(string(found.Raw), `"EventName":"ResetRootCredential"`) {
		t.Errorf("LookupEvents: %s %v", found.Raw, found.Refusal)
	}
	wantSame(t, len(recordsFor(t, s, "900000000000")), 0)
}

func TestRefusedChangeLeavesNoNotice(t *testing.T) {
	t.Parallel()
	s := start(t)
	nobody, _ := s.NewUser(t, testkit.Account, "nobody")
	s.Admin(t, nobody, "CreateJoinToken", `{}`)
	s.Admin(t, testkit.Root, "SetRecoveryRecipient", `{"recipient":"age1nonsense"}`)
	wantSame(t, len(recordsFor(t, s, testkit.OtherAccount)), 0)
}

// Every account learns that the routes were replaced, and sees only those of its own custom key stores.
func TestNoticeOfRoutes(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.Apply(t, fsm.CreateCustomStore{Store: fsm.CustomKeyStore{
		Account: testkit.OtherAccount, Region: testkit.Region, ID: "cks-1234567890abcdef0", Name: "store", Endpoint: "https://a.example",
		Path: "/kms/xks/v1", AccessKeyID: "ABCDE12345670EXAMPLE", Secret: []byte("sealed"), State: "DISCONNECTED",
	}})
	wantOK(t, s.Admin(t, testkit.Root, "SetConfig", `{"keysPerRegion":1,"xksRoutes":[{"name":"a.example","addresses":["192.0.2.1:443"]},{"name":"b.example","addresses":["b:1"]}]}`))
	wantOK(t, s.Admin(t, testkit.Root, "SetConfig", `{"xksRoutes":[]}`))
	var got []any
	for _, r := range recordsFor(t, s, testkit.OtherAccount) {
		details := r["serviceEventDetails"].(obj)
		delete(details, "requestId")
		delete(details, "operator")
		got = append(got, details)
	}
	wantSame(t, any(got), parse(t, `[{"keysPerRegion":1,"xksRoutesReplaced":true,"xksRoutes":[{"name":"a.example","addresses":["192.0.2.1:443"]}]},{"xksRoutesReplaced":true}]`))
}

// A leader fails in the middle of the notices. The next one writes them all, under the same event ids.
func TestNoticesSurviveALeaderChange(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const accounts = 1100
		s := start(t)
		newAccounts(t, s, accounts)
		s.AuditLog.Fault = func(r *audit.Record) error {
			if r.RecipientAccount > "900000000200" || !r.ServiceEvent {
				return errors.New("disk full")
			}
			return nil
		}
		if a := s.Admin(t, testkit.Root, "SetRecoveryRecipient", bodyOf(t, "SetRecoveryRecipient")); !errors.Is(a.Err, awstypes.ErrOutcomeUnknown) && !errors.Is(a.Err, awstypes.ErrUnavailable) {
			t.Fatalf("got %v, %v without the records", a.Refusal, a.Err)
		}
		s.AuditLog.Fault = nil
		ctx, resign := context.WithTimeout(t.Context(), time.Second)
		defer resign()
		s.NewService().Lead(ctx, s.Machine.Index())
		told, ids := map[any]bool{}, map[any]bool{}
		for _, e := range s.Events(t, "SetRecoveryRecipient") {
			told[e["recipientAccountId"]], ids[e["eventID"]] = true, true
			if e["serviceEventDetails"].(obj)["recipient"] == nil {
				t.Fatalf("the notice lacks the recipient: %v", e)
			}
		}
		if len(told) != accounts+1 || len(ids) != accounts+1 {
			t.Errorf("%d accounts have %d events, want %d", len(told), len(ids), accounts+1)
		}
	})
}

// A restore that brings back other quotas or routes concerns every account.
func TestNoticeOfRestoredSettings(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := start(t)
		s.Apply(t, fsm.SetConfig{KeysPerRegion: new(uint32(1))})
		backup := s.Machine.Snapshot()
		s.Apply(t, fsm.SetConfig{KeysPerRegion: new(uint32(50))})
		restore := fsm.RestoreState{Restore: [16]byte{1}, Options: &fsm.RestoreOptions{Seen: s.Machine.Index()}}
		for records := range backup.Parts() {
			s.Apply(t, fsm.StageState{Restore: restore.Restore, Part: restore.Parts, Records: records})
			restore.Parts++
		}
		s.Apply(t, restore)
		ctx, resign := context.WithTimeout(t.Context(), time.Second)
		defer resign()
		s.Service.Lead(ctx, s.Machine.Index())
		got := recordsFor(t, s, testkit.OtherAccount)
		if len(got) != 1 || got[0]["eventName"] != "RestoreBackup" || !strings.Contains(fmt.Sprint(got[0]["serviceEventDetails"]), "type:settings") {
			t.Errorf("got %v", got)
		}
	})
}

// The owner's copy is in the key's Region, whichever the operator has signed for.
func TestRestoreKeyIsRecordedInTheKeysRegion(t *testing.T) {
	t.Parallel()
	s := start(t)
	_, key, _ := deleted(t, s, testkit.Other)
	wantOK(t, s.Admin(t, testkit.Root.In("me-south-1"), "RestoreKey", withoutOwner(key)))
	records := recordsFor(t, s, testkit.OtherAccount)
	last := records[len(records)-1]
	wantSame(t, []any{last["eventName"], last["awsRegion"]}, []any{"RestoreKey", testkit.Region})
}

// A restore ends the sessions of all accounts, also of those in which it changes nothing.
func TestRestoreIsVisibleToEveryAccount(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := start(t)
		backup := s.Machine.Snapshot()
		newAccounts(t, s, 1)
		parts, _ := stage(t, s, backup, s.Keyring)
		a := s.Admin(t, testkit.Root, "RestoreBackup", fmt.Sprintf(`{"restore":%q,"parts":%d,"seen":%d}`, testkit.OtherMemberID, parts, s.Machine.Index()))
		wantOK(t, a)
		ctx, resign := context.WithTimeout(t.Context(), time.Second)
		defer resign()
		s.Service.Lead(ctx, s.Machine.Index())
		for account, changed := range map[string]bool{testkit.OtherAccount: false, "900000000000": true} {
			got := recordsFor(t, s, account)
			if len(got) != 1 || got[0]["eventName"] != "RestoreBackup" {
				t.Fatalf("%s: got %v", account, got)
			}
			details := got[0]["serviceEventDetails"].(obj)
			wantSame(t, []any{details["requestId"], details["operator"], details["changes"] != nil},
				[]any{a.RequestID, obj{"type": "Root", "principalId": testkit.Account, "accountId": testkit.Account}, changed})
		}
	})
}
