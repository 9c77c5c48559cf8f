package server

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awss3"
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
func (n *Server) runBackupSchedule(ctx context.Context) {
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
	// failingSince is when listing or writing began to fail, or zero. Failed deletions do not count.
	failingSince time.Time
	watch        backupWatch
	checks       backupChecks
}

// check makes or removes the backups that are due. Extra backups start at least half of
// backup.within apart, which leaves the other half for writing one, for a retry or for an election.
func (s *backupSchedule) check(ctx context.Context) {
	n, cfg := s.n, &s.n.cfg.Backups
	s.watch.check(ctx, n.Server, n.cluster.Status().Leads)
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
	result, err := n.backUp(ctx, leads, extra, &s.checks)
	s.counted = n.countedBackup().Name
	if len(n.backupsAhead(n.cluster.State())) > 0 {
		result.wait = min(result.wait, strayListInterval)
	}
	if result.made != "" {
		s.nextExtra = now.Add(cfg.Within / 2)
		n.cfg.Log.Info("a backup was made", "file", strings.TrimSuffix(awss3.TrimProfile(cfg.Dir), "/")+"/"+result.made)
	}
	failure := cmp.Or(err, result.removing)
	since := n.recordBackupAttempt(now, failure)
	if failure != nil && ctx.Err() == nil {
		n.cfg.Log.Error("could not create or delete a backup", "err", failure)
		result.wait = min(result.wait, backupRetryDelay(now.Sub(since)))
	}
	if err == nil {
		s.failingSince = time.Time{}
		s.next = now.Add(result.wait)
		return
	}
	s.failingSince = cmp.Or(s.failingSince, now)
	s.next = n.cfg.now().Add(backupRetryDelay(now.Sub(s.failingSince)))
	if extra {
		s.nextExtra = s.next
	}
}

func backupRetryDelay(failingFor time.Duration) time.Duration {
	return min(max(failingFor, firstBackupRetry), maxBackupRetry)
}

func (s *backupSchedule) needsExtra() bool {
	return s.n.targetLacksChanges() || s.watch.needsReplacement(s.n.cluster.State().View().Meta())
}

// lastRegularBackup returns the cluster's latest regular backup or, before the state records those, its
// latest automatic one.
func (n *Server) lastRegularBackup() fsm.BackupMark {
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
func (n *Server) recordBackupAttempt(at time.Time, err error) time.Time {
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
func (n *Server) lastBackup() float64 {
	meta := n.cluster.State().View().Meta()
	if meta == nil {
		return 0
	}
	return float64(n.lastBackupTime(meta)) / 1000
}

// lastBackupTime ignores backups that are dated in the future, which would hide the lack of newer ones.
func (n *Server) lastBackupTime(meta *fsm.Cluster) int64 {
	return meta.LastBackupBy(n.cluster.Clocks().Wall.Add(maxBackupClockSkew).UnixMilli())
}
