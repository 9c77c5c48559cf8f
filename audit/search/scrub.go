package search

import (
	"context"
	"os"
	"slices"
	"time"

	"github.com/kmsd/kmsd/internal/sys/sleep"
)

// A scrub rereads a log to find the damage that no search has met. The modification time of a segment's
// file says when its lines were last read, so neither a restart nor downtime makes it miss its turn.
const (
	// firstScrubAfter keeps a scrub from competing with the start of a node.
	firstScrubAfter = time.Hour
	scrubEvery      = 24 * time.Hour
	// The newest segments are read daily. The period of the others is such that about scrubOlder are due each day.
	scrubNewest = 64
	scrubOlder  = 128
	// Other nodes keep their copies for up to copyLifetime. Until then, the period is at most maxCopiedPeriod.
	copyLifetime    = 90 * 24 * time.Hour
	maxCopiedPeriod = 30 * 24 * time.Hour
	// A round of Run reads one segment, and another for every scrubPerRound that the log has. It thus
	// gets through any log in less than half of maxCopiedPeriod.
	scrubPerRound = 1 << 14
)

// scrub reads some of the segments that are due, and notes their unreadable lines. Only Run may call it.
func (l *logIndex) scrub(ctx context.Context) {
	now := time.Now()
	if l.liveScrubDue.IsZero() {
		l.firstScrub = now.Add(firstScrubAfter)
		l.liveScrubDue = l.firstScrub
	}
	if now.Before(l.firstScrub) {
		return
	}
	l.mu.Lock()
	live, finished := l.live.number, l.finished
	l.mu.Unlock()
	if !now.Before(l.liveScrubDue) {
		l.liveScrubDue = now.Add(scrubEvery)
		l.reread(ctx, live, time.Time{})
	}
	for _, k := range dueForScrub(finished, now) {
		if ctx.Err() != nil {
			return
		}
		l.reread(ctx, k.number, k.notes.lastRead)
		k.notes.lastRead = now
		if path, stored := l.path(k.number); stored {
			_ = os.Chtimes(path, time.Time{}, now) // otherwise the segment is due again after a restart
		}
	}
}

// reread reads a segment. Where a checksum is older than the last reading, it spares parsing, which is half of the work.
func (l *logIndex) reread(ctx context.Context, number uint64, lastRead time.Time) {
	began := time.Now()
	l.linesChangedSince(lastRead, l.start(number), segmentBlocks*l.blockLines, func(*Event) {})
	sleep.For(ctx, pauseRatio*time.Since(began))
}

// dueForScrub returns the segments to read in one round, newest first.
func dueForScrub(finished []segmentInfo, now time.Time) (due []segmentInfo) {
	older := len(finished) - scrubNewest
	olderPeriod := time.Duration((older+scrubOlder-1)/scrubOlder) * scrubEvery
	copiedSince := now.Add(-copyLifetime).Unix()
	for i, k := range slices.Backward(finished) {
		period := olderPeriod
		if i >= older {
			period = scrubEvery
		} else if k.times.last >= copiedSince {
			period = min(period, maxCopiedPeriod)
		}
		unread := now.Sub(k.notes.lastRead)
		if unread >= period || unread < -clockSteps*time.Second {
			due = append(due, k)
		}
		if len(due) > len(finished)/scrubPerRound {
			break
		}
	}
	return due
}
