package servicetest_test

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// Each account is notified of a restore's effect on it, and of nothing about other accounts. If the
// leader cannot write the records, the next leader does.
func TestRestoreIsRecordedForEachAccount(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := testkit.Start(t)
		user, _ := s.NewUser(t, testkit.Account, "ann")
		backup := s.Machine.Snapshot()
		s.Apply(t, fsm.DeleteAccessKey{Account: testkit.Account, ID: user.AccessKey})
		lost := awstypes.KeyARN(testkit.Region, testkit.OtherAccount, s.NewKeyOf(t, testkit.Other))
		restore := fsm.RestoreState{Restore: [16]byte{1}, Options: &fsm.RestoreOptions{Seen: s.Machine.Index(), BackupTime: 1_700_000_000_000}}
		for records := range backup.Parts() {
			s.Apply(t, fsm.StageState{Restore: restore.Restore, Part: restore.Parts, Records: records})
			restore.Parts++
		}
		s.ApplyMeta(t, fsm.Meta{Time: s.Now().UnixMilli(), RequestID: "the-call"}, restore)

		s.AuditLog.Fault = func(*audit.Record) error { return errors.New("disk full") }
		stop := runLeader(t, s, s.Service)
		advanceAndScan(s, 0)
		stop()
		s.AuditLog.Fault = nil
		defer runLeader(t, s, s.NewService())()
		advanceAndScan(s, 0)

		type obj = testkit.JSON
		details := func(change obj) obj {
			return obj{"requestId": "the-call", "backupTime": "2023-11-14T22:13:20Z", "changes": []any{change}}
		}
		var got [][]any
		for _, e := range s.Events(t, "RestoreBackup") {
			got = append(got, []any{e["recipientAccountId"], e["serviceEventDetails"], e["resources"]})
		}
		if diff := cmp.Diff(got, [][]any{
			{testkit.Account, details(obj{"change": "revived", "type": "access key", "name": user.AccessKey, "of": "arn:aws:iam::" + testkit.Account + ":user/ann"}), nil},
			{testkit.OtherAccount, details(obj{"change": "removed", "type": "key", "name": lost}), []any{obj{"accountId": testkit.OtherAccount, "type": "AWS::KMS::Key", "ARN": lost}}},
		}); diff != "" {
			t.Errorf("-got+want:\n%s", diff)
		}
		if left := s.Machine.View().RestoreNotices(1); len(left) > 0 {
			t.Errorf("the state still has %+v", left[0])
		}
	})
}
