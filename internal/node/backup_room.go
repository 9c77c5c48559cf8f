package node

import (
	"context"
	"errors"
	"slices"
	"syscall"
	"time"

	"github.com/kmsd/kmsd/internal/sys/sleep"
	"github.com/kmsd/kmsd/internal/volume"
)

// freeSpaceDelay is the wait after a deletion, because some file systems free the space in the background.
const freeSpaceDelay = time.Second

// writeMakingRoom writes a backup. While the directory lacks room for it, it deletes the oldest hourly backup.
func (n adminNode) writeMakingRoom(ctx context.Context, r *backupRound, b backupEntry, offNodes bool) error {
	for range n.excessBackups(r.files.Counted.Size) {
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
		if !n.removeOldestHourly(ctx, r) {
			return err
		}
		sleep.For(ctx, freeSpaceDelay)
	}
}

// excessBackups returns how many backups of a size must go before another is written to a volume that also
// has the node's data or audit log. The node would stop serving before a write to that volume fails.
func (n adminNode) excessBackups(size int64) uint64 {
	dir := n.cfg.Backups.Dir
	isShared := volume.Same(dir, n.cfg.DataDir) || volume.Same(dir, n.cfg.AuditDir)
	if !isShared || size == 0 {
		return 0
	}
	room := n.cfg.diskSpace(dir)
	needed := room.Needs(volume.Low) + uint64(size)
	if room.Size == 0 || room.Free >= needed {
		return 0
	}
	count := (needed - room.Free + uint64(size) - 1) / uint64(size)
	if count > maxHourlyBackups {
		return 0 // something else has filled the volume, and deleting all of them would not help
	}
	return count
}

// removeOldestHourly deletes one extra backup to make room, and reports whether it could. A replaced backup
// that is still there goes before the hourly ones.
func (n adminNode) removeOldestHourly(ctx context.Context, r *backupRound) bool {
	hourly, replaced := r.olderExtras()
	candidates := r.withoutLastGood(slices.Concat(hourly, replaced))
	candidates = r.withoutLastBeforeJump(candidates)
	for _, b := range slices.Backward(candidates) {
		name := r.names.name(b)
		if err := r.store.Remove(ctx, name); err != nil {
			continue // removeExpired reports the file once it has expired
		}
		n.cfg.Log.Warn("backup.dir lacks room, so an hourly backup was deleted early", "file", name)
		r.own = slices.DeleteFunc(r.own, func(other backupEntry) bool { return other == b })
		return true
	}
	return false
}
