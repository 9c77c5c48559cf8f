package server

import (
	"context"
	"errors"
	"io"
	"strings"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/version"
	"github.com/kmsd/kmsd/server/backup"
	"github.com/kmsd/kmsd/server/doctor"
	"github.com/kmsd/kmsd/wire/admin"
)

const (
	// staleBackupAge is the age of the last backup above which the status warns.
	staleBackupAge = 8 * 24 * time.Hour
	// reportTimeout is the timeout for reporting a backup to the cluster.
	reportTimeout = 5 * time.Second
)

// Backup implements adminapi.Node. The caller is remote, so the backup counts as stored off the
// nodes.
func (n adminNode) Backup(w io.Writer, state *fsm.Snapshot) error {
	return n.backupForCaller(w, state, true)
}

// LocalBackup is Backup for a caller at the admin socket, whose file stays on this node.
func (n adminNode) LocalBackup(w io.Writer, state *fsm.Snapshot) error {
	return n.backupForCaller(w, state, false)
}

func (n adminNode) backupForCaller(w io.Writer, state *fsm.Snapshot, offNodes bool) error {
	mark := fsm.BackupMark{Made: n.cfg.now().UnixMilli(), Index: state.Index()}
	err := n.Export(w, state)
	if err == nil {
		n.reportBackup(fsm.RecordCoverage{Backup: mark, OffNodes: offNodes})
	}
	return err
}

// Export is like Backup, but the file is not recorded in the cluster state as a backup.
func (n adminNode) Export(w io.Writer, state *fsm.Snapshot) error { return n.export(w, state, "") }

// export writes a backup for a caller.
//
// A node serves one caller at a time, to limit the old states that it holds in memory and to leave
// CPU time for other work. An automatic backup can run concurrently, because neither may fail when
// the other is slow.
func (n adminNode) export(w io.Writer, state *fsm.Snapshot, receipt string) error {
	if !n.backupMu.TryLock() {
		return &awstypes.Error{Code: awstypes.CodeThrottling, Message: "This node is writing another backup."}
	}
	defer n.backupMu.Unlock()
	return n.encodeWithReceipt(w, state, receipt)
}

// encodeBackup writes a backup.
func (n adminNode) encodeBackup(w io.Writer, state *fsm.Snapshot) error {
	return n.encodeWithReceipt(w, state, "")
}

func (n adminNode) encodeWithReceipt(w io.Writer, state *fsm.Snapshot, receipt string) error {
	meta := state.View().Meta()
	if meta == nil {
		return awstypes.ErrUnavailable
	}
	h := backup.Header{Created: n.cfg.now().UTC(), Release: version.Current().Version, Recipients: meta.BackupRecipients(), Receipt: receipt}
	if s := n.cluster.StaleStatus(); s.Serving { // it must not pass for newer than the other side's backups
		h.Created = s.LastCurrent
	}
	err := backup.Write(w, state, n.cluster.Keyring(), h)
	if errors.Is(err, backup.ErrNoRecipient) {
		err = &awstypes.Error{Code: awstypes.CodeConflict, Message: "The cluster has no backup recipients: set them with kmsd backup recipients."}
	}
	return err
}

// reportBackup reports a backup to the cluster. If that fails, the backup is still good.
func (n adminNode) reportBackup(made fsm.RecordCoverage) {
	ctx, cancel := context.WithTimeout(context.Background(), reportTimeout)
	defer cancel()
	if err := n.service.ReportCoverage(ctx, made); err != nil {
		n.cfg.Log.Warn("could not record the backup in the cluster state", "made", time.UnixMilli(made.Backup.Made).UTC(), "err", err)
	}
}

// addBackupStatus adds the time of the last backup, the count of keys that are in no backup, and the
// related warnings. It adds nothing for an in-process cluster.
func (n adminNode) addBackupStatus(out *admin.GetStatusResponse) {
	state := n.cluster.State()
	meta := state.View().Meta()
	if meta == nil || n.cfg.InProcess {
		return
	}
	out.BackupRecipients = meta.BackupRecipients()
	out.RecoveryRecipient = meta.RecoveryRecipient
	if meta.Rehearsal {
		warn(out, doctor.WarnRehearsal.New(RehearsalNotice))
		return
	}
	if state.View().Erasure() != nil && n.keepsCopies() {
		out.DestroyedInBackups = &admin.DestroyedInBackups{InKeptCopies: true}
	}
	if out.DestroyedInBackups == nil { // no other member has reported a copy either
		out.DestroyedInBackups = heldByBackups(state.View().Erasure(), meta, n.cfg.Backups.Every, n.cluster.Clocks().Trusted)
	}
	warn(out, n.strayBackupWarnings()...)
	warn(out, ownKeyWarnings(meta)...)
	warn(out, n.backupRoomWarnings()...)
	if loss := n.coverage.repeatedLoss.Load(); loss != nil {
		warn(out, *loss)
	}
	n.reportUnbacked(meta, out)
	if n.cfg.Backups.Dir == "" && lacksRootKey(state, meta.Coverage().Any) { // with backup.dir, a backup follows
		warn(out, doctor.WarnBackupNeeded.New("the root key was rotated after the last backup, which therefore cannot replace a lost seal: make a new one"))
	}
	warn(out, recipientWarnings(out.BackupRecipients)...)
	if meta.RecipientsFrom != 0 {
		confirm := n.cfg.host().AsCustodian("backup recipients " + strings.Join(meta.BackupRecipients(), " "))
		warn(out, withFix(doctor.WarnRecipients.New(OldRecipientsWarning(meta)), confirm))
	}
	since, what := n.clusterCreated(state), "no backup has been made yet"
	if last := n.lastBackupTime(meta); last > 0 {
		out.LastBackup = time.UnixMilli(last).UTC()
		since, what = out.LastBackup, "the last backup was made "+out.LastBackup.Format(time.RFC3339)
	}
	if n.cluster.Clocks().Trusted.Sub(since) > staleBackupAge {
		warn(out, doctor.WarnBackupNeeded.New(what+": set backup.dir, or run kmsd backup on a schedule"))
	}
	if failing := n.backupFailure.Load(); failing != nil {
		warn(out, doctor.WarnBackupsFailing.New("creating or deleting backups has been failing since "+failing.since.UTC().Format(time.RFC3339)+": "+failing.err.Error()))
	}
}

// clusterCreated returns when the oldest member was added. It serves as the reference time for a cluster
// without any backup.
func (n adminNode) clusterCreated(state *fsm.Snapshot) time.Time {
	first := n.cfg.now()
	for _, rec := range state.View().Nodes() {
		if added := time.UnixMilli(rec.Added); added.Before(first) {
			first = added
		}
	}
	return first
}
