package adminclient

import (
	"context"
	"io"
	"net/http"
	"net/url"

	"github.com/kmsd/kmsd/wire/admin"
)

// BackupToConfirm is like Backup, but a file with a receipt in its header counts only after ConfirmBackup.
func (c *Client) BackupToConfirm(ctx context.Context, w io.Writer) error {
	return c.stream(ctx, call{method: http.MethodGet, path: "/v1/backup", query: url.Values{"confirm": {"true"}}, local: true}, w)
}

// ConfirmBackup reports that the backup with this receipt is durably saved.
func (c *Client) ConfirmBackup(ctx context.Context, receipt string) error {
	in := &admin.ConfirmBackupRequest{Receipt: receipt}
	return c.do(ctx, call{method: http.MethodPost, path: "/v1/backup/confirmation", body: in, local: true, changes: true}, nil)
}
