package server

import (
	"context"
	"errors"
	"io"
	"slices"
	"syscall"
	"time"

	"github.com/kmsd/kmsd/internal/sys/sleep"
	"github.com/kmsd/kmsd/internal/volume"
	"github.com/kmsd/kmsd/server/doctor"
)

// freeSpaceDelay is the wait after a deletion, because some file systems free the space in the background.
const freeSpaceDelay = time.Second

// writeMakingRoom writes a backup. While the directory lacks room for it, it deletes the oldest hourly backup.
func (n adminNode) writeMakingRoom(ctx context.Context, r *backupRound, b backupEntry, offNodes bool) error {
	n.leaveRoomForNode(ctx, r)
	for {
		written, err := n.writeBackup(ctx, r, b, offNodes)
		isFull := errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
		if !isFull || ctx.Err() != nil {
			return err
		}
		sleep.For(ctx, freeSpaceDelay)
		if !n.canMakeRoom(ctx, r, written) {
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
//
// The bytes that the failed attempt has written reveal a quota. The volume's free space limits the room too, because
// some file systems accept all writes and fail only the sync.
func (n adminNode) canMakeRoom(ctx context.Context, r *backupRound, written uint64) bool {
	free := written
	if room := n.cfg.diskSpace(r.cfg.Dir); room.Size != 0 {
		free = min(free, room.Free)
	}
	for _, b := range r.expendable(ctx) {
		free += r.sizeOf(ctx, b)
	}
	needed := byteCounter{w: io.Discard}
	if err := n.encodeBackup(&needed, r.state); err != nil {
		return false
	}
	return free >= needed.size
}

// leaveRoomForNode deletes hourly backups before another is written to a volume that also has the node's data or
// audit log. Long before a write to it fails, the node would delete audit copies and stop serving.
func (n adminNode) leaveRoomForNode(ctx context.Context, r *backupRound) {
	hasAuditLog := volume.Same(r.cfg.Dir, n.cfg.AuditDir)
	if !hasAuditLog && !volume.Same(r.cfg.Dir, n.cfg.DataDir) {
		return
	}
	limits := []volume.Limit{volume.Critical, volume.Low}
	if hasAuditLog {
		limits = append(limits, volume.DropCopies, volume.DropUnsent, volume.StopCopies)
	}
	room := n.cfg.diskSpace(r.cfg.Dir)
	for _, limit := range limits {
		room = n.keepLimit(ctx, r, room, limit)
	}
}

// keepLimit deletes hourly backups until the volume keeps a limit with one more backup, and returns its new room.
func (n adminNode) keepLimit(ctx context.Context, r *backupRound, room volume.Room, limit volume.Limit) volume.Room {
	needed := room.Needs(limit) + uint64(r.files.Counted.Size)
	if room.Size == 0 || room.Free >= needed {
		return room
	}
	list := r.expendable(ctx)
	var sizes []uint64
	for _, b := range list {
		sizes = append(sizes, r.sizeOf(ctx, b))
	}
	for room.Free < needed {
		i := nextToDelete(sizes, needed-room.Free)
		if i < 0 {
			break
		}
		if n.removeEarly(ctx, r, list[i]) {
			room.Free += sizes[i]
		}
		sizes[i] = 0 // it has nothing more to free
	}
	return room
}

// nextToDelete returns the index of the file at which the sizes add up to the missing bytes, or -1 if all together
// are too small. Deleting that file first spares the smaller ones before it, unless they are needed too.
func nextToDelete(sizes []uint64, missing uint64) int {
	var sum uint64
	for i, size := range sizes {
		sum += size
		if sum >= missing {
			return i
		}
	}
	return -1
}

// sizeOf returns the space that deleting a backup frees.
func (r *backupRound) sizeOf(ctx context.Context, b backupEntry) uint64 {
	size, _, _ := r.store.Stat(ctx, r.names.name(b)) // a missing file frees nothing
	return uint64(size)
}

// expendable returns the backups that make way for a new one, in the order in which they do. A replaced backup
// that is still there goes before the hourly ones.
func (r *backupRound) expendable(ctx context.Context) []backupEntry {
	hourly, replaced := r.olderExtras()
	list := r.withoutLastGood(slices.Concat(hourly, r.hourlyBeforeRollback(ctx), replaced))
	if r.files.Counted.Name == "" && len(list) > 0 { // the newest backup may be damaged, so its predecessor stays
		lastGood := slices.MinFunc(list, newestFirst)
		list = slices.DeleteFunc(list, func(b backupEntry) bool { return b == lastGood })
	}
	slices.Reverse(list)
	return r.withoutLastBeforeJump(list)
}

// removeOldestHourly deletes one expendable backup, and reports whether it could.
func (n adminNode) removeOldestHourly(ctx context.Context, r *backupRound) bool {
	for _, b := range r.expendable(ctx) {
		if n.removeEarly(ctx, r, b) {
			return true
		}
	}
	return false
}

// removeEarly deletes a backup for lack of room, and reports whether it could.
func (n adminNode) removeEarly(ctx context.Context, r *backupRound, b backupEntry) bool {
	name := r.names.name(b)
	if err := r.store.Remove(ctx, name); err != nil {
		return false // removeExpired reports the file once it has expired
	}
	n.cfg.Log.Warn("backup.dir lacks room, so an hourly backup was deleted early", "file", name)
	n.coverage.madeRoom.Store(new(n.cfg.now()))
	r.own = slices.DeleteFunc(r.own, func(other backupEntry) bool { return other == b })
	return true
}

// backupRoomWarnings warns for as long as a backup that was deleted early could be missed.
func (n *Server) backupRoomWarnings() []warning {
	at := n.coverage.madeRoom.Load()
	if at == nil || n.cfg.now().Sub(*at) >= undoWindow {
		return nil
	}
	return []warning{doctor.WarnBackupDir.New("backup.dir lacked room at " + at.UTC().Format(time.RFC3339) +
		", so hourly backups were deleted early: give it more space. This warning lasts a day")}
}
