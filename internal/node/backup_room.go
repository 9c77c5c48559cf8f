package node

import (
	"context"
	"errors"
	"slices"
	"syscall"
	"time"

	"github.com/kmsd/kmsd/internal/node/doctor"
	"github.com/kmsd/kmsd/internal/sys/sleep"
	"github.com/kmsd/kmsd/internal/volume"
)

// freeSpaceDelay is the wait after a deletion, because some file systems free the space in the background.
const freeSpaceDelay = time.Second

// writeMakingRoom writes a backup. While the directory lacks room for it, it deletes the oldest hourly backup.
func (n adminNode) writeMakingRoom(ctx context.Context, r *backupRound, b backupEntry, offNodes bool) error {
	for range n.excessBackups(uint64(r.files.Counted.Size)) {
		if !n.removeOldestHourly(ctx, r) {
			break
		}
	}
	for {
		err := n.writeBackup(ctx, r, b, offNodes)
		isFull := errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
		if !isFull || ctx.Err() != nil {
			return err
		}
		sleep.For(ctx, freeSpaceDelay)
		if !n.canMakeRoom(ctx, r) {
			return err
		}
		if !n.removeOldestHourly(ctx, r) {
			return err
		}
		sleep.For(ctx, freeSpaceDelay)
	}
}

// canMakeRoom reports whether the new backup may fit once all expendable ones are gone. If a mistake has made
// the state too large for that, they are needed to undo it.
func (n adminNode) canMakeRoom(ctx context.Context, r *backupRound) bool {
	room := n.cfg.diskSpace(r.cfg.Dir)
	for _, b := range r.expendable() {
		size, _, _ := r.store.Stat(ctx, r.names.name(b)) // a missing file frees nothing
		room.Free += uint64(size)
	}
	var needed byteCounter
	if err := n.encodeBackup(&needed, r.state); err != nil {
		return false
	}
	return room.Size == 0 || room.Free >= uint64(needed)
}

// excessBackups returns how many backups of a size must go before another is written to a volume that also has the
// node's data or audit log. Long before a write to it fails, the node would delete audit copies and stop serving.
func (n adminNode) excessBackups(size uint64) uint64 {
	dir := n.cfg.Backups.Dir
	hasAuditLog := volume.Same(dir, n.cfg.AuditDir)
	if !hasAuditLog && !volume.Same(dir, n.cfg.DataDir) {
		return 0
	}
	room := n.cfg.diskSpace(dir)
	count := backupsBeyond(volume.Low, room, size)
	if hasAuditLog {
		count = max(count, backupsBeyond(volume.StopCopies, room, size))
	}
	return count
}

// backupsBeyond returns how many backups of a size must go, so that a volume keeps a limit with another one.
func backupsBeyond(limit volume.Limit, room volume.Room, size uint64) uint64 {
	needed := room.Needs(limit) + size
	if size == 0 || room.Size == 0 || room.Free >= needed {
		return 0
	}
	count := (needed - room.Free + size - 1) / size
	if count > maxHourlyBackups {
		return 0 // something else has filled the volume, and a whole day's backups make no difference
	}
	return count
}

// expendable returns the backups that make way for a new one, in the order in which they do. A replaced backup
// that is still there goes before the hourly ones.
func (r *backupRound) expendable() []backupEntry {
	hourly, replaced := r.olderExtras()
	list := r.withoutLastGood(slices.Concat(hourly, r.hourlyBeforeRollback(), replaced))
	if r.files.Counted.Name == "" && len(list) > 0 { // the newest backup may be damaged, so its predecessor stays
		lastGood := slices.MinFunc(list, newestFirst)
		list = slices.DeleteFunc(list, func(b backupEntry) bool { return b == lastGood })
	}
	slices.Reverse(list)
	return r.withoutLastBeforeJump(list)
}

// removeOldestHourly deletes one expendable backup, and reports whether it could.
func (n adminNode) removeOldestHourly(ctx context.Context, r *backupRound) bool {
	for _, b := range r.expendable() {
		name := r.names.name(b)
		if err := r.store.Remove(ctx, name); err != nil {
			continue // removeExpired reports the file once it has expired
		}
		n.cfg.Log.Warn("backup.dir lacks room, so an hourly backup was deleted early", "file", name)
		n.coverage.madeRoom.Store(new(n.cfg.now()))
		r.own = slices.DeleteFunc(r.own, func(other backupEntry) bool { return other == b })
		return true
	}
	return false
}

// backupRoomWarnings warns for as long as a backup that was deleted early could be missed.
func (n *Node) backupRoomWarnings() []warning {
	at := n.coverage.madeRoom.Load()
	if at == nil || n.cfg.now().Sub(*at) >= undoWindow {
		return nil
	}
	return []warning{doctor.WarnBackupDir.New("backup.dir lacked room at " + at.UTC().Format(time.RFC3339) +
		", so hourly backups were deleted early: give it more space. This warning lasts a day")}
}
