package search

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kmsd/kmsd/audit/store"
)

// An Index finds events in logs. It is a Consumer, and events that it has received can be found
// immediately. Older events are found too, but slowly until Run has indexed them.
//
// For each log it keeps half a MiB and a table of callers in memory, plus 100 bytes for every 65,536
// lines. The rest is stored in a file for every 65,536 lines, of half a MiB plus its table. The files
// are derived entirely from the logs: deleting them loses nothing, and a damaged one is rebuilt.
type Index struct {
	dir        string
	logger     *slog.Logger
	blockLines uint64
	readOnly   bool // the files belong to another process and are never written

	mu   sync.Mutex
	logs map[string]*logIndex // guarded by mu

	distrusted sync.Map // see distrustFlag
}

// NewIndex returns an Index that stores its files in dir, which it creates if necessary. If dir is
// "", it stores no files.
func NewIndex(dir string, logger *slog.Logger) *Index {
	return &Index{dir: dir, logger: logger, blockLines: blockLines, logs: map[string]*logIndex{}}
}

// A logIndex is the index of one log.
type logIndex struct {
	Log
	files  string // the directory of its segment files; "" for none
	logger *slog.Logger
	// blockLines is the constant of the same name, except in tests.
	blockLines uint64
	readOnly   bool

	buildMu sync.Mutex // held while a segment is built from the log, so that only one is built at a time
	// searching tells FollowCopy that a search is waiting for lines.
	searching chan struct{}
	gapLogged sync.Once
	suspects  suspects
	owner     atomic.Pointer[Owner] // nil unless the log is a copy

	firstScrub, liveScrubDue time.Time // used only by Run

	mu   sync.Mutex
	live *segment // guarded by mu: the segment that events are added to
	last uint64   // guarded by mu: the last line that was added, or 0
	// passed is a line up to which there is nothing more to add, although it may not be an event. It
	// is guarded by mu.
	passed uint64
	// reached is closed when the line wanted has been added, and is nil if there is no waiter. Both
	// are guarded by mu.
	reached  chan struct{}
	wanted   uint64
	finished []segmentInfo // guarded by mu: the known finished segments, by number; copied on write
}

// A segmentInfo describes a finished segment.
type segmentInfo struct {
	number uint64
	times  span // of all its events
	stored bool // in a file
	// hasTable is set if the file has a table of callers, and skipped is what that lacks.
	hasTable bool
	skipped  lineGap
	notes    *segmentNotes
}

// segmentNotes are what the Index learns about a finished segment later. A rebuilt segment gets new ones.
type segmentNotes struct {
	lastRead       time.Time   // when it was built, or all of its lines were read; only Run changes it
	noAliasChanges atomic.Bool // see aliasChanges
}

func (k segmentInfo) compare(number uint64) int { return cmp.Compare(k.number, number) }

// After implements Consumer. Calling it before the log is followed makes Search wait for that log's
// events.
func (x *Index) After(log Log) uint64 {
	l := x.register(log)
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.start(l.live.number)
}

// register returns the index of a log that is about to be followed.
func (x *Index) register(log Log) *logIndex {
	x.mu.Lock()
	defer x.mu.Unlock()
	l := x.logs[log.Name]
	if l == nil || l.begun() {
		l = &logIndex{Log: log, logger: x.logger, blockLines: x.blockLines, readOnly: x.readOnly, searching: make(chan struct{}, 1)}
		if x.dir != "" {
			l.files = filepath.Join(x.dir, log.Name)
		}
		l.open()
		x.logs[log.Name] = l
	}
	return l
}

// log returns the index of a log, or nil.
func (x *Index) log(name string) *logIndex {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.logs[name]
}

// Forget excludes a log from all results until After is called for it again.
func (x *Index) Forget(log string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	delete(x.logs, log)
}

// begun reports whether the log has been followed.
func (l *logIndex) begun() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.last > 0
}

// segmentOf returns the segment and the block in it that a line belongs to.
func (l *logIndex) segmentOf(seq uint64) (number uint64, block int) {
	return (seq - 1) / (segmentBlocks * l.blockLines), int((seq - 1) / l.blockLines % segmentBlocks)
}

// start returns the sequence number after which a segment begins.
func (l *logIndex) start(number uint64) uint64 { return number * segmentBlocks * l.blockLines }

// open lists the segments that have a file, and starts the live segment.
func (l *logIndex) open() {
	l.finished = l.list()
	l.loadSuspects()
	var start uint64
	_, newest, err := store.Extent(l.Dir)
	if err == nil && newest > 0 {
		start, _ = l.segmentOf(newest)
	}
	if n := len(l.finished); n > 0 {
		start = max(start, l.finished[n-1].number+1)
	}
	l.live = l.startSegment(start)
}

// last returns the last line of a log that was added.
func (x *Index) last(log string) uint64 {
	l := x.log(log)
	if l == nil {
		return 0
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.done()
}

// done returns the last line that the Index has. l.mu must be held.
func (l *logIndex) done() uint64 { return max(l.last, l.passed, l.start(l.live.number)) }

// Add implements Consumer.
func (x *Index) Add(log string, e *Event) {
	if l := x.log(log); l != nil {
		l.add(e)
	}
}

func (l *logIndex) add(e *Event) {
	number, block := l.segmentOf(e.Seq)
	l.mu.Lock()
	defer l.mu.Unlock()
	if e.Seq > max(l.last, l.start(l.live.number))+1 {
		l.suspect(e.Seq - 1)
	}
	l.moveTo(number)
	if t := l.live.callers; t != nil && e.Seq <= t.last { // the log was truncated
		l.recountLive(e.Seq - 1)
	}
	l.live.add(block, e)
	l.last = e.Seq
	l.wake()
}

// merge adds the events of a block by their filter. Block 0 begins with the log's first line.
func (l *logIndex) merge(block uint64, f *filter) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.moveTo(block / segmentBlocks)
	l.live.merge(int(block%segmentBlocks), f)
	l.last = (block + 1) * l.blockLines
	l.wake()
}

// pass notes that no event up to a line remains to be added.
func (l *logIndex) pass(seq uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.passed = seq
	l.wake()
}

// moveTo makes a segment the live one. l.mu must be held.
func (l *logIndex) moveTo(number uint64) {
	switch {
	case number > l.live.number:
		l.store(l.live)
		l.live = l.startSegment(number)
	case number < l.live.number: // the log was truncated
		l.dropFrom(number)
		l.live = l.read(number)
	}
}

// rewind discards the index from the start of a segment on.
func (l *logIndex) rewind(number uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.dropFrom(number)
	l.live, l.last, l.passed = l.startSegment(number), 0, 0
}

// wake ends the wait of the searches whose lines have been added. l.mu must be held.
func (l *logIndex) wake() {
	if l.reached != nil && l.done() >= l.wanted {
		close(l.reached)
		l.reached = nil
	}
}

// request returns the log's last line, and has FollowCopy index the lines up to it.
func (l *logIndex) request() (head uint64) {
	if l.Head == nil {
		return 0
	}
	head = l.Head()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.done() < head {
		select {
		case l.searching <- struct{}{}:
		default:
		}
	}
	return head
}

// catchUp waits until the Index has every line up to head, or returns the context's error.
func (l *logIndex) catchUp(ctx context.Context, head uint64) error {
	for {
		l.mu.Lock()
		if l.done() >= head {
			l.mu.Unlock()
			return nil
		}
		if l.reached == nil {
			l.reached, l.wanted = make(chan struct{}), head
		}
		l.wanted = min(l.wanted, head)
		reached := l.reached
		l.mu.Unlock()
		select {
		case <-reached:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// startSegment returns an empty segment. An offline search needs no table of callers.
func (l *logIndex) startSegment(number uint64) *segment {
	s := newSegment(number)
	if !l.readOnly {
		s.callers = newTable(l.start(number))
	}
	return s
}

// read builds a segment from the log.
func (l *logIndex) read(number uint64) *segment {
	s := l.startSegment(number)
	l.fill(s, segmentBlocks*l.blockLines)
	return s
}

// fill adds a segment's first lines to it.
func (l *logIndex) fill(s *segment, count uint64) {
	l.lines(l.start(s.number), count, func(e *Event) {
		_, block := l.segmentOf(e.Seq)
		s.add(block, e)
	})
}

// lines calls see for the events of up to count lines that follow after, and notes the unreadable ones.
func (l *logIndex) lines(after, count uint64, see func(*Event)) {
	l.linesChangedSince(time.Time{}, after, count, see)
}

// linesChangedSince is like lines, but does not parse those that a checksum shows to be unchanged since t.
func (l *logIndex) linesChangedSince(t time.Time, after, count uint64, see func(*Event)) {
	in := store.NewReader(l.Dir, after)
	defer in.Close()
	var event Event
	next := after + 1
	for {
		line, seq, err := in.Next()
		if gap, ok := errors.AsType[*store.GapError](err); ok && gap.First > after {
			l.warnOfGap(gap)
			l.suspect(gap.First - 1)
			continue
		}
		if _, ok := errors.AsType[*fs.PathError](err); ok {
			l.suspect(next)
		}
		if err != nil || seq > after+count {
			return
		}
		next = seq + 1
		if in.ChecksummedBefore(t) {
			continue
		}
		if e := event.parseAt(line, seq); e == nil {
			l.suspect(seq)
		} else {
			see(e)
		}
	}
}
