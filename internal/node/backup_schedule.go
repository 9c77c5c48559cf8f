package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/backup/awss3"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/node/config"
)

const (
	// backupCheckInterval is how often a node checks whether a backup or a removal is due.
	// backupListInterval is the longest time for which it relies on its last listing of the store.
	backupCheckInterval = 10 * time.Second
	backupListInterval  = time.Hour
	// The backoff after a failure grows from firstBackupRetry to maxBackupRetry: one lost request must
	// not delay the backup of new keys for long, and a full disk must not be refilled constantly.
	firstBackupRetry = 30 * time.Second
	maxBackupRetry   = 5 * time.Minute
	// backupWriteTimeout is the timeout for writing one backup. A file that is still unfinished after
	// twice that time has been abandoned.
	backupWriteTimeout = 12 * time.Hour
)

// runBackupSchedule makes automatic backups while this node is the leader. Followers only remove old
// backups, because each node may have its own directory.
func (n *Node) runBackupSchedule(ctx context.Context) {
	if n.cfg.Backups.Dir == "" {
		return
	}
	n.background.Go(func() { n.watchUnbacked(ctx) })
	schedule := backupSchedule{n: adminNode{n}}
	for ctx.Err() == nil {
		schedule.check(ctx)
		sleep(ctx, backupCheckInterval)
	}
}

// A backupSchedule decides when a node accesses the backup store. Only one goroutine uses it.
type backupSchedule struct {
	n         adminNode
	wasLeader bool // whether the node was the leader at the previous check
	// next is when a regular backup or a removal is due, and nextExtra the earliest time for an
	// extra backup.
	next, nextExtra time.Time
	// kept is the cluster's latest automatic backup at the previous pass over the store.
	kept fsm.KeptBackup
}

// check makes or removes the backups that are due. Extra backups start at least half of
// backup.within apart, which leaves the other half for writing one, for a retry or for an election.
func (s *backupSchedule) check(ctx context.Context) {
	n, cfg := s.n, &s.n.cfg.Backups
	now, leads := n.cfg.now(), n.cluster.Status().Leads
	if now.Add(backupListInterval).Before(s.next) || now.Add(max(cfg.Within, maxBackupRetry)).Before(s.nextExtra) {
		s.next, s.nextExtra = now, now // the clock jumped backward
	}
	extra := leads && !now.Before(s.nextExtra) && n.targetLacksKeys()
	kept := n.keptBackup()
	if now.Before(s.next) && leads == s.wasLeader && !extra && !s.gainedBackup(kept, now) {
		return
	}
	s.wasLeader, s.kept = leads, kept
	made, wait, err := n.backUp(ctx, leads, extra)
	s.next = now.Add(wait)
	if made != "" {
		s.nextExtra = now.Add(cfg.Within / 2)
		n.cfg.Log.Info("a backup was made", "file", strings.TrimSuffix(awss3.TrimProfile(cfg.Dir), "/")+"/"+made)
	}
	since := n.recordBackupAttempt(now, err)
	if err != nil && ctx.Err() == nil {
		n.cfg.Log.Error("could not create or delete a backup", "err", err)
		s.next = n.cfg.now().Add(min(max(now.Sub(since), firstBackupRetry), maxBackupRetry))
		if extra && made == "" {
			s.nextExtra = s.next
		}
	}
}

// gainedBackup reports whether a follower has learned of a current backup, and knew of none at its
// previous pass, as happens while it catches up. That pass retained the store's newest backup
// whatever its age.
func (s *backupSchedule) gainedBackup(kept fsm.KeptBackup, now time.Time) bool {
	oldest := now.Add(-s.n.cfg.Backups.Keep).UnixMilli()
	return !s.wasLeader && s.kept.Made <= oldest && kept.Made > oldest
}

// keptBackup returns the cluster's latest automatic backup, or the zero value.
func (n *Node) keptBackup() fsm.KeptBackup {
	meta := n.cluster.State().View().Meta()
	if meta == nil || meta.KeptBackup == nil {
		return fsm.KeptBackup{}
	}
	return *meta.KeptBackup
}

// A backupFailure records since when, and why, this node has been failing to make or remove
// backups.
type backupFailure struct {
	since time.Time
	err   error
}

// recordBackupAttempt records the outcome of an attempt, and returns the time of the first of the
// consecutive failures.
func (n *Node) recordBackupAttempt(at time.Time, err error) time.Time {
	if err == nil {
		n.backupFailure.Store(nil)
		return at
	}
	if previous := n.backupFailure.Load(); previous != nil {
		at = previous.since
	}
	n.backupFailure.Store(&backupFailure{at, err})
	return at
}

// lastBackup returns the Unix time, in seconds, of the last backup by any node.
func (n *Node) lastBackup() float64 {
	meta := n.cluster.State().View().Meta()
	if meta == nil {
		return 0
	}
	return float64(meta.LastBackup) / 1000
}

// A backupRound is one pass over the store: listing it, and then writing and removing backups.
type backupRound struct {
	cfg   *config.Backup
	store config.BackupStore
	state *fsm.Snapshot
	names backupNames
	now   time.Time
	// own are this cluster's backups in the store, and foreign are those of other clusters with the
	// same ID. Both are sorted newest first.
	own, foreign []backupEntry
}

// backUp makes a regular backup if this node is the leader and one is due, or else an extra one if
// requested, and returns its name. It then removes expired backups. wait is the time until the next
// backup or removal is due.
func (n adminNode) backUp(ctx context.Context, leads, extra bool) (name string, wait time.Duration, err error) {
	if n.cluster.State().View().Meta() == nil {
		return "", 0, nil
	}
	target := n.cfg.Backups.Inspect(n.cfg.DataDir)
	defer func() { n.coverage.target.Store(&target) }()
	if leads {
		if err := n.service.BeginBackupSeries(ctx, n.cluster.State()); err != nil {
			return "", 0, fmt.Errorf("naming the cluster's backups: %w", err)
		}
	}
	r, err := n.beginRound(ctx)
	if err != nil {
		return "", 0, err
	}
	target.Abandoned = r.abandoned()
	if regular := r.untilRegular() <= 0; leads && (regular || extra) {
		made := backupEntry{series: r.names.series.ID, at: r.now}
		if !regular {
			made.extra = r.state.Index()
		}
		name = r.names.name(made)
		err = r.removePartial(ctx)
		if failed := n.writeBackup(ctx, r, name, target.OffNodes); failed != nil {
			return "", 0, errors.Join(failed, err)
		}
		r.own = slices.Insert(r.own, 0, made)
	}
	old, wait := r.expired(r.state.View().Meta().KeptBackup)
	for _, b := range old {
		err = errors.Join(err, r.store.Remove(ctx, r.names.name(b)))
	}
	if leads {
		wait = min(wait, r.untilRegular())
	}
	return name, wait, err
}

// beginRound takes a snapshot of the current state and lists the store.
func (n adminNode) beginRound(ctx context.Context) (*backupRound, error) {
	store, err := n.cfg.Backups.Store(ctx)
	if err != nil {
		return nil, err
	}
	r := &backupRound{cfg: &n.cfg.Backups, store: store, state: n.cluster.State(), now: n.cfg.now().UTC()}
	if latest := time.UnixMilli(r.state.Time()).Add(maxBackupClockSkew).UTC(); r.now.After(latest) {
		r.now = latest // this node's clock is wrong, or it is cut off from the cluster
	}
	r.names = backupNamesOf(r.state.View().Meta())
	files, err := store.List(ctx, r.names.prefix)
	r.own, r.foreign = r.names.split(files, r.now)
	return r, err
}

// untilRegular returns the time until the next regular backup is due. Extra backups do not postpone
// it.
func (r *backupRound) untilRegular() time.Duration {
	i := slices.IndexFunc(r.own, func(b backupEntry) bool { return b.extra == 0 })
	if i < 0 {
		return 0
	}
	return r.cfg.Every - r.now.Sub(r.own[i].at)
}

// expired returns the backups to remove, and the time until the next one expires. It selects the
// extra backups that have a successor in the store, and all backups older than backup.keep. The
// newest backup is retained unless the cluster has a newer one elsewhere, described by newest,
// which may be nil.
func (r *backupRound) expired(newest *fsm.KeptBackup) (old []backupEntry, wait time.Duration) {
	var lastExtra uint64
	for _, b := range r.own {
		if r.inHistory(b) {
			lastExtra = max(lastExtra, b.extra)
		}
	}
	wait, first := backupListInterval, true
	for _, b := range r.own {
		if r.inHistory(b) && b.extra < lastExtra {
			old = append(old, b)
			continue
		}
		replaced := newest != nil && newest.Made/1000 > b.at.Unix() && r.now.UnixMilli()-newest.Made < r.cfg.Keep.Milliseconds()
		switch left := r.cfg.Keep - r.now.Sub(b.at); {
		case first && !replaced:
		case left > 0:
			wait = min(wait, left)
		default:
			old = append(old, b)
		}
		first = false
	}
	return old, wait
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
		"with the same ID. They are not deleted automatically: delete them when they are no longer needed",
		r.cfg.Dir, Counted(len(r.foreign)-i, "backup"), r.names.name(r.foreign[i]))}
}

// removePartial removes the partial files of backups that a crash interrupted.
func (r *backupRound) removePartial(ctx context.Context) error {
	return r.store.Clear(ctx, r.names.prefix, func(name string) bool {
		b, ok := r.names.parse(name)
		return ok && r.names.owns(b) && r.now.Sub(b.at) > 2*backupWriteTimeout
	})
}

// writeBackup writes the round's state to the store. It reports the backup to the cluster only
// after the file is committed.
func (n adminNode) writeBackup(ctx context.Context, r *backupRound, name string, offNodes bool) error {
	ctx, cancel := context.WithTimeout(ctx, backupWriteTimeout)
	defer cancel()
	f, err := r.store.Create(ctx, name)
	if err != nil {
		return err
	}
	defer f.Abort()
	if err := n.encodeBackup(f, r.state); err != nil {
		return err
	}
	if err := f.Commit(); err != nil {
		return err
	}
	mark := fsm.BackupMark{Made: r.now.UnixMilli(), Index: r.state.Index()}
	n.reportBackup(fsm.RecordCoverage{Backup: mark, Keep: r.cfg.Keep.Milliseconds(), OffNodes: offNodes})
	return nil
}
