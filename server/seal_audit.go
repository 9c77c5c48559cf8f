package server

import (
	"context"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/internal/sys/sleep"
)

// recordSealChanges audits the changes of the seal that commands have made in the node's files, until ctx is canceled.
func (n *Server) recordSealChanges(ctx context.Context) {
	record := func(change cluster.SealChange) error {
		var details audit.Params
		if !change.Time.IsZero() {
			details.Time("changed", change.Time.UnixMilli())
			details.String("seal", change.Kind)
			details.Bool("fromBackup", change.FromBackup)
		}
		return n.RecordEvent(ctx, "ResealRootKey", details, nil)
	}
	for sleep.For(ctx, startCheckInterval) {
		_ = n.cluster.SealedFiles().TakeChanges(record) // a change stays until the node can record it
	}
}
