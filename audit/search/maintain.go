package search

import (
	"context"
	"math"
	"os"
	"path/filepath"
	"time"

	"github.com/kmsd/kmsd/audit/store"
	"github.com/kmsd/kmsd/internal/sys/sleep"
)

// make builds a segment from the log, stores it and returns it.
func (l *logIndex) make(number uint64) *segment {
	l.buildMu.Lock()
	defer l.buildMu.Unlock()
	s := l.read(number)
	l.mu.Lock()
	defer l.mu.Unlock()
	if number < l.live.number {
		l.store(s)
	}
	return s
}

const (
	// maintainEvery is how often Run looks for missing segments. It also limits each log's turn, so that
	// the backlog of one does not delay the others.
	maintainEvery = time.Minute
	// pauseRatio is the ratio of pause to work, which limits Run to a quarter of one CPU.
	pauseRatio = 3
)

// Run indexes the records that are older than the index, looks for damage, and deletes the segments of
// lines that the logs no longer have. It returns when ctx is done.
func (x *Index) Run(ctx context.Context) {
	for ctx.Err() == nil {
		nextRound := time.Now().Add(maintainEvery)
		x.mu.Lock()
		logs := make([]*logIndex, 0, len(x.logs))
		for _, l := range x.logs {
			logs = append(logs, l)
		}
		x.mu.Unlock()
		for _, l := range logs {
			l.maintain(ctx)
		}
		sleep.For(ctx, time.Until(nextRound))
		if ctx.Err() == nil { // at shutdown, all logs are forgotten
			x.clean()
		}
	}
}

// clean deletes the index files of logs that no longer exist.
func (x *Index) clean() {
	folders, err := subfolders(x.dir)
	if err != nil {
		return // the next round retries
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	for name := range folders {
		if x.logs[name] == nil {
			_ = os.RemoveAll(filepath.Join(x.dir, name))
		}
	}
}

func (l *logIndex) maintain(ctx context.Context) {
	oldest := l.oldest()
	if l.files == "" || oldest == math.MaxUint64 {
		return
	}
	l.drop(oldest)
	l.dropOutdated(l.firstLine())
	l.updateSuspects()
	l.scrub(ctx)
	turnEnds := time.Now().Add(maintainEvery)
	for ctx.Err() == nil && time.Now().Before(turnEnds) {
		number, ok := l.missing(oldest)
		if !ok {
			return
		}
		began := time.Now()
		l.make(number)
		if again, ok := l.missing(oldest); ok && again == number {
			return // it could not be written
		}
		sleep.For(ctx, pauseRatio*time.Since(began))
	}
}

// oldest returns the number of the first segment for which the log has lines, or math.MaxUint64 if
// it has none.
func (l *logIndex) oldest() uint64 {
	first := l.firstLine()
	if first == math.MaxUint64 {
		return first
	}
	number, _ := l.segmentOf(first)
	return number
}

// firstLine returns the first line that the log has, or math.MaxUint64 if it has none.
func (l *logIndex) firstLine() uint64 {
	first, _, err := store.Extent(l.Dir)
	if err != nil || first == 0 {
		return math.MaxUint64
	}
	return first
}
