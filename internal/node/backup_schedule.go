package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/backup/awss3"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/node/config"
	"github.com/kmsd/kmsd/internal/sys/sleep"
)

const (
	// backupCheckInterval is how often a node checks whether a backup or a removal is due.
	// backupListInterval is the longest time for which it relies on its last listing of the store.
	backupCheckInterval = 10 * time.Second
	backupListInterval  = time.Hour
	// strayListInterval lets the warning about another history's backups end soon after they are deleted.
	strayListInterval = time.Minute
	// The backoff after a failure grows from firstBackupRetry to maxBackupRetry: one lost request must
	// not delay the backup of a change for long, and a full disk must not be refilled constantly.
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
	_ = n.relistBackups(ctx) // so that a restored node warns as soon as it is ready; the first round reports an error
	schedule := backupSchedule{n: adminNode{n}}
	for ctx.Err() == nil {
		schedule.check(ctx)
		sleep.For(ctx, backupCheckInterval)
	}
}

// A backupSchedule decides when a node accesses the backup store. Only one goroutine uses it.
type backupSchedule struct {
	n         adminNode
	wasLeader bool // whether the node was the leader at the previous check
	// next is when a regular backup or a removal is due, and nextExtra the earliest time for an
	// extra backup.
	next, nextExtra time.Time
	// last is the cluster's latest regular backup at the previous pass over the store. A newer one may
	// let a follower remove a backup of its own.
	last fsm.BackupMark
	// jumped is whether the clocks had jumped at that pass. Backups fall due when the jump is accepted.
	jumped bool
	// counted is the backup that counted after that pass. It can be removed once another one counts.
	counted string
	watch   backupWatch
}

// check makes or removes the backups that are due. Extra backups start at least half of
// backup.within apart, which leaves the other half for writing one, for a retry or for an election.
func (s *backupSchedule) check(ctx context.Context) {
	n, cfg := s.n, &s.n.cfg.Backups
	s.watch.check(ctx, n.Node, n.cluster.Status().Leads)
	now, leads := n.cfg.now(), n.cluster.Status().Leads
	if now.Add(backupListInterval).Before(s.next) || now.Add(max(cfg.Within, maxBackupRetry)).Before(s.nextExtra) {
		s.next, s.nextExtra = now, now // the clock jumped backward
	}
	extra := leads && !now.Before(s.nextExtra) && s.needsExtra()
	if leads && n.backupFailure.Load() == nil && n.countedBackup().Name != s.counted {
		s.next = now
	}
	last, jumped := n.lastRegularBackup(), n.cluster.Clocks().Jumped
	if now.Before(s.next) && leads == s.wasLeader && !extra && (leads || last == s.last) && jumped == s.jumped {
		return
	}
	s.wasLeader, s.last, s.jumped = leads, last, jumped
	made, wait, err := n.backUp(ctx, leads, extra)
	s.counted = n.countedBackup().Name
	if len(n.backupsAhead(n.cluster.State())) > 0 {
		wait = min(wait, strayListInterval)
	}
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

func (s *backupSchedule) needsExtra() bool {
	return s.n.targetLacksChanges() || s.watch.needsReplacement(s.n.cluster.State().View().Meta())
}

// lastRegularBackup returns the cluster's latest regular backup or, before the state records those, its
// latest automatic one.
func (n *Node) lastRegularBackup() fsm.BackupMark {
	switch meta := n.cluster.State().View().Meta(); {
	case meta == nil:
		return fsm.BackupMark{}
	case len(meta.RegularBackups) > 0:
		return meta.RegularBackups[len(meta.RegularBackups)-1].Backup
	default:
		return meta.Coverage().Automatic
	}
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
	return float64(n.lastBackupTime(meta)) / 1000
}

// lastBackupTime ignores backups that are dated in the future, which would hide the lack of newer ones.
func (n *Node) lastBackupTime(meta *fsm.Cluster) int64 {
	return meta.LastBackupBy(n.cluster.Clocks().Wall.Add(maxBackupClockSkew).UnixMilli())
}

// A backupRound is one pass over the store: listing it, and then writing and removing backups.
type backupRound struct {
	cfg    *config.Backup
	store  config.BackupStore
	state  *fsm.Snapshot
	names  backupNames
	node   string // this node's ID
	now    time.Time
	latest time.Time // see latestTime
	paused bool      // nothing expires by age
	// own are this cluster's backups in the store, and foreign are those of other clusters with the
	// same ID. Both are sorted newest first.
	own, foreign []backupEntry
	// future and damaged name files of this cluster that do not count as backups.
	future, damaged []string
	// files includes the round's own backup, if the cluster has recorded it.
	files fsm.BackupFiles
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
		made := backupEntry{series: r.names.series.ID, at: r.now, orAt: r.otherTime(n.cfg.now())}
		if !regular {
			made.extra = r.state.Index()
		}
		if position := n.cluster.Mark(ctx, r.state); position.Mark != 0 && made.series != "" {
			made.position = position
		}
		name = r.names.name(made)
		err = r.removePartial(ctx)
		if failed := n.writeBackup(ctx, r, made, target.OffNodes); failed != nil {
			return "", 0, errors.Join(failed, err)
		}
		r.own = slices.Insert(r.own, 0, made)
	}
	r.files = n.cluster.State().View().Meta().BackupFiles()
	wait, removing := r.removeExpired(ctx)
	target.Abandoned = append(target.Abandoned, r.unusable()...)
	if leads {
		wait = min(wait, r.untilRegular())
	}
	return name, wait, errors.Join(err, removing)
}

// beginRound takes a snapshot of the current state and lists the store.
func (n adminNode) beginRound(ctx context.Context) (*backupRound, error) {
	store, err := n.cfg.Backups.Store(ctx)
	if err != nil {
		return nil, err
	}
	clocks := n.cluster.Clocks()
	r := &backupRound{
		cfg: &n.cfg.Backups, store: store, state: n.cluster.State(), node: n.cluster.ID(), now: clocks.Trusted, paused: clocks.KeepsBackups,
		latest: latestTime(clocks),
	}
	r.names = backupNamesOf(r.state)
	files, err := store.List(ctx, r.names.prefix)
	r.own, r.foreign = r.names.split(files, r.now)
	r.future = r.names.future(files, clocks.Wall)
	if err == nil {
		n.coverage.listed.Store(&files)
		n.coverage.hasForeign.Store(len(r.foreign) > 0)
	}
	return r, err
}

// untilRegular returns the time until the next regular backup is due. Extra backups do not postpone
// it.
func (r *backupRound) untilRegular() time.Duration {
	i := slices.IndexFunc(r.own, backupEntry.isRegular)
	if i < 0 {
		return 0
	}
	return r.cfg.Every - r.now.Sub(r.own[i].at)
}

// removePartial removes the partial files of backups that a crash interrupted.
func (r *backupRound) removePartial(ctx context.Context) error {
	return r.store.Clear(ctx, r.names.prefix, func(name string) bool {
		b, ok := r.names.parse(name)
		return ok && r.names.inSeries(b) && r.now.Sub(b.at) > 2*backupWriteTimeout
	})
}

// writeBackup writes the round's state to the store. It reports the backup to the cluster only
// after the file is committed.
func (n adminNode) writeBackup(ctx context.Context, r *backupRound, b backupEntry, offNodes bool) error {
	ctx, cancel := context.WithTimeout(ctx, backupWriteTimeout)
	defer cancel()
	f, err := r.store.Create(ctx, r.names.name(b))
	if err != nil {
		return err
	}
	defer f.Abort()
	var size byteCounter
	if err := n.encodeBackup(io.MultiWriter(f, &size), r.state); err != nil {
		return err
	}
	if err := f.Commit(); err != nil {
		return err
	}
	mark := fsm.BackupMark{Made: r.now.UnixMilli(), Index: r.state.Index()}
	made := fsm.RecordCoverage{Backup: mark, Keep: r.cfg.Keep.Milliseconds(), OffNodes: offNodes}
	if b.isRegular() && r.state.View().ClusterVersion() >= fsm.ClockJumps {
		made.RegularBy = r.node
	}
	if r.state.View().ClusterVersion() >= fsm.CheckedBackups {
		made.File = fsm.BackupFile{Node: r.node, Name: r.names.name(b), Size: int64(size)}
		keyID := f.KeyID()
		if keyID == "" { // a store may name a bucket's default key only to readers
			keyID, _ = r.store.KeyID(ctx, made.File.Name) // backupWatch asks again
		}
		made.OwnKey = ownKey(n.cluster.State(), keyID)
		planRetention(r.state, b.isRegular(), &made)
	}
	n.reportBackup(made)
	return nil
}

// A byteCounter counts the bytes that are written to it.
type byteCounter int64

// Write implements io.Writer.
func (c *byteCounter) Write(p []byte) (int, error) {
	*c += byteCounter(len(p))
	return len(p), nil
}
