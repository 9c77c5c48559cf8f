package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/server/config"
)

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
	files  fsm.BackupFiles
	checks *backupChecks
}

// A roundResult is the outcome of a round that has written the backup that was due, if any.
type roundResult struct {
	made     string        // the name of the new backup, or ""
	wait     time.Duration // until the next backup or removal is due
	removing error         // why expired or partial files remain
}

// backUp makes a regular backup if this node is the leader and one is due, or else an extra one if
// requested. It then removes expired backups.
func (n adminNode) backUp(ctx context.Context, leads, extra bool, checks *backupChecks) (result roundResult, err error) {
	if n.cluster.State().View().ClusterVersion() < fsm.FloorVersion { // it could not record which backups to keep
		return result, nil
	}
	target := n.cfg.Backups.Inspect(n.cfg.DataDir)
	defer func() { n.coverage.target.Store(&target) }()
	if leads {
		if err := n.service.BeginBackupSeries(ctx, n.cluster.State()); err != nil {
			return result, fmt.Errorf("naming the cluster's backups: %w", err)
		}
	}
	r, err := n.beginRound(ctx)
	if err != nil {
		return result, err
	}
	r.checks = checks
	target.Abandoned = r.abandoned()
	if regular := r.untilRegular() <= 0; leads && (regular || extra) {
		made := backupEntry{series: r.names.series.ID, at: r.now, orAt: r.otherTime(n.cfg.now())}
		if !regular {
			made.extra = r.state.Index()
		}
		if position := n.cluster.Mark(ctx, r.state); position.Mark != 0 && made.series != "" {
			made.position = position
		}
		result.removing = r.removePartial(ctx)
		if err := n.writeMakingRoom(ctx, r, made, target.OffNodes); err != nil {
			return roundResult{}, errors.Join(err, result.removing)
		}
		result.made = r.names.name(made)
		r.own = slices.Insert(r.own, 0, made)
	}
	r.files = n.cluster.State().View().Meta().BackupFiles()
	result.wait, err = r.removeExpired(ctx)
	result.removing = errors.Join(result.removing, err)
	target.Abandoned = append(target.Abandoned, r.unusable()...)
	if leads {
		result.wait = min(result.wait, r.untilRegular())
	}
	return result, nil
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
	r.files = r.state.View().Meta().BackupFiles()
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
// after the file is committed. It also returns how many bytes the store took before an error.
func (n adminNode) writeBackup(ctx context.Context, r *backupRound, b backupEntry, offNodes bool) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, backupWriteTimeout)
	defer cancel()
	f, err := r.store.Create(ctx, r.names.name(b))
	if err != nil {
		return 0, err
	}
	defer f.Abort()
	written := byteCounter{w: f}
	if err := n.encodeBackup(&written, r.state); err != nil {
		return written.size, err
	}
	if err := f.Commit(); err != nil {
		return written.size, err
	}
	mark := fsm.BackupMark{Made: r.now.UnixMilli(), Index: r.state.Index()}
	made := fsm.RecordCoverage{Backup: mark, Keep: r.cfg.Keep.Milliseconds(), OffNodes: offNodes}
	if b.isRegular() {
		made.RegularBy = r.node
	}
	made.File = fsm.BackupFile{Node: r.node, Name: r.names.name(b), Size: int64(written.size)}
	keyID := f.KeyID()
	if keyID == "" { // a store may name a bucket's default key only to readers
		keyID, _ = r.store.KeyID(ctx, made.File.Name) // backupWatch asks again
	}
	made.OwnKey = ownKey(n.cluster.State(), keyID)
	planRetention(r.state, b.isRegular(), &made)
	n.reportBackup(made)
	return written.size, nil
}

// A byteCounter counts the bytes that a writer accepts.
type byteCounter struct {
	w    io.Writer
	size uint64
}

// Write implements io.Writer.
func (c *byteCounter) Write(p []byte) (int, error) {
	n, err := c.w.Write(p)
	c.size += uint64(n)
	return n, err
}
