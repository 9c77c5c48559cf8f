package adminclient

import (
	"context"
	"io"

	"github.com/kmsd/kmsd/wire/admin"
)

// Backup streams a backup of the cluster to w. The client's timeout does not apply. After an error,
// the output is not a valid backup.
func (c *Client) Backup(ctx context.Context, in *admin.GetBackupRequest, w io.Writer) error {
	r, err := c.request(ctx, admin.GetBackup, in)
	if err != nil {
		return err
	}
	r.Output = w
	return c.send(ctx, r, nil)
}

// Export is Backup for a file that the caller may discard: it does not count as a backup of the
// cluster.
func (c *Client) Export(ctx context.Context, w io.Writer) error {
	return c.Backup(ctx, &admin.GetBackupRequest{Temporary: new(true)}, w)
}
