package search

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sort"
	"strconv"
	"strings"
	"sync"

	"github.com/kmsd/kmsd/audit/store"
)

// An Index remembers a line of each gap that it finds within a log, in the name of an empty file.
// A segment that was built without some lines would never lead a search to them again.

const (
	suspectSuffix = ".gap"
	// maxGaps limits the work for one log. Its older gaps are reported as one, from the log's first line.
	maxGaps = 16
)

// suspects are the lines of a log that could not be read.
type suspects struct {
	mu     sync.Mutex
	lines  map[uint64]uint64 // guarded by mu: the last readable line before each, or 0 if it is unknown
	starts []uint64          // guarded by mu: the first lines of the log's files, when they were last listed

	endsChecked sync.Once // see CheckFileEnds
}

// Suspect makes Index.Gaps check a line of a log.
func (x *Index) Suspect(log string, line uint64) {
	if l := x.log(log); l != nil {
		l.suspect(line)
	}
}

// CheckFileEnds lets Index.Gaps find the files that were deleted or truncated before the index was opened.
// It reads the end of each closed file, once for each log.
func (x *Index) CheckFileEnds(ctx context.Context, logs []Log) {
	for _, log := range logs {
		if l := x.log(log.Name); l != nil {
			l.suspects.endsChecked.Do(func() { l.checkFileEnds(ctx) })
		}
	}
}

func (l *logIndex) checkFileEnds(ctx context.Context) {
	for line := range store.UnconfirmedEnds(ctx, l.Dir) {
		if !hasLine(l.Dir, line) {
			l.suspect(line)
		}
	}
}

// HasSuspects reports whether Index.Gaps may find gaps within a log. It costs no I/O.
func (x *Index) HasSuspects() bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, l := range x.logs {
		if len(l.suspectedLines()) > 0 {
			return true
		}
	}
	return false
}

func (l *logIndex) suspectedLines() map[uint64]uint64 {
	l.suspects.mu.Lock()
	defer l.suspects.mu.Unlock()
	return maps.Clone(l.suspects.lines)
}

func (l *logIndex) loadSuspects() {
	l.suspects.starts, _ = store.FileStarts(l.Dir) // the log's follower reports the error
	l.suspects.lines = map[uint64]uint64{}
	entries, _ := os.ReadDir(l.files) // list reports the error
	for _, entry := range entries {
		number, isSuspect := strings.CutSuffix(entry.Name(), suspectSuffix)
		if line, err := strconv.ParseUint(number, 10, 64); isSuspect && err == nil {
			l.suspects.lines[line] = 0
		}
	}
}

func (l *logIndex) suspectPath(line uint64) string {
	return filepath.Join(l.files, strconv.FormatUint(line, 10)+suspectSuffix)
}

// suspect remembers a line that could not be read, unless it has expired.
func (l *logIndex) suspect(line uint64) {
	if l.readOnly || line < l.firstLine() {
		return
	}
	l.suspects.mu.Lock()
	before, known := l.suspects.lines[line]
	l.suspects.lines[line] = before
	l.suspects.mu.Unlock()
	if known || l.files == "" {
		return
	}
	err := os.MkdirAll(l.files, 0o700)
	if err == nil {
		err = os.WriteFile(l.suspectPath(line), nil, 0o600)
	}
	if err != nil {
		l.logger.Warn("audit: the index of records cannot be written", "err", err)
	}
}

func (l *logIndex) clearSuspect(line uint64) {
	l.suspects.mu.Lock()
	_, known := l.suspects.lines[line]
	delete(l.suspects.lines, line)
	l.suspects.mu.Unlock()
	if known && l.files != "" && !l.readOnly {
		_ = os.Remove(l.suspectPath(line)) // the next start checks the line again
	}
}

// updateSuspects adds the lines of files that have disappeared, and forgets expired lines.
func (l *logIndex) updateSuspects() {
	starts, _ := store.FileStarts(l.Dir) // the log's follower reports the error
	if len(starts) == 0 {
		return
	}
	l.suspects.mu.Lock()
	previous := l.suspects.starts
	l.suspects.mu.Unlock()
	if !slices.Equal(previous, starts) {
		l.suspectRemoved(previous, starts)
	}
	l.suspects.mu.Lock()
	l.suspects.starts = starts
	l.suspects.mu.Unlock()
	for line := range l.suspectedLines() {
		if line < starts[0] {
			l.clearSuspect(line)
		}
	}
}

// suspectRemoved adds the first lines of the files that have disappeared, other than the oldest ones.
func (l *logIndex) suspectRemoved(previous, starts []uint64) {
	for _, line := range previous {
		if _, exists := slices.BinarySearch(starts, line); !exists && line > starts[0] && !hasLine(l.Dir, line) {
			l.suspect(line)
		}
	}
}

// split divides the extent of the whole log at the suspects that are still unreadable. It also checks
// the last line, because no later one would reveal its loss.
func (l *logIndex) split(rest extent) (parts []extent) {
	l.updateSuspects()
	lines := append(slices.Sorted(maps.Keys(l.suspectedLines())), rest.last)
	for _, line := range slices.Backward(lines) {
		if line <= rest.first || line > rest.last {
			continue
		}
		later := rest.from(line)
		if later.first == line {
			l.clearSuspect(line)
			continue
		}
		parts = append(parts, later)
		if len(parts) == maxGaps {
			rest.last = rest.first
			break
		}
		rest.last = l.lastBefore(rest.first, line)
	}
	return append(parts, rest)
}

// lastBefore returns the last readable line between first, which is readable, and line, which is not.
func (l *logIndex) lastBefore(first, line uint64) uint64 {
	gapFollows := func(seq uint64) bool {
		e, ok := eventAfter(l.Dir, seq)
		return !ok || e.Seq > line
	}
	if last := l.suspectedLines()[line]; last >= first && hasLine(l.Dir, last) && gapFollows(last) {
		return last
	}
	last := first + uint64(sort.Search(int(line-first-1), func(i int) bool { return gapFollows(first + uint64(i)) }))
	l.suspect(line)
	l.suspects.mu.Lock()
	defer l.suspects.mu.Unlock()
	l.suspects.lines[line] = last
	return last
}

func hasLine(dir string, line uint64) bool {
	e, ok := eventAfter(dir, line-1)
	return ok && e.Seq == line
}
