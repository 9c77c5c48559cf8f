package search

import (
	"os"
	"path/filepath"
	"slices"
	"time"
)

const (
	// maxTableAge is the age up to which Run builds missing tables. No route asks for older callers.
	maxTableAge = 90 * 24 * time.Hour
	// busyTableDelay is how long the tables of a busy copy wait, so that they cost a burst of calls no
	// throughput. It leaves Run the rest of an hour to build them.
	busyTableDelay = 45 * time.Minute
)

// withoutTable returns the newest segment whose table should be built now. Only Run may call it.
func (l *logIndex) withoutTable(oldest uint64) (number uint64, ok bool) {
	owner := l.owner.Load()
	busy := owner != nil && owner.Busy()
	since := time.Now().Add(-maxTableAge).Unix()
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, k := range slices.Backward(l.finished) {
		if k.hasTable || k.number < oldest || k.times.last < since {
			continue
		}
		if !busy || time.Since(k.notes.lastRead) >= busyTableDelay {
			return k.number, true
		}
	}
	return 0, false
}

// forgetTable makes Run rebuild a segment whose table cannot be read.
func (l *logIndex) forgetTable(number uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	at, exists := slices.BinarySearchFunc(l.finished, number, segmentInfo.compare)
	if exists && l.finished[at].hasTable {
		l.finished = slices.Clone(l.finished)
		l.finished[at].hasTable = false
	}
}

// dropOutdated discards the tables of callers that were built while the log had a gap, once lines of
// that gap have arrived. Index.Gaps no longer reports those lines, so the tables would seem complete.
func (l *logIndex) dropOutdated(firstLine uint64) {
	l.mu.Lock()
	finished := l.finished
	var skippedLive lineGap
	if t := l.live.callers; t != nil {
		skippedLive = t.skipped
	}
	l.mu.Unlock()
	probe := gapProbe{dir: l.Dir, readable: firstLine}
	for _, k := range finished {
		if probe.hasLineIn(k.skipped) {
			l.dropSegment(k)
		}
	}
	if probe.hasLineIn(skippedLive) {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.recountLive(l.last)
	}
}

// A gapProbe examines a log's gaps in ascending order, with one read for a gap of many segments.
type gapProbe struct {
	dir      string
	readable uint64 // the first readable line from the start of the previous gap on
}

func (p *gapProbe) hasLineIn(gap lineGap) bool {
	if gap.next <= p.readable {
		return false
	}
	e, ok := eventAfter(p.dir, gap.after)
	p.readable = max(p.readable, e.Seq)
	return ok && e.Seq < gap.next
}

// dropSegment forgets a finished segment and deletes its file, unless it has been rebuilt meanwhile.
func (l *logIndex) dropSegment(k segmentInfo) {
	l.mu.Lock()
	defer l.mu.Unlock()
	at := slices.Index(l.finished, k)
	if at < 0 {
		return
	}
	if k.stored && !l.readOnly {
		_ = os.Remove(filepath.Join(l.files, k.name())) // store reports a directory that cannot be written
	}
	l.finished = slices.Delete(slices.Clone(l.finished), at, at+1)
}

// recountLive builds the live segment's table again, from its lines up to last. l.mu must be held.
func (l *logIndex) recountLive(last uint64) {
	start := l.start(l.live.number)
	l.live.callers = newTable(start)
	l.fill(l.live, max(last, start)-start)
	l.live.callers.skipTo(last + 1)
}
