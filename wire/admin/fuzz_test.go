package admin_test

import (
	"fmt"
	"reflect"
	"testing"

	"github.com/kmsd/kmsd/wire/admin"
)

func emptyRequests() []any {
	return []any{
		new(admin.BlockSubjectRequest),
		new(admin.CheckSignOnRequest),
		new(admin.ConfirmBackupRequest),
		new(admin.DeleteSignOnRequest),
		new(admin.FindPersonRequest),
		new(admin.GetDeadlinesRequest),
		new(admin.GetDepartureReportRequest),
		new(admin.GetSignOnRequest),
		new(admin.ListBlockedSubjectsRequest),
		new(admin.ListKeyDependentsRequest),
		new(admin.ListKeySharesRequest),
		new(admin.ChangeKeySharesRequest),
		new(admin.CheckKeySharesRequest),
		new(admin.KeyMaterialsRequest),
		new(admin.ListOwnTeamsRequest),
		new(admin.MoveValuesRequest),
		new(admin.PreviewTimeRepairRequest),
		new(admin.PurgeAccountRequest),
		new(admin.DeleteAccountKeysRequest),
		new(admin.RepairTimeRequest),
		new(admin.ResetKeyPolicyRequest),
		new(admin.RestoreValueRequest),
		new(admin.ResumeDueRequest),
		new(admin.RevokeSessionsRequest),
		new(admin.RotateManagedKeysRequest),
		new(admin.SearchEventsRequest),
		new(admin.SetSignOnRequest),
		new(admin.StartStaleReadsRequest),
		new(admin.StopStaleReadsRequest),
		new(admin.UnblockSubjectRequest),
		new(admin.UnfenceRequest),
	}
}

func FuzzRequests(f *testing.F) {
	for _, request := range emptyRequests() {
		for name := range members(request) {
			for _, value := range []string{`"111122223333"`, `["https://example.com"]`, `1`, `true`} {
				f.Add(fmt.Appendf(nil, `{%q:%s}`, name, value))
			}
		}
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		for _, request := range emptyRequests() {
			err := admin.Decode(body, request)
			if err == nil {
				continue
			}
			wantKind(t, err)
			if !reflect.ValueOf(request).Elem().IsZero() {
				t.Errorf("refused and kept: %#v", request)
			}
		}
	})
}
