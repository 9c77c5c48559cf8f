package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/kmsd/kmsd/cluster/raftstore"
	"github.com/kmsd/kmsd/cluster/snapstore"
)

const (
	// The log's limit is logsPerState times the size of a snapshot, and at least minLogLimit bytes. The
	// larger the state, the rarer are its snapshots.
	logsPerState = 4
	minLogLimit  = 64 << 20
	// snapshotsPerLog is how many snapshots are taken while the log fills up to its limit. Replaying that
	// share of the log takes about as long as loading the snapshot.
	snapshotsPerLog = 8
)

// A logLimiter limits the log in bytes. Raft only counts entries, and one with the last uses of keys is
// as large as dozens of others. It runs in the purger's goroutine, because only one may rewrite raft.db.
type logLimiter struct {
	*purger
	period int64 // the purger's hourly period at the last check
}

func newLogLimiter(p *purger) *logLimiter {
	return &logLimiter{purger: p, period: p.hour(p.n.clock.Wall())}
}

// untilNextRun returns the time until this node's next turn, which comes once a minute. Members that
// compacted at the same time would all be slow at once.
func (l *logLimiter) untilNextRun() time.Duration {
	every := l.n.raft.ReloadableConfig().SnapshotInterval
	now := l.n.clock.Wall().Add(l.stagger(every))
	margin := every / 20 // the timer may fire early by the wall clock
	return now.Add(margin).Truncate(every).Add(every).Sub(now)
}

// run enforces the limit once. The next run repeats a failed snapshot or compaction. A failed
// rewrite waits for the next hour.
func (l *logLimiter) run(ctx context.Context) {
	n := l.n
	err := l.enforce(ctx)
	switch {
	case errors.Is(err, raftstore.ErrUncertain):
		n.fatal.fail(ExitRestart, err)
	case err != nil && ctx.Err() == nil && !n.closing.Load():
		n.log.Warn("shrinking the Raft log failed and will be retried", "err", err)
	}
}

func (l *logLimiter) enforce(ctx context.Context) error {
	state, err := l.n.snapshots.Largest()
	if err != nil {
		return err
	}
	limit := max(l.n.cfg.hooks.logLimit, logsPerState*state)
	if l.needsSnapshot(limit) {
		_ = l.n.takeSnapshot(ctx) // Raft and the store log why it failed
	}
	if err := l.compact(limit); err != nil && !errors.Is(err, errEntriesNeeded) {
		return err
	}
	return l.shrinkFile(ctx, limit)
}

// compact deletes the entries beyond the limit, but none from the older snapshot on.
func (l *logLimiter) compact(limit uint64) error {
	beyond := l.n.store.Beyond(limit)
	if beyond == 0 {
		return nil
	}
	_, older := l.snapshotIndexes()
	return l.n.compactLog(min(beyond+1, older))
}

// needsSnapshot reports whether a new snapshot would shorten a long replay, or release entries beyond the limit.
func (l *logLimiter) needsSnapshot(limit uint64) bool {
	due := l.n.store.Beyond(limit / snapshotsPerLog)
	if due == 0 {
		return false
	}
	newest, older := l.snapshotIndexes()
	longReplay := newest < due && newest < l.n.applied.Load()
	retainsTooMuch := older < l.n.store.Beyond(limit) && older < newest
	return longReplay || retainsTooMuch
}

// snapshotIndexes returns the log indexes of the two snapshots, and 0 for one that is missing.
func (l *logLimiter) snapshotIndexes() (newest, older uint64) {
	list, _ := l.n.snapshots.List() // Raft's store logs errors
	if len(list) > 0 {
		newest = list[0].Index
	}
	if len(list) == snapstore.Kept {
		older = list[snapstore.Kept-1].Index
	}
	return newest, older
}

// shrinkFile rewrites an oversized raft.db, because bbolt reuses free pages but never releases them. Like
// a purge, it waits for the start of this node's hourly period and needs disk space.
func (l *logLimiter) shrinkFile(ctx context.Context, limit uint64) error {
	n := l.n
	period := l.hour(n.clock.Wall())
	if period == l.period {
		return nil
	}
	l.period = period
	oversized, err := l.isOversized(limit)
	if err != nil || !oversized {
		return err
	}
	if err := l.checkSpace(); err != nil {
		return err
	}
	pause, err := n.store.Rewrite(ctx, n.cfg.hooks.purge.at)
	if err != nil {
		return fmt.Errorf("rewriting the file: %w", err)
	}
	n.log.Info("the Raft log's file was rewritten to free disk space", "writes_paused", pause)
	return nil
}

// isOversized reports whether raft.db is over twice as large as the limit, and as the part that is in use.
func (l *logLimiter) isOversized(limit uint64) (bool, error) {
	info, err := os.Stat(l.n.store.Path())
	if err != nil {
		return false, err
	}
	used, err := l.n.store.Used()
	return uint64(info.Size()) > 2*max(limit, used), err
}
