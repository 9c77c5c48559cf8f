package trail

import (
	"context"
	"iter"
)

// A location says where some records of one segment are.
type location struct {
	log     *logIndex
	lastSeq uint64
	blocks  uint64
}

// GroupRecords reads the records that a group's rows count. It yields only those that can still be
// read and really belong to the query and the group, whatever the rows say.
type GroupRecords struct {
	*CallGroup
	Calls int

	query     CallerQuery
	locations []location
	last      location
	lastTime  int64
}

// NewGroupRecords returns the GroupRecords of a group that a query has visited, without rows.
func NewGroupRecords(q CallerQuery, group *CallGroup) *GroupRecords {
	return &GroupRecords{CallGroup: group, query: q.WholeHours()}
}

// Add adds one of the group's rows.
func (g *GroupRecords) Add(r CallerRow) {
	g.Calls += r.Calls
	g.locations = append(g.locations, r.location)
	if g.last.log == nil || r.LastTime > g.lastTime {
		g.last = r.location
		g.lastTime = r.LastTime
	}
}

// Last returns the group's last record, or nil if it cannot be read.
func (g *GroupRecords) Last() *Event {
	e, ok := eventAfter(g.last.log.Dir, g.last.lastSeq-1)
	if !ok || e.Seq != g.last.lastSeq || !g.contains(&e) {
		return nil
	}
	return &e
}

// Others yields all records but the last, until ctx is done. It begins with the newer segments.
func (g *GroupRecords) Others(ctx context.Context) iter.Seq[*Event] {
	return func(yield func(*Event) bool) {
		ctx, stop := context.WithCancel(ctx)
		defer stop()
		for _, at := range g.bySegment() {
			at.read(ctx, func(e *Event) {
				isLast := at.log == g.last.log && e.Seq == g.last.lastSeq
				if !isLast && g.contains(e) && !yield(e) {
					stop()
				}
			})
		}
	}
}

// bySegment merges the locations in each segment, so that no block is read twice.
func (g *GroupRecords) bySegment() (merged []*location) {
	segments := map[part]*location{}
	for _, at := range g.locations {
		number, _ := at.log.segmentOf(at.lastSeq)
		key := part{log: at.log, number: number}
		all := segments[key]
		if all == nil {
			all = &location{log: at.log}
			segments[key] = all
			merged = append(merged, all)
		}
		all.lastSeq = max(all.lastSeq, at.lastSeq)
		all.blocks |= at.blocks
	}
	return merged
}

// read calls see for the events of the blocks, up to lastSeq and until ctx is done.
func (at *location) read(ctx context.Context, see func(*Event)) {
	l := at.log
	number, _ := l.segmentOf(at.lastSeq)
	each(at.blocks, func(block int) {
		if ctx.Err() != nil {
			return
		}
		l.lines(l.start(number)+uint64(block)*l.blockLines, l.blockLines, func(e *Event) {
			if e.Seq <= at.lastSeq && ctx.Err() == nil {
				see(e)
			}
		})
	})
}

func (g *GroupRecords) contains(e *Event) (found bool) {
	q := &g.query
	if e.Time < q.From || e.Time > q.To || string(e.Account) != q.Account {
		return false
	}
	e.eachKeyOrSecret(func(arn []byte) {
		if string(arn) == q.ARN {
			found = string(appendGroup(nil, e, arn)) == g.encoded
		}
	})
	return found
}
