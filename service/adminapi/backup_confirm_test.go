package adminapi_test

import (
	"context"
	"io"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/adminapi"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

type confirmingMember struct{ *testkit.Member }

func (confirmingMember) ExportWithReceipt(w io.Writer, _ *fsm.Snapshot) error {
	_, err := io.WriteString(w, "receipt")
	return err
}

func (confirmingMember) ConfirmBackup(context.Context, *fsm.Snapshot, string, bool) error { return nil }

func TestBackupToConfirmHasAReceipt(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	s.Service = s.NewServiceWith(func(c *service.Config) {
		c.Operations = adminapi.Operations(adminapi.Config{Node: confirmingMember{s.Member}})
	})
	call := &service.Call{Service: "kmsd", Operation: "GetBackup", Body: []byte(`{"confirm":true}`), Region: "us-east-1", Principal: awstypes.LocalOperator(uid), RequestID: service.NewUUID()}
	if _, err := s.Service.OpenLocal(t.Context()).Do(t.Context(), call); err != nil {
		t.Fatal(err)
	}
	var got strings.Builder
	if err := call.Stream(&got); err != nil || got.String() != "receipt" {
		t.Errorf("got %q, %v", &got, err)
	}
	a := s.Local(t, uid, "ConfirmBackup", `{"receipt":"r"}`)
	wantOK(t, a)
	wantSame(t, s.Record(t, a)["requestParameters"], parse(t, `{"receipt":"r"}`))
}
