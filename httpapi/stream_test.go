package httpapi_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// A backup is streamed while it is created, over the socket and, signed, over the network.
func TestStreamedResponse(t *testing.T) {
	t.Parallel()
	n := startAdmin(t)
	for name, cfg := range map[string]adminclient.Config{
		"socket": {Socket: n.socket}, "network": {Endpoint: n.endpoint, Credentials: operator},
	} {
		var got strings.Builder
		if err := n.client(t, cfg).Backup(t.Context(), nil, &got); err != nil || got.String() != "backup" {
			t.Errorf("%s: got %q, %v", name, &got, err)
		}
	}
	var got strings.Builder
	err := n.client(t, adminclient.Config{Endpoint: n.endpoint, Credentials: stranger}).Backup(t.Context(), nil, &got)
	var refused *adminclient.Error
	if !errors.As(err, &refused) || refused.Code != "AccessDeniedException" || got.Len() > 0 {
		t.Errorf("a stranger: got %q, %v", &got, err)
	}
}

// A client that gets part of a streamed response learns that it is incomplete. An error before the
// first byte is returned like any other.
func TestInterruptedStream(t *testing.T) {
	t.Parallel()
	torn := startAdmin(t)
	torn.Member.BackupErr = errors.New("the disk of the test")
	var got strings.Builder
	if err := torn.client(t, adminclient.Config{Socket: torn.socket}).Backup(t.Context(), nil, &got); err == nil {
		t.Errorf("a part was taken for the whole: %q", &got)
	}
	n := startAdmin(t)
	client := n.client(t, adminclient.Config{Socket: n.socket})
	n.Member.Fault = func(_ context.Context, method string) error {
		if method != "LocalBackup" {
			return nil
		}
		return &awstypes.Error{Code: awstypes.CodeThrottling, Message: "Busy."}
	}
	var refused *adminclient.Error
	if err := client.Backup(t.Context(), nil, &got); !errors.As(err, &refused) || refused.Code != "ThrottlingException" || refused.Message != "Busy." {
		t.Errorf("refused with %v", err)
	}
}
