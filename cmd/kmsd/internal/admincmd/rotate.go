package admincmd

import (
	"context"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/wire/admin"
)

// RotateRoot is "kmsd rotate-root".
type RotateRoot struct{ target.Admin }

// Reach implements target.Command.
func (*RotateRoot) Reach() target.Reach { return target.Cluster | target.Changes | target.Unsigned }

// Run starts the rotation of the root key.
func (c *RotateRoot) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Client(std)
	if err != nil {
		return err
	}
	if _, err := client.Do(ctx, admin.RotateRootKey, nil); err != nil {
		return err
	}
	return c.Done(std, &admin.RotateRootKeyResponse{}, "The root key is being replaced. kmsd status shows the progress and the nodes that have not finished.")
}

func rootText(r *admin.RootKeyRotation) string {
	text := "being replaced since " + r.Since.UTC().Format(time.RFC3339)
	if len(r.WaitsFor) == 0 {
		return text
	}
	return text + ": " + waitText(r)
}

// waitText says what a rotation is waiting for.
func waitText(r *admin.RootKeyRotation) string {
	if len(r.WaitsFor) == 0 {
		return "waiting for the leader"
	}
	pendingStep := map[string]string{admin.RootSealing: "seal the new key", admin.RootClearing: "purge the data that depends on the old key"}
	return "waiting for these nodes to " + pendingStep[r.Step] + ": " + strings.Join(r.WaitsFor, ", ")
}
