package search

import (
	"container/heap"
	"context"
	"os"
	"time"

	"github.com/klauspost/compress/zstd"
)

// callersTimeout is the time after which Index.Callers returns what it has.
const callersTimeout = 5 * time.Second

// A CallerQuery asks for the calls on a key or secret in one account's events.
type CallerQuery struct {
	Account, ARN string
	// From and To are the inclusive time range, in Unix seconds.
	From, To int64
}

// WholeHours returns the query with its time range rounded outward, as Index.Callers answers it.
func (q CallerQuery) WholeHours() CallerQuery {
	q.From -= q.From % hour
	q.To += hour - 1 - q.To%hour
	return q
}

// A CallerRow counts some calls of a group that have the same hour and detail.
type CallerRow struct {
	// Group is the same pointer in all of the group's rows that one query visits.
	Group  *CallGroup
	Detail Detail
	Name   string // of the volume or person
	Calls  int
	// LastTime is in Unix seconds.
	LastTime int64

	location location
}

// Callers visits the rows that count a query's calls. It counts an event that is in several logs once
// for each. It reads the segments' tables first, and then the records of the segments without one.
//
// It returns the time from which the rows are complete, which is the start of q.From's hour unless it
// timed out. It has then usually visited older rows too. Its errors are those of Search.
func (x *Index) Callers(ctx context.Context, q CallerQuery, visit func(CallerRow)) (since int64, err error) {
	decoder, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(maxFrameBytes))
	if err != nil {
		return 0, err
	}
	defer decoder.Close()
	s := newCallerSearch(q.WholeHours(), decoder, visit)
	logs, err := x.currentLogs(ctx)
	if err != nil {
		return 0, err
	}
	limited, cancel := context.WithTimeout(ctx, callersTimeout)
	defer cancel()
	for _, l := range logs {
		s.firstLines[l] = l.firstLine()
		l.dropOutdated(s.firstLines[l])
		s.begin(l)
	}
	s.readTables(limited)
	s.readRecords(limited)
	if len(s.parts) > 0 {
		return s.parts[0].newest + 1, context.Cause(ctx)
	}
	return s.From, nil
}

// A callerSearch is a running CallerQuery.
type callerSearch struct {
	search
	resource   string // as tables name it
	visitRow   func(CallerRow)
	firstLines map[*logIndex]uint64
	groups     map[string]*CallGroup
	decoder    *zstd.Decoder
	// frame and rows are reused for each table.
	frame []byte
	rows  []parsedRow
}

func newCallerSearch(q CallerQuery, decoder *zstd.Decoder, visit func(CallerRow)) *callerSearch {
	conditions := []Condition{{Account, []string{q.Account}}, {ResourceName, []string{q.ARN}}}
	return &callerSearch{
		Query: &Query{Conditions: conditions, From: q.From}, top: q.To,
		resource: string(appendFields(nil, q.Account, q.ARN)), visitRow: visit, decoder: decoder,
		firstLines: map[*logIndex]uint64{}, groups: map[string]*CallGroup{},
	}
}

// readTables visits the rows of the segments that have a table, and leaves the others in s.parts.
func (s *callerSearch) readTables(ctx context.Context) {
	var others parts
	for len(s.parts) > 0 && ctx.Err() == nil {
		p := heap.Pop(&s.parts).(part)
		if p.before || !s.readTable(&p) {
			others = append(others, p)
		}
	}
	s.parts = append(s.parts, others...)
	heap.Init(&s.parts)
}

// readTable reports false, and visits nothing, if the segment has no intact table.
func (s *callerSearch) readTable(p *part) bool {
	if rows, ok := p.log.liveRows(p.number, s.resource); ok {
		return s.visitRows(p, rows) == nil
	}
	path, stored := p.log.path(p.number)
	if !stored {
		return false
	}
	err := s.readFile(p, path)
	if err != nil {
		p.log.forgetTable(p.number)
	}
	return err == nil
}

// liveRows reports false unless the segment is the live one and has a table.
func (l *logIndex) liveRows(number uint64, resource string) (encoded []byte, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.live.number != number || l.live.callers == nil {
		return nil, false
	}
	return l.live.callers.rowsOf(resource), true
}

func (s *callerSearch) readFile(p *part, path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	compressed, err := readFrame(f, p.number, s.resource)
	if err != nil {
		return err
	}
	s.frame, err = s.decoder.DecodeAll(compressed, s.frame[:0])
	if err != nil {
		return err
	}
	return s.visitRows(p, s.frame)
}

// readRecords scans the remaining parts, and counts each block's events in a table of its own.
func (s *callerSearch) readRecords(ctx context.Context) {
	for len(s.parts) > 0 && ctx.Err() == nil {
		p := heap.Pop(&s.parts).(part)
		if p.block == whole {
			s.open(&p)
			continue
		}
		t := newTable(0)
		s.visit = func(e *Event) { t.add(p.block, e) }
		s.read(&p)
		_ = s.visitRows(&p, t.rowsOf(s.resource)) // they were just encoded
	}
}

func (s *callerSearch) visitRows(p *part, encoded []byte) (err error) {
	s.rows, err = parseRows(s.rows[:0], encoded, s.resource)
	firstLine := s.firstLines[p.log]
	for _, r := range s.rows {
		hasExpired := r.lastSeq < firstLine
		if hasExpired || r.lastTime < s.From || r.lastTime > s.top {
			continue
		}
		s.visitRow(CallerRow{
			Group: s.group(r.group), Detail: r.detail, Name: string(r.name), Calls: int(r.calls), LastTime: r.lastTime,
			location: location{p.log, r.lastSeq, r.blocks},
		})
	}
	return err
}

func (s *callerSearch) group(encoded []byte) *CallGroup {
	g := s.groups[string(encoded)]
	if g == nil {
		g = parseGroup(encoded)
		s.groups[g.encoded] = g
	}
	return g
}
