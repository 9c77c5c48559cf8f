package server

import (
	"context"
	"io"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/adminapi"
	"github.com/kmsd/kmsd/wire/admin"
)

// The pipeline and the admin API look for optional methods at run time, and silently do without them.
// A node passes its parts as these interfaces, so that a wrapper that hides one does not compile.

// fullKeys also lets the calls of revoked sessions be audited.
type fullKeys interface {
	service.Keys
	IsCurrent(sealed []byte) bool
}

// syncedTrail also tells which records are on the disk. Until then, the state must keep its copies of them.
type syncedTrail interface {
	service.AuditLog
	Synced() (synced, written uint64)
}

// fullAdminNode also runs the doctor's checks, and does not count a backup that may not have been saved elsewhere.
type fullAdminNode interface {
	adminapi.Node
	Export(w io.Writer, state *fsm.Snapshot) error
	LocalBackup(w io.Writer, state *fsm.Snapshot) error
	ExportWithReceipt(w io.Writer, state *fsm.Snapshot) error
	ConfirmBackup(ctx context.Context, state *fsm.Snapshot, receipt string, offNodes bool) error
	Probe(ctx context.Context) *admin.ProbeClusterResponse
}
