package adminapi_test

import (
	"io"
	"testing"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

func TestBackupToConfirmHasAReceipt(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	call := &service.Call{Service: "kmsd", Operation: "GetBackup", Body: []byte(`{"confirm":true}`), Region: "us-east-1", Principal: awstypes.LocalOperator(uid), RequestID: service.NewUUID()}
	if _, err := s.Service.OpenLocal(t.Context()).Do(t.Context(), call); err != nil {
		t.Fatal(err)
	}
	if err := call.Stream(io.Discard); err != nil {
		t.Fatal(err)
	}
	a := s.Local(t, uid, "ConfirmBackup", `{"receipt":"r"}`)
	wantOK(t, a)
	wantSame(t, s.Member.Done(), []string{"ExportWithReceipt of 0 keys", "ConfirmBackup r"})
	wantSame(t, s.Record(t, a)["requestParameters"], parse(t, `{"receipt":"r"}`))
}
