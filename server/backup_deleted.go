package server

import (
	"time"

	"github.com/kmsd/kmsd/fsm"
)

// An extra backup is retained if it is the only one with a value that has since been deleted, or the last before
// a new recipient. Once retainedBurst of them are less than retainedWindow old, the last must be retainedSpacing
// old, so that clients which make such changes all day cannot fill the store with full backups.
const (
	retainedBurst   = 8
	retainedWindow  = 24 * time.Hour
	retainedSpacing = time.Hour
)

// planRetention decides whether a new backup of state replaces its predecessor, and notes in made what
// the next decision needs.
func planRetention(state *fsm.Snapshot, isRegular bool, made *fsm.RecordCoverage) {
	meta := state.View().Meta()
	files := meta.BackupFiles()
	isNeeded := retainsForNewRecipient(meta) || hasDeletedValues(files.Counted, state)
	made.RetainPrevious = isNeeded && mayRetain(files, made.Backup)
	switch {
	case isRegular:
		made.File.Base = state.Index()
	case meta.Coverage().Automatic.Index == 0:
		made.File.Base = 0 // the earlier backups may be lost too
	case made.RetainPrevious:
		made.File.Base = files.Counted.Backup.Index
	default:
		made.File.Base = files.Counted.Base
	}
	made.File.Added = writtenAfter(state, made.File.Base)
}

// hasDeletedValues reports whether something that only the file has may be gone from a later state. It
// does not read the file, because a bucket may be write-only. A changed record looks like a deleted one.
func hasDeletedValues(file fsm.BackupFile, state *fsm.Snapshot) bool {
	erasure := state.View().Erasure()
	if file.Added == 0 || erasure == nil || erasure.ModIndex <= file.Backup.Index {
		return false
	}
	remaining := writtenAfter(state, file.Base) - writtenAfter(state, file.Backup.Index)
	return remaining < file.Added
}

// writtenAfter counts the key materials and values that were last written after a log index.
func writtenAfter(state *fsm.Snapshot, index uint64) int {
	var counter fsm.UnbackedCounter
	mark := fsm.BackupMark{Index: index}
	_, materials := counter.Count(state, mark)
	return materials + counter.CountValues(state, mark)
}

// mayRetain reports whether the limits allow retaining the predecessor of a new backup. They are measured up to
// the new one, because a value may have existed for a long time after the predecessor was made.
func mayRetain(files fsm.BackupFiles, made fsm.BackupMark) bool {
	count := len(files.Retained)
	if count < retainedBurst {
		return true
	}
	since := func(i int) time.Duration {
		return time.Duration(made.Made-files.Retained[i].Made) * time.Millisecond
	}
	return since(count-retainedBurst) >= retainedWindow || since(count-1) >= retainedSpacing
}
