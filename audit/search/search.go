package search

import (
	"cmp"
	"container/heap"
	"context"
	"maps"
	"math"
	"os"
	"slices"
	"time"
)

// A Query asks an Index for events.
type Query struct {
	// Conditions must all match. There may be at most 64.
	Conditions []Condition
	// Except leaves out the events for which it returns true. It may be nil, and Scan ignores it.
	Except func(*Event) bool
	// Enough, if not nil, ends a Scan once it returns true, as if the work had become too much.
	Enough func() bool
	// From and To are the inclusive time range, in Unix seconds. A To of 0 means no upper bound.
	From, To int64
	// Limit is the maximum number of events in a page.
	Limit int
	// Before continues an earlier page: it is that page's Next. Nil for the newest events.
	Before *Place
}

// A Place is an event's position in the overall order, and serves as a pagination cursor. Events
// are ordered by time, then by the name of their log, then by sequence number.
type Place struct {
	Time int64
	Log  string
	Seq  uint64
}

// compare returns a number below 0 if p is older than q.
func (p *Place) compare(q *Place) int {
	return cmp.Or(cmp.Compare(p.Time, q.Time), cmp.Compare(p.Log, q.Log), cmp.Compare(p.Seq, q.Seq))
}

// A Found is an event that matches a Query.
type Found struct {
	Place
	Line []byte // as in Event
	id   string
}

// A Page is one page of a Query's results, newest events first.
type Page struct {
	Events []Found
	// Next is where the next page begins; nil after the last one. There may be a next page
	// although this one has few events, or none: the work for a page is bounded.
	Next *Place
}

const (
	// pageLines bounds the total size of a page's lines, in bytes. The first line is always
	// included.
	pageLines = 4 << 20
	// The work for a page is counted in segment lookups. Lines are read and parsed for about a
	// second at most.
	maxWork   = 1 << 14
	maxTime   = time.Second
	workBlock = 48 // the cost of reading a block
	workMake  = workBlock * segmentBlocks
)

// Search returns a page of the events that match q. An event that is in several logs is returned
// once. The only error is the context's, which includes the wait for the Index to catch up with the
// logs.
func (x *Index) Search(ctx context.Context, q *Query) (Page, error) { return x.search(ctx, q, nil) }

// Scan calls visit for the events that match q, roughly newest first, with the work of one page. It
// ignores Limit and Before, and visits an event that is in several logs once for each. It returns
// the time from which it has visited all events, which is q.From unless the work was too much. It
// may then have visited some earlier events too.
func (x *Index) Scan(ctx context.Context, q *Query, visit func(*Event)) (since int64, err error) {
	page, err := x.search(ctx, &Query{Conditions: q.Conditions, Enough: q.Enough, From: q.From, To: q.To, Limit: 1}, visit)
	if page.Next != nil {
		return page.Next.Time + 1, nil
	}
	return q.From, err
}

func (x *Index) search(ctx context.Context, q *Query, visit func(*Event)) (Page, error) {
	logs, err := x.currentLogs(ctx)
	if err != nil {
		return Page{}, err
	}
	s := &search{Query: q, top: q.To, shown: map[string]bool{}, visit: visit}
	s.onlyAliasChanges = slices.ContainsFunc(q.Conditions, requiresAliasChange)
	if s.top == 0 {
		s.top = math.MaxInt64
	}
	if q.Before != nil {
		s.top = min(s.top, q.Before.Time)
	}
	for _, l := range logs {
		s.begin(l)
	}
	return s.run(ctx)
}

// currentLogs returns the logs, once the Index has all lines that they have now.
func (x *Index) currentLogs(ctx context.Context) ([]*logIndex, error) {
	x.mu.Lock()
	logs := slices.Collect(maps.Values(x.logs))
	x.mu.Unlock()
	heads := make([]uint64, len(logs))
	for i, l := range logs { // the logs catch up concurrently
		heads[i] = l.request()
	}
	for i, l := range logs {
		if err := l.catchUp(ctx, heads[i]); err != nil {
			return nil, err
		}
	}
	return logs, nil
}

// A search is a running Query. It examines parts of logs in the order of their newest events, and
// stops when no remaining part can have an event for the page.
type search struct {
	*Query
	top   int64 // the latest second to search
	parts parts
	work  int
	found []Found // sorted, the newest first
	bytes int     // of their lines
	// missed is the newest event that did not fit into the page; nil for none.
	missed *Place
	// shown has the IDs of the events in second top that earlier pages returned, since another log
	// may have them too.
	shown map[string]bool
	// visit, if set, receives the events instead of the page.
	visit func(*Event)
	// onlyAliasChanges is set if no other events can match.
	onlyAliasChanges bool
}

// A part is a segment of a log, or a block of one.
type part struct {
	log    *logIndex
	number uint64
	block  int // whole means the entire segment
	newest int64
	// before is set if the earlier segments, back to oldest, are not indexed.
	before bool
	oldest uint64
	notes  *segmentNotes // nil unless it is a whole, finished segment
}

const whole = -1

// parts is a heap with the newest events on top.
type parts []part

func (p parts) Len() int           { return len(p) }
func (p parts) Less(i, j int) bool { return p[i].newest > p[j].newest }
func (p parts) Swap(i, j int)      { p[i], p[j] = p[j], p[i] }
func (p *parts) Push(x any)        { *p = append(*p, x.(part)) }
func (p *parts) Pop() any {
	last := (*p)[len(*p)-1]
	*p = (*p)[:len(*p)-1]
	return last
}

// push adds a part if its events overlap the query's time range.
func (s *search) push(p part, times span) {
	if times.first > s.top || times.last < s.From || times.first > times.last {
		return
	}
	p.newest = min(times.last, s.top)
	heap.Push(&s.parts, p)
}

// always is the time span of a part that is not indexed.
var always = span{math.MinInt64, math.MaxInt64}

// clockSteps is how far the clock may step back within one log, in seconds. It matters only for
// segments that are not indexed yet.
const clockSteps = 600

// begin adds the segments of a log. Of a run of unindexed segments it adds only the newest. Once
// that has been read, the next one's events can be expected to be older.
func (s *search) begin(l *logIndex) {
	l.mu.Lock()
	next, list := l.live.number, l.finished
	l.mu.Unlock()
	oldest := l.oldest()
	s.push(part{log: l, number: next, block: whole}, always)
	bound := always
	for _, k := range slices.Backward(list) {
		s.pushUnknown(l, k.number+1, next, bound)
		if !s.onlyAliasChanges || !k.notes.noAliasChanges.Load() {
			s.push(part{log: l, number: k.number, block: whole, notes: k.notes}, k.times)
		}
		next, bound = k.number, olderThan(k.times)
	}
	s.pushUnknown(l, oldest, next, bound)
}

// pushUnknown adds the unindexed segments in [oldest, next), whose events are known only to be
// within times.
func (s *search) pushUnknown(l *logIndex, oldest, next uint64, times span) {
	if oldest < next {
		s.push(part{log: l, number: next - 1, block: whole, before: true, oldest: oldest}, times)
	}
}

func olderThan(times span) span {
	if times.first > times.last { // an empty segment
		return always
	}
	return span{math.MinInt64, times.first + clockSteps}
}

func (s *search) run(ctx context.Context) (Page, error) {
	began := time.Now()
	for len(s.parts) > 0 {
		if err := context.Cause(ctx); err != nil {
			return Page{}, err
		}
		next := s.parts[0].newest
		if s.full() && next < s.found[len(s.found)-1].Time {
			break
		}
		hasEnough := s.Enough != nil && s.Enough()
		if (hasEnough || s.work >= maxWork || time.Since(began) > maxTime) && next < s.top { // at least one second is done
			return s.end(&Place{next, lastLog, math.MaxUint64}), nil
		}
		p := heap.Pop(&s.parts).(part)
		if p.block == whole {
			s.open(&p)
		} else {
			s.read(&p)
		}
	}
	return s.end(nil), nil
}

// lastLog sorts after the names of all logs.
const lastLog = "\xff"

// full reports whether the page can take no older events.
func (s *search) full() bool { return s.missed != nil || len(s.found) >= s.Limit }

// end builds the page from the events found. If the search stopped early, until is newer than
// everything that was not examined.
func (s *search) end(until *Place) Page {
	if until == nil && (s.missed != nil || len(s.parts) > 0) {
		last := s.found[len(s.found)-1].Place
		until = &last
	}
	s.found = slices.DeleteFunc(s.found, func(f Found) bool {
		return f.Time == s.top && s.shown[f.id] || until != nil && f.compare(until) < 0
	})
	return Page{Events: s.found, Next: until}
}

// open adds the blocks of a segment that may contain matching events.
func (s *search) open(p *part) {
	s.work++
	times, blocks, ok := s.look(p)
	if !ok {
		s.work += workMake
		segment := p.log.make(p.number)
		times, blocks = segment.times, s.lookInto(segment)
	}
	if p.before {
		all := noTime
		for _, t := range times {
			all.add(t)
		}
		s.pushUnknown(p.log, p.oldest, p.number, olderThan(all))
	}
	each(blocks, func(block int) {
		s.push(part{log: p.log, number: p.number, block: block}, times[block])
	})
}

// look returns the candidate blocks of a segment that is in memory or has a file. It reports false
// for other segments.
func (s *search) look(p *part) (times [segmentBlocks]span, blocks uint64, ok bool) {
	p.log.mu.Lock()
	if live := p.log.live; live.number == p.number {
		defer p.log.mu.Unlock()
		return live.times, s.lookInto(live), true
	}
	p.log.mu.Unlock()
	path, stored := p.log.path(p.number)
	if !stored {
		return times, 0, false
	}
	f, err := os.Open(path)
	if err != nil {
		return times, 0, false
	}
	defer f.Close()
	if times, err = readTimes(f, p.number); err != nil {
		return times, 0, false
	}
	pageOfFile := func(number int) *page {
		content, failed := readPage(f, number)
		if failed != nil {
			err = failed
		}
		return &content
	}
	if s.onlyAliasChanges && p.notes != nil && aliasChanges.blocks(pageOfFile) == 0 && err == nil {
		p.notes.noAliasChanges.Store(true)
		return times, 0, true
	}
	blocks = s.blocks(pageOfFile)
	return times, blocks, err == nil
}

func (s *search) lookInto(g *segment) uint64 {
	return s.blocks(func(number int) *page { return &g.pages[number] })
}

// blocks returns the blocks in which all conditions may match.
func (s *search) blocks(page func(number int) *page) uint64 {
	all := ^uint64(0)
	for _, c := range s.Conditions {
		all &= c.blocks(page)
		if all == 0 {
			break
		}
	}
	return all
}

// blocks returns the blocks in which the condition may match.
func (c *Condition) blocks(page func(number int) *page) (some uint64) {
	for _, stored := range c.indexed() {
		for _, value := range stored.Values {
			at := slotOf(stored.Attribute, []byte(value))
			found := page(at.page).blocks(at)
			if found != 0 && stored.Attribute == ResourceName {
				found &= impliedBlocks(value, page)
			}
			some |= found
		}
	}
	return some
}

// read scans one block of a log for matching events.
func (s *search) read(p *part) {
	s.work += workBlock
	p.log.lines(p.log.start(p.number)+uint64(p.block)*p.log.blockLines, p.log.blockLines, func(e *Event) {
		if e.Time < s.From || e.Time > s.top || !e.Matches(s.Conditions) || s.Except != nil && s.Except(e) {
			return
		}
		if s.visit != nil {
			s.visit(e)
			return
		}
		at := Place{e.Time, p.log.Name, e.Seq}
		if s.Before != nil && at.compare(s.Before) >= 0 {
			s.shown[string(e.ID)] = true
			return
		}
		s.insert(at, e)
	})
}

// insert adds an event to the page, if it belongs there.
func (s *search) insert(at Place, e *Event) {
	if s.missed != nil && at.compare(s.missed) <= 0 {
		return
	}
	i, _ := slices.BinarySearchFunc(s.found, at, func(f Found, at Place) int { return at.compare(&f.Place) })
	if i >= s.Limit {
		s.missed = &at
		return
	}
	id := string(e.ID)
	duplicate := slices.IndexFunc(s.found, func(f Found) bool { return f.Time == at.Time && f.id == id && id != "" })
	if duplicate >= 0 && duplicate < i {
		return
	}
	if duplicate >= 0 {
		s.remove(duplicate)
	}
	s.found = slices.Insert(s.found, i, Found{at, slices.Clone(e.Line), id})
	s.bytes += len(e.Line)
	for len(s.found) > s.Limit || s.bytes > pageLines && len(s.found) > 1 {
		last := len(s.found) - 1
		s.missed = &Place{s.found[last].Time, s.found[last].Log, s.found[last].Seq}
		s.remove(last)
	}
}

func (s *search) remove(i int) {
	s.bytes -= len(s.found[i].Line)
	s.found = slices.Delete(s.found, i, i+1)
}
