package search

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"iter"
	"slices"

	"github.com/kmsd/kmsd/audit/store"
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
func (g *GroupRecords) Last() *Event { return LastRecords(context.Background(), []*GroupRecords{g})[g] }

// LastRecords returns the last record of each group that can be read until ctx is done. Records that are close
// to each other share a read, because finding one in a compressed file costs as much as reading hundreds.
func LastRecords(ctx context.Context, groups []*GroupRecords) map[*GroupRecords]*Event {
	const near = 256 // lines
	inLogOrder := func(a, b *GroupRecords) int {
		return cmp.Or(cmp.Compare(a.last.log.Dir, b.last.log.Dir), cmp.Compare(a.last.lastSeq, b.last.lastSeq))
	}
	found := map[*GroupRecords]*Event{}
	for rest := slices.SortedFunc(slices.Values(groups), inLogOrder); len(rest) > 0 && ctx.Err() == nil; {
		n := 1
		for n < len(rest) && rest[n].last.log == rest[0].last.log && rest[n].last.lastSeq-rest[n-1].last.lastSeq <= near {
			n++
		}
		readLast(rest[:n], found)
		rest = rest[n:]
	}
	return found
}

// readLast reads the last records of groups in one pass. They must be in one log, and in its order.
func readLast(groups []*GroupRecords, found map[*GroupRecords]*Event) {
	after := groups[0].last.lastSeq - 1
	in := store.NewReader(groups[0].last.log.Dir, after)
	defer in.Close()
	for len(groups) > 0 {
		line, seq, err := in.Next()
		if gap, isGap := errors.AsType[*store.GapError](err); isGap && gap.First > after {
			continue
		}
		if err != nil {
			return
		}
		for ; len(groups) > 0 && groups[0].last.lastSeq <= seq; groups = groups[1:] {
			g := groups[0]
			if e := new(Event).parseAt(bytes.Clone(line), seq); e != nil && seq == g.last.lastSeq && g.contains(e) {
				found[g] = e
			}
		}
	}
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
