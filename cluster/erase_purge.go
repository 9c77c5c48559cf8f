package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kmsd/kmsd/cluster/raftstore"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/volume"
)

const (
	// purgeEvery is the shortest time between two purges of a node's disk. Destroyed
	// secrets stay on the disk for about that long.
	purgeEvery = time.Hour
	// purgePollInterval is how often the state is compared with the disk.
	purgePollInterval = 30 * time.Second
	// purgeRetry is the delay after a failed attempt.
	purgeRetry = 10 * time.Minute
	// purgeLagTimeout is how long the leader's purge waits for a member that lacks entries. A
	// member that returns later receives a snapshot.
	purgeLagTimeout = 12 * time.Hour
	// PurgeLimit is the maximum time until destroyed secrets are purged from the disk of every
	// running node.
	PurgeLimit = 24 * time.Hour
)

// purgeFile is the content of erased.json.
type purgeFile struct {
	// Cleared is the log index up to which destroyed secrets have been purged from this disk.
	Cleared uint64 `json:"cleared"`
	// Since is when the oldest destroyed secret that may still be on the disk was destroyed, in
	// milliseconds since 1970, or 0 if there is none.
	Since int64 `json:"since,omitempty"`
}

// A purger removes destroyed secrets from this node's disk, where they remain in older log entries,
// in snapshots and in freed pages of raft.db. Its decisions depend only on the state and the files,
// so a restart does not affect them. It is used by one goroutine.
type purger struct {
	n    *Node
	file purgeFile
	// fileExists is set if erased.json exists. A node without it has just joined, so nothing on its
	// disk is older than the join.
	fileExists   bool
	notBefore    time.Duration // earliest boot time for the next attempt
	loggedReason string        // the last logged reason for postponing
}

// purgeLoop purges the disk whenever necessary, and limits the size of the log. It starts once the
// node has caught up with a leader.
func (n *Node) purgeLoop() {
	select {
	case <-n.caughtUp:
	case <-n.ctx.Done():
		return
	}
	p := newPurger(n)
	tick := time.NewTicker(n.cfg.hooks.purge.poll)
	defer tick.Stop()
	limiter := newLogLimiter(p)
	limitTimer := time.NewTimer(limiter.untilNextRun())
	defer limitTimer.Stop()
	for {
		if err := p.check(n.ctx); err != nil && n.ctx.Err() == nil && !n.closing.Load() {
			p.failed(err)
		}
		select {
		case <-tick.C:
		case <-n.erasures:
		case <-limitTimer.C:
			limiter.run(n.ctx)
			limitTimer.Reset(limiter.untilNextRun())
		case <-n.ctx.Done():
			return
		}
	}
}

// newPurger reads erased.json. If the file cannot be read, the disk is purged once more.
func newPurger(n *Node) *purger {
	p := &purger{n: n}
	err := n.dir.readJSON(fileErased, &p.file)
	p.fileExists = err == nil
	if !p.fileExists {
		p.file = purgeFile{}
	}
	n.purgedIndex.Store(p.file.Cleared)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		n.log.Error("cannot read the progress of purging destroyed secrets from the disk", "err", err)
	}
	return p
}

// failed logs a failed attempt, and sets the time of the next one.
func (p *purger) failed(err error) {
	n := p.n
	n.metrics.purges.WithLabelValues("failed").Inc()
	p.notBefore = n.clock.Boot() + n.cfg.hooks.purge.retry
	level := slog.LevelWarn
	if p.age() > PurgeLimit {
		level = slog.LevelError
	}
	n.log.Log(n.ctx, level, "purging destroyed secrets from the disk failed and will be retried", "err", err)
	if errors.Is(err, raftstore.ErrUncertain) {
		n.fatal.fail(ExitRestart, err)
	}
}

// age returns how long destroyed secrets may have been on the disk.
func (p *purger) age() time.Duration {
	if p.file.Since == 0 {
		return 0
	}
	return p.n.clock.Wall().Sub(time.UnixMilli(p.file.Since))
}

// check compares the state with the disk, and purges the disk if a purge is due.
func (p *purger) check(ctx context.Context) error {
	e := p.n.machine.View().Erasure()
	remains, err := p.hasDestroyedSecrets(e)
	if err != nil {
		return err
	}
	if err := p.recordPending(e, remains); err != nil {
		return err
	}
	if !remains || !p.isDue() && !p.n.rootRotation.needsPurge() || p.n.clock.Boot() < p.notBefore {
		return nil
	}
	if why := p.blockedBy(e.ModIndex); why != nil {
		p.postpone(why)
		return nil
	}
	err = p.purge(ctx, e.ModIndex)
	if errors.Is(err, raft.ErrNothingNewToSnapshot) || errors.Is(err, errEntriesNeeded) {
		p.postpone(err)
		return nil
	}
	p.loggedReason = ""
	return err
}

// hasDestroyedSecrets reports whether destroyed secrets may be on the disk.
func (p *purger) hasDestroyedSecrets(e *fsm.Erasure) (bool, error) {
	switch {
	case e == nil:
		return false, nil
	case e.ModIndex > p.file.Cleared:
		return true, nil
	}
	first, last, err := raftstore.Bounds(p.n.logs)
	if err != nil {
		return false, err
	}
	old, err := p.n.snapshots.Before(e.ModIndex)
	return first < e.ModIndex && last > 0 || len(old) > 0, err
}

// recordPending stores since when destroyed secrets may be on the disk, and publishes that time for
// Status.
func (p *purger) recordPending(e *fsm.Erasure, remains bool) error {
	f := p.file
	now := p.n.clock.Wall().UnixMilli()
	switch {
	case !remains:
		f.Since = 0
	case f.Since == 0 && p.fileExists:
		f.Since = min(e.Time, now)
	case f.Since == 0:
		f.Since = now
	}
	if err := p.write(f); err != nil {
		return err
	}
	if remains {
		p.n.remnant.Store(&UnpurgedSecrets{Index: e.ModIndex, Since: time.UnixMilli(f.Since)})
	} else {
		p.n.remnant.Store(nil)
	}
	return nil
}

func (p *purger) write(f purgeFile) error {
	if p.fileExists && f == p.file {
		return nil
	}
	if err := p.n.dir.writeChecked(fileErased, f); err != nil {
		return err
	}
	p.file, p.fileExists = f, true
	p.n.purgedIndex.Store(f.Cleared)
	return nil
}

// isDue reports whether a new hourly period has started for this node since the first pending
// erasure. The log is thus rewritten at most once an hour, no matter how many secrets are
// destroyed. The members' periods are staggered so that they do not all rewrite at the same time.
func (p *purger) isDue() bool {
	return p.hour(p.n.clock.Wall()) != p.hour(time.UnixMilli(p.file.Since))
}

// hour returns the number of this node's hourly period that contains t.
func (p *purger) hour(t time.Time) int64 {
	every := p.n.cfg.hooks.purge.every
	return t.Add(p.stagger(every)).UnixMilli() / every.Milliseconds()
}

// stagger returns this node's offset in a period. The members' offsets divide the period evenly.
func (p *purger) stagger(period time.Duration) time.Duration {
	nodes := p.n.machine.View().Nodes()
	rank := slices.IndexFunc(nodes, func(r *fsm.NodeRecord) bool { return r.ID == p.n.id })
	if rank < 0 {
		return 0
	}
	return period * time.Duration(rank) / time.Duration(len(nodes))
}

// blockedBy returns why the disk must not be purged now, or nil.
func (p *purger) blockedBy(index uint64) error {
	n := p.n
	if lagging := n.lagging(index); lagging != "" && p.age() < n.cfg.hooks.purge.lagTimeout {
		return fmt.Errorf("member %s still needs log entries that would be deleted", lagging)
	}
	return p.checkSpace()
}

// checkSpace returns an error if rewriting the files would leave the disk low on space.
func (p *purger) checkSpace() error {
	n := p.n
	need, err := n.purgeSpace()
	if err != nil {
		return fmt.Errorf("measuring the files: %w", err)
	}
	if d := n.disk(); d.Size > 0 && (volume.Room{Free: d.Free - min(d.Free, need), Size: d.Size}).Under(volume.Low) {
		return fmt.Errorf("%w: rewriting the files needs %d bytes", errDisk, need)
	}
	return nil
}

func (p *purger) postpone(why error) {
	if p.loggedReason == why.Error() {
		return
	}
	p.loggedReason = why.Error()
	p.n.metrics.purges.WithLabelValues("postponed").Inc()
	p.n.log.Info("purging destroyed secrets from the disk is postponed", "why", why)
}

// lagging returns a member that, according to its heartbeat replies, has not applied index, or "".
// Only the leader has to wait for such members, because only the leader sends entries.
func (n *Node) lagging(index uint64) string {
	l := n.lead.Load()
	if l == nil {
		return ""
	}
	for _, m := range l.memberStates() {
		if m.Last.Applied < index {
			return m.ID
		}
	}
	return ""
}

// purge removes everything older than index from the disk. A crash after any step is harmless,
// because only data that is no longer needed is deleted and the next attempt starts over.
func (p *purger) purge(ctx context.Context, index uint64) error {
	n, at := p.n, p.n.cfg.hooks.purge.at
	start := n.clock.Boot()
	if err := errors.Join(n.coverBySnapshots(ctx, index), at("snapshots")); err != nil {
		return err
	}
	if err := errors.Join(n.snapshots.DropBefore(index), at("dropped")); err != nil {
		return err
	}
	if err := errors.Join(n.compactLog(index), at("cut")); err != nil {
		return err
	}
	pause, err := n.store.Rewrite(ctx, at)
	if err = errors.Join(err, at("rewritten")); err != nil {
		return err
	}
	if err := p.write(purgeFile{Cleared: index}); err != nil {
		return err
	}
	n.remnant.Store(nil)
	n.evictErased(nil) // a concurrent request may have cached the secret again while it was destroyed
	n.metrics.purges.WithLabelValues("done").Inc()
	n.log.Info("the disk is clear of the secrets that were destroyed", "up_to_index", index,
		"took", n.clock.Boot()-start, "writes_paused", pause)
	return nil
}

// UnpurgedSecrets describes destroyed secrets that may still be on this node's disk.
type UnpurgedSecrets struct {
	// Index is the log index of the last command that destroyed secrets.
	Index uint64
	// Since is when the first of them was destroyed, or when this node joined.
	Since time.Time
}

// remnantSeconds returns how long destroyed secrets may have been on the disk.
func (n *Node) remnantSeconds() float64 {
	s := n.remnant.Load()
	if s == nil {
		return 0
	}
	return max(0, n.clock.Wall().Sub(s.Since).Seconds())
}
