package server

import (
	"context"
	"fmt"
	"io"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// A backupReceipt identifies the state in a downloaded backup. It is not signed, because whoever may
// confirm a backup can also make one count by downloading and discarding it.
type backupReceipt struct {
	position  fsm.Position
	made      int64 // milliseconds since 1970
	clusterID string
}

const receiptFormat = "%x:%d:%d:%s"

func (r backupReceipt) String() string {
	return fmt.Sprintf(receiptFormat, r.position.Mark, r.position.Index, r.made, r.clusterID)
}

func parseReceipt(text string) (r backupReceipt, ok bool) {
	_, err := fmt.Sscanf(text, receiptFormat, &r.position.Mark, &r.position.Index, &r.made, &r.clusterID)
	return r, err == nil && r.String() == text && r.position.Index > 0 && r.made > 0
}

// ExportWithReceipt is like Export, but the file's header has a receipt for ConfirmBackup.
func (n adminNode) ExportWithReceipt(w io.Writer, state *fsm.Snapshot) error {
	r := backupReceipt{position: state.Position(), made: n.cfg.now().UnixMilli(), clusterID: n.cluster.Keyring().ClusterID()}
	return n.export(w, state, r.String())
}

// ConfirmBackup records a backup that a caller has saved. Any node may have written it.
func (n adminNode) ConfirmBackup(ctx context.Context, state *fsm.Snapshot, receipt string, offNodes bool) error {
	r, ok := parseReceipt(receipt)
	meta := state.View().Meta()
	switch {
	case !ok:
		return &awstypes.Error{Code: awstypes.CodeValidation, Message: "The value at 'receipt' must be the receipt in a backup's header."}
	case meta == nil:
		return awstypes.ErrUnavailable
	case r.clusterID != meta.ClusterID || !state.Contains(r.position):
		return &awstypes.Error{Code: awstypes.CodeConflict, Message: "The backup is not from this cluster's history."}
	case r.position.Index < max(meta.Restored, meta.RecipientAdded):
		return &awstypes.Error{Code: awstypes.CodeConflict, Message: "The backup is from before a rollback or a new recipient."}
	}
	mark := fsm.BackupMark{Made: r.made, Index: r.position.Index}
	return n.service.ReportCoverage(ctx, fsm.RecordCoverage{Backup: mark, OffNodes: offNodes})
}
