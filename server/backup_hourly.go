package server

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/kmsd/kmsd/server/backup"
)

const (
	// undoWindow is for how long after a change a recent backup from before it exists.
	undoWindow = 24 * time.Hour
	// maxHourlyBackups is the number of clock hours that undoWindow can overlap.
	maxHourlyBackups = 25
)

// olderExtras divides the extra backups that have a successor into those that stay, so that a mistake can be
// undone, and those that are replaced. Both lists begin with the newest, and omit the retained backups.
//
// The last backup of each hour stays. It undoes the changes up to the next remaining backup, which may be
// much later in a quiet cluster, so undoWindow is measured from that one. Only names are used, because a
// bucket may be write-only.
func (r *backupRound) olderExtras() (hourly, replaced []backupEntry) {
	extras := slices.DeleteFunc(slices.Clone(r.own), func(b backupEntry) bool { return !r.inHistory(b) })
	slices.SortStableFunc(extras, highestIndexFirst)
	isRetained := r.retained()
	var next backupEntry
	for _, b := range extras {
		isNewest := b.extra == extras[0].extra
		switch {
		case isNewest || isRetained(b):
			next = b
		case r.replaces(next, b):
			replaced = append(replaced, b)
		default:
			hourly = append(hourly, b)
			next = b
		}
	}
	return hourly, replaced
}

// replaces reports whether the next remaining extra backup after b makes b unnecessary.
func (r *backupRound) replaces(next, b backupEntry) bool {
	if next.at.Truncate(time.Hour).Equal(b.at.Truncate(time.Hour)) {
		return true
	}
	return !r.paused && r.age(next) >= undoWindow
}

// hourlyBeforeRollback returns the hourly backups from before the latest rollback, the newest first. It omits the
// last backup before each rollback, which has what that rollback removed. Names do not show which those are, so
// these files are deleted only when a directory lacks room.
func (r *backupRound) hourlyBeforeRollback(ctx context.Context) (hourly []backupEntry) {
	restored := r.state.View().Meta().Restored
	extras := slices.DeleteFunc(slices.Clone(r.own), func(b backupEntry) bool { return b.isRegular() || b.extra >= restored })
	slices.SortStableFunc(extras, highestIndexFirst)
	isRetained := r.retained()
	for i, b := range extras {
		if i > 0 && !isRetained(b) && r.continues(ctx, extras[i-1], b) {
			hourly = append(hourly, b)
		}
	}
	return hourly
}

// continues reports whether the header of a later backup shows that there was no rollback between b and it.
func (r *backupRound) continues(ctx context.Context, later, b backupEntry) bool {
	f, err := r.store.Open(ctx, r.names.name(later))
	if err != nil {
		return false
	}
	defer f.Close()
	header, err := backup.PeekHeader(f)
	return err == nil && header.HistoryStart != 0 && header.HistoryStart <= b.extra
}

func highestIndexFirst(a, b backupEntry) int { return cmp.Compare(b.extra, a.extra) }
