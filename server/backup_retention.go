package server

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/text/plural"
	"github.com/kmsd/kmsd/server/backup"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/wire/admin"
)

// removeExpired applies the retention rules, and returns the time until the next backup expires.
func (r *backupRound) removeExpired(ctx context.Context) (time.Duration, error) {
	old, wait := r.expired(r.state.View().Meta().KeptBackup)
	old = r.withoutLastGood(old)
	old, err := r.withoutNewest(ctx, r.withoutLastBeforeJump(old))
	remaining, failed := r.remove(ctx, old)
	if remaining == 0 {
		*r.checks = backupChecks{} // only a repeated attempt may rely on an earlier check
	} else if failed == nil {
		wait = 0 // the round ran out of time
	}
	return wait, errors.Join(err, failed)
}

// withoutLastGood removes the counted backup from a list of expired ones, because its successors may not restore.
// If none counts and new ones are under the cluster's own key, nobody knows which is the last that restores.
// All regular backups then stay, and enough of the oldest extra ones for that backup and the hourly ones before it.
func (r *backupRound) withoutLastGood(old []backupEntry) []backupEntry {
	if r.files.Counted.Name != "" || r.files.OwnKey == "" {
		return slices.DeleteFunc(old, func(b backupEntry) bool { return r.names.name(b) == r.files.Counted.Name })
	}
	extras := slices.Concat(r.olderExtras())
	slices.SortFunc(extras, newestFirst)
	deletable := extras[:max(0, len(extras)-maxHourlyBackups-1)]
	return slices.DeleteFunc(old, func(b backupEntry) bool { return !slices.Contains(deletable, b) })
}

// expired returns the backups to remove, and the time until the next one expires. It selects the
// extra backups that a successor in the store replaces, and all backups older than backup.keep. The
// newest backup is retained unless the cluster has a newer one elsewhere, described by newest,
// which may be nil.
func (r *backupRound) expired(newest *fsm.KeptBackup) (old []backupEntry, wait time.Duration) {
	_, old = r.olderExtras()
	isReplaced := make(map[backupEntry]bool, len(old))
	for _, b := range old {
		isReplaced[b] = true
	}
	wait, first := backupListInterval, true
	for _, b := range r.own {
		if isReplaced[b] {
			continue
		}
		replaced := newest != nil && newest.Made/1000 > b.at.Unix() && r.now.UnixMilli()-newest.Made < r.cfg.Keep.Milliseconds()
		switch left := r.cfg.Keep - r.age(b); {
		case r.paused, first && !replaced:
		case newest != nil && newest.Made/1000 == b.at.Unix(): // the newest, named by a clock that was behind
		case left > 0:
			wait = min(wait, left)
		default:
			old = append(old, b)
		}
		first = false
	}
	return old, wait
}

// otherTime returns a new backup's orAt. During a jump, or with clocks that are behind, nobody knows yet
// which time is right, and the earlier one alone could make the backup expire as soon as that is settled.
// This node's clock counts too, because what it knows of the other clocks may predate a jump of all.
func (r *backupRound) otherTime(ownClock time.Time) time.Time {
	latest := r.latest
	if ownClock.After(latest) {
		latest = ownClock.UTC()
	}
	if latest.Sub(r.now) < maxBackupClockSkew {
		return time.Time{}
	}
	return latest
}

// age returns how old a backup is at least. An orAt in the future has turned out to be wrong.
func (r *backupRound) age(b backupEntry) time.Duration {
	if b.orAt.IsZero() || b.orAt.Sub(r.latest) >= maxBackupClockSkew {
		return r.now.Sub(b.at)
	}
	if b.orAt.Sub(r.now) < maxBackupClockSkew { // a later jump does not count
		return r.now.Sub(b.orAt)
	}
	return min(r.now.Sub(b.at), r.latest.Sub(b.orAt))
}

// inHistory reports whether b is an extra backup of an ancestor of the current state. Only such
// backups supersede each other: one from before a restore may be the only backup of the keys that
// the restore removed, and one ahead of the state predates a rollback of this node's disk.
func (r *backupRound) inHistory(b backupEntry) bool {
	restored := r.state.View().Meta().Restored
	return b.extra != 0 && restored <= b.extra && b.extra <= r.state.Index()
}

// abandoned warns about old backups of other clusters with the same ID. They are never removed
// automatically: such a cluster may still be running, and its backups may contain keys that this
// one lacks.
func (r *backupRound) abandoned() []string {
	i := slices.IndexFunc(r.foreign, func(b backupEntry) bool { return r.now.Sub(b.at)-2*backupListInterval > r.cfg.Keep })
	if i < 0 {
		return nil
	}
	return []string{fmt.Sprintf("%s has %s older than backup.keep, up to %s, from before a recovery or from another cluster "+
		"with the same ID. They are not deleted automatically: run kmsd backup compare on them, and delete them when they are no longer needed",
		r.cfg.Dir, plural.Counted(len(r.foreign)-i, "backup"), r.names.name(r.foreign[i]))}
}

// withoutLastBeforeJump removes the last backup before an accepted jump from a list of expired ones, for
// backup.keep. If accepting was a mistake, only that backup has all that was destroyed.
func (r *backupRound) withoutLastBeforeJump(old []backupEntry) []backupEntry {
	meta := r.state.View().Meta()
	i := slices.IndexFunc(r.own, func(b backupEntry) bool { return b.at.UnixMilli() <= meta.ResumedFrom })
	if i < 0 || r.now.Sub(time.UnixMilli(meta.ResumedTo)) >= r.cfg.Keep {
		return old
	}
	return slices.DeleteFunc(old, func(b backupEntry) bool { return b.at.Equal(r.own[i].at) })
}

// withoutNewest removes the cluster's newest good regular backups from a list of expired ones. It reads
// files only if a regular backup would otherwise be deleted.
func (r *backupRound) withoutNewest(ctx context.Context, old []backupEntry) ([]backupEntry, error) {
	regular := slices.DeleteFunc(slices.Clone(r.own), func(b backupEntry) bool { return !b.isRegular() })
	elsewhere := r.elsewhere()
	regular = append(regular, elsewhere...)
	slices.SortStableFunc(regular, newestFirst)
	for next, good := 0, 0; good < fsm.MinRegularBackups && next < len(regular); next++ {
		needed := regular[next:min(next+fsm.MinRegularBackups-good, len(regular))]
		old = slices.DeleteFunc(old, func(b backupEntry) bool { return slices.Contains(needed, b) })
		if !slices.ContainsFunc(old, backupEntry.isRegular) {
			break
		}
		if b := regular[next]; !slices.Contains(elsewhere, b) {
			switch failed := r.checks.verify(ctx, r.store, r.names.name(b), r.now); {
			case errors.Is(failed, backup.ErrDamaged):
				r.damaged = append(r.damaged, r.names.name(b))
				continue
			case failed != nil:
				return slices.DeleteFunc(old, backupEntry.isRegular), failed
			}
		}
		good++
	}
	return old, nil
}

// elsewhere returns the cluster's newest regular backups that other members have written to stores of
// their own. Without them, a former leader would keep its last backups forever.
func (r *backupRound) elsewhere() (out []backupEntry) {
	view := r.state.View()
	for _, made := range view.Meta().RegularBackups {
		at := time.UnixMilli(made.Backup.Made).Truncate(time.Second)
		switch _, isMember := view.Node(made.Node); {
		case made.Node == r.node || !isMember || at.Sub(r.now) >= maxBackupClockSkew:
		case slices.ContainsFunc(r.own, func(b backupEntry) bool { return b.at.Equal(at) }):
			return nil // the store is shared, so a backup that it lacks is lost
		default:
			out = append(out, backupEntry{at: at})
		}
	}
	return out
}

// verifyBackup checks a backup's checksum. A bucket may be write-only, and its backups then count as good.
func verifyBackup(ctx context.Context, store config.BackupStore, name string) error {
	ctx, cancel := context.WithTimeout(ctx, backupListInterval)
	defer cancel()
	f, err := store.Open(ctx, name)
	if errors.Is(err, fs.ErrPermission) {
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close()
	return backup.CheckSum(f)
}

// unusable warns about backups that retention neither counts nor deletes.
func (r *backupRound) unusable() (out []string) {
	if len(r.future) > 0 {
		out = append(out, fmt.Sprintf("%s has %s dated in the future, such as %s. They do not expire: delete them when they are no longer needed",
			r.cfg.Dir, plural.Counted(len(r.future), "backup"), r.future[0]))
	}
	for _, name := range r.damaged {
		out = append(out, fmt.Sprintf("the backup %s in %s is damaged, so an older one is kept: check the storage, and delete the file", name, r.cfg.Dir))
	}
	return out
}

// heldByBackups reports until when the automatic backups contain the most recently destroyed
// secret. It returns nil if they do not contain it.
func heldByBackups(destroyed *fsm.Erasure, meta *fsm.Cluster, every time.Duration, now time.Time) *admin.DestroyedInBackups {
	newest := meta.KeptBackup
	if destroyed == nil || newest == nil {
		return nil
	}
	if meta.BackupFiles().OwnKey != "" { // the last backup that counted does not expire
		return &admin.DestroyedInBackups{}
	}
	// The last backup that contains the secret is either the newest one, or one made before the
	// secret was destroyed.
	made := destroyed.Time
	if newest.Index < destroyed.ModIndex {
		made = newest.Made
	}
	until, lacking := lastBackupRemoved(made, func(b fsm.BackupMark) bool { return b.Index >= destroyed.ModIndex }, meta, every)
	switch {
	case now.Before(until):
		return &admin.DestroyedInBackups{Until: until}
	case lacking > 0:
		return &admin.DestroyedInBackups{}
	}
	return nil
}

// lastBackupRemoved returns when a backup with a secret is removed at the latest, given when it was made. It stays until
// enough regular backups without the secret exist, of which lacking are still to be made.
func lastBackupRemoved(made int64, isWithout func(fsm.BackupMark) bool, meta *fsm.Cluster, every time.Duration) (_ time.Time, lacking int64) {
	newest := meta.KeptBackup
	lacking, last := int64(fsm.MinRegularBackups), newest.Made
	for _, b := range meta.RegularBackups {
		last = b.Backup.Made
		if isWithout(b.Backup) {
			lacking--
		}
	}
	end := made + newest.Keep
	if lacking > 0 || end > meta.ResumedFrom { // the last backup before the jump may contain it
		end = max(end, meta.ResumedTo+newest.Keep)
	}
	if lacking > 0 {
		end = max(end, last+lacking*every.Milliseconds())
	}
	return time.UnixMilli(end).Add(backupListInterval).UTC(), lacking
}
