package node

import (
	"cmp"
	"slices"
	"time"
)

const (
	// undoWindow is for how long after a change a recent backup from before it exists.
	undoWindow = 24 * time.Hour
	// maxHourlyBackups is the number of clock hours that undoWindow can overlap.
	maxHourlyBackups = 25
)

// olderExtras divides the extra backups that have a successor into those that stay, so that a mistake can be
// undone, and those that are replaced. Both lists begin with the newest, and omit the backups that are
// retained for a deleted value.
//
// The last backup of each hour stays. It undoes the changes up to the next remaining backup, which may be
// much later in a quiet cluster, so undoWindow is measured from that one. Only names are used, because a
// bucket may be write-only.
func (r *backupRound) olderExtras() (hourly, replaced []backupEntry) {
	extras := slices.DeleteFunc(slices.Clone(r.own), func(b backupEntry) bool { return !r.inHistory(b) })
	slices.SortStableFunc(extras, highestIndexFirst)
	var next backupEntry
	for _, b := range extras {
		isNewest := b.extra == extras[0].extra
		switch {
		case isNewest || r.files.Retains(b.extra):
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

// hourlyBeforeRollback returns the hourly backups from the day before the latest rollback, the newest first. It omits
// the last backup before that rollback, which has what the rollback removed. Those of earlier rollbacks are retained,
// unless an earlier release made them, so these files are deleted only for lack of room.
func (r *backupRound) hourlyBeforeRollback() []backupEntry {
	restored := r.state.View().Meta().Restored
	extras := slices.DeleteFunc(slices.Clone(r.own), func(b backupEntry) bool { return b.isRegular() || b.extra >= restored })
	if len(extras) == 0 {
		return nil
	}
	last := slices.MinFunc(extras, highestIndexFirst)
	return slices.DeleteFunc(extras, func(b backupEntry) bool {
		return b == last || r.files.Retains(b.extra) || last.at.Sub(b.at) > undoWindow
	})
}

func highestIndexFirst(a, b backupEntry) int { return cmp.Compare(b.extra, a.extra) }
