package server

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/server/backup"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/server/doctor"
)

const (
	// backupSizeInterval is how often the size of the counted backup is checked, and backupReadInterval
	// how often its content, unless the file is new or modified.
	backupSizeInterval = 30 * time.Second
	backupReadInterval = time.Hour
)

var errUnderOwnKey = errors.New("the store has encrypted it under a key of this cluster")

// A backupWatch checks that the automatic backup on which the cluster relies would still restore. The
// node that wrote the file checks it, because it may be on that node's disk. So does the leader, because
// the writer may be gone. Only one goroutine uses it.
type backupWatch struct {
	store         config.BackupStore // nil until it is needed, and after a failure
	checked, read time.Time
	// readName and readStamp identify the file as it was last read.
	readName, readStamp string
	// failing is the file that has failed every check since failingSince.
	failing      string
	failingSince time.Time
	// elsewhere is a file that is not in this node's store, and may be in its writer's.
	elsewhere string
	// lost is the last file that was discounted, until a check succeeds.
	lost string
}

// check discounts the backup if it is lost or damaged, or has been unreadable for backup.within.
func (w *backupWatch) check(ctx context.Context, n *Server, leads bool) {
	now := n.cfg.now()
	file := n.countedBackup()
	if !leads && file.Node != n.cluster.ID() {
		w.forgetFailures(n)
		return
	}
	if file.Name == "" || now.Sub(w.checked).Abs() < backupSizeInterval || n.cluster.Ready() != nil {
		return
	}
	w.checked = now
	err := w.examine(ctx, n, file)
	if err == nil || ctx.Err() != nil {
		w.forgetFailures(n)
		return
	}
	w.store = nil // its credentials may have been replaced
	if w.failing != file.Name {
		w.failing, w.failingSince = file.Name, now
	}
	isUseless := errors.Is(err, backup.ErrDamaged) || errors.Is(err, errUnderOwnKey)
	isGone := errors.Is(err, fs.ErrNotExist) || now.Sub(w.failingSince) >= n.cfg.Backups.Within
	switch {
	case !isUseless && n.mayBeElsewhere(file):
		w.elsewhere = file.Name
	case isUseless || isGone:
		w.discount(ctx, n, file.Name, err)
	}
}

func (w *backupWatch) forgetFailures(n *Server) {
	w.failing, w.lost = "", ""
	n.coverage.repeatedLoss.Store(nil)
}

// examine returns an error unless the file is in this node's store as it was written.
func (w *backupWatch) examine(ctx context.Context, n *Server, file fsm.BackupFile) (err error) {
	if w.store == nil {
		store, err := n.cfg.Backups.Store(ctx)
		if err != nil {
			return err
		}
		w.store = store
	}
	size, stamp, err := statOrTimeout(ctx, w.store, file.Name)
	if err != nil {
		return err
	}
	if size != file.Size {
		return fmt.Errorf("%w: it has %d bytes instead of %d", backup.ErrDamaged, size, file.Size)
	}
	isUnchanged := file.Name == w.readName && stamp == w.readStamp
	if isUnchanged && w.checked.Sub(w.read).Abs() < backupReadInterval {
		return nil
	}
	keyID, err := w.store.KeyID(ctx, file.Name)
	if err != nil {
		return err
	}
	if ownKey(n.cluster.State(), keyID) != "" {
		return errUnderOwnKey
	}
	if err := verifyBackup(ctx, w.store, file.Name); err != nil {
		return err
	}
	w.read, w.readName, w.readStamp = w.checked, file.Name, stamp
	return nil
}

// statOrTimeout returns a file's size and stamp. It abandons a call that hangs, as one to a lost network file system does.
func statOrTimeout(ctx context.Context, store config.BackupStore, name string) (int64, string, error) {
	ctx, cancel := context.WithTimeout(ctx, backupSizeInterval)
	defer cancel()
	var size int64
	var stamp string
	done := make(chan error, 1)
	go func() {
		var err error
		size, stamp, err = store.Stat(ctx, name)
		done <- err
	}()
	select {
	case err := <-done:
		return size, stamp, err
	case <-ctx.Done():
		return 0, "", fmt.Errorf("backup.dir does not respond: %w", ctx.Err())
	}
}

// countedBackup returns the automatic backup on which the cluster relies, or the zero value.
func (n *Server) countedBackup() fsm.BackupFile {
	meta := n.cluster.State().View().Meta()
	if meta == nil {
		return fsm.BackupFile{}
	}
	return meta.BackupFiles().Counted
}

// mayBeElsewhere reports whether another member has written the file to its own disk.
func (n *Server) mayBeElsewhere(file fsm.BackupFile) bool {
	_, isMember := n.cluster.State().View().Node(file.Node)
	return isMember && file.Node != n.cluster.ID() && !file.OffNodes
}

// discount reports the loss of a file. One loss needs no warning, because the leader replaces the file.
func (w *backupWatch) discount(ctx context.Context, n *Server, name string, cause error) {
	if n.countedBackup().Name != name {
		return // a successor has replaced it during the check
	}
	if w.lost != "" && w.lost != name {
		text := "automatic backups are lost as soon as they are written: " + cause.Error() +
			". Stop what deletes or damages them, or set backup.dir to another location"
		n.coverage.repeatedLoss.Store(new(doctor.WarnBackupsLost.New(text)))
	}
	w.lost = name
	n.cfg.Log.Warn("a backup no longer counts", "file", name, "err", cause)
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	if err := n.service.DiscountBackup(ctx, name); err != nil { // the next check tries again
		n.cfg.Log.Warn("could not record the loss of a backup in the cluster state", "file", name, "err", err)
	}
}

// needsReplacement reports whether the leader must make a backup even if nothing has changed.
func (w *backupWatch) needsReplacement(meta *fsm.Cluster) bool {
	if meta == nil {
		return false
	}
	if meta.Files == nil {
		return meta.KeptBackup != nil // stored data does not name its file, so it cannot be checked
	}
	return meta.Coverage().Automatic.Index == 0 || meta.Files.OwnKey != "" || meta.Files.Counted.Name == w.elsewhere
}
