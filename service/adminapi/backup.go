package adminapi

import (
	"context"
	"io"
	"net/netip"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/kms"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/admin"
)

// backupOps returns the backup operations. A request for a backup cannot choose its recipients, so
// a machine can be allowed to fetch backups that it cannot decrypt.
func (a *api) backupOps() []*service.Row {
	return append([]*service.Row{
		service.Op[wire.GetBackupRequest, wire.GetBackupResponse]{
			Traits: service.Traits{Service: wire.ServiceName, Name: "GetBackup", Operator: "kmsd:GetBackup", Local: true, Stale: true},
			Params: func(in *wire.GetBackupRequest, p *audit.Params) { p.OptBool("temporary", in.Temporary) },
			Read:   a.getBackup,
		}.Row(),
		service.Op[wire.SetBackupRecipientsRequest, wire.SetBackupRecipientsResponse]{
			Traits: service.Traits{Service: wire.ServiceName, Name: "SetBackupRecipients", Operator: "kmsd:SetBackupRecipients"},
			Params: func(in *wire.SetBackupRecipientsRequest, p *audit.Params) { p.Strings("recipients", in.Recipients) },
			Write:  a.setBackupRecipients,
			Repeat: emptyResponse[wire.SetBackupRecipientsResponse],
		}.Row(),
		a.restoreKeyOp(),
	}, a.restoreOps()...)
}

// An exporter is a Node that can write a backup which does not count as the cluster's last one.
type exporter interface {
	Export(w io.Writer, state *fsm.Snapshot) error
}

// A localBackuper is a Node that distinguishes backups that stay on its machine from those that
// leave it.
type localBackuper interface {
	// LocalBackup is Backup for a caller at the admin socket.
	LocalBackup(w io.Writer, state *fsm.Snapshot) error
}

// getBackup streams a backup of the same state that authorized the call.
func (a *api) getBackup(_ context.Context, r *service.Request, in *wire.GetBackupRequest) (*wire.GetBackupResponse, error) {
	if r.View == nil {
		return nil, kms.ErrUnavailable
	}
	state := r.View.Snapshot()
	write := a.node.Backup
	_, err := netip.ParseAddr(r.Source.IP) // a call through the admin socket has no address
	if node, ok := a.node.(localBackuper); ok && err != nil {
		write = node.LocalBackup
	}
	if e, ok := a.node.(exporter); ok && (given(in.Temporary) || r.View.Stale() != nil) { // a stale backup must not count as the latest
		write = e.Export
	}
	r.Stream = func(w io.Writer) error { return write(w, state) }
	return &wire.GetBackupResponse{}, nil
}

func (a *api) setBackupRecipients(
	_ context.Context, _ *service.Request, in *wire.SetBackupRecipientsRequest,
) (fsm.Args, *wire.SetBackupRecipientsResponse, error) {
	if err := a.checkRecipients(in.Recipients); err != nil {
		return nil, nil, invalid("The value at 'recipients' must be age public keys that can be used together to encrypt one file.")
	}
	return fsm.SetRecipients{Recipients: in.Recipients}, &wire.SetBackupRecipientsResponse{}, nil
}
