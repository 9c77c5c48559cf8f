package search

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/audit/store"
)

// A Gap is a gap in a node's log: a run of lines that no copy has, although they were written.
type Gap struct {
	Node    string // its id
	Name    string // the node's name in its records
	Records uint64
	// From and To are the times of the records before and after the gap, in Unix seconds. From is 0
	// at the start of the log, or if it is unknown. At the end of the log, To is the current time.
	From, To int64
	// First is the gap's first line.
	First uint64
}

// An extent is a range of lines in one copy.
type extent struct {
	dir         string
	node, name  string
	first, last uint64
	began       int64
}

// from returns the part of an extent from its first readable line that is not before line. Without
// such a line the part is empty and begins now, because the missing lines may be that new.
func (p extent) from(line uint64) extent {
	p.first = p.last + 1
	p.began = time.Now().Unix()
	if e, ok := eventAfter(p.dir, line-1); ok {
		p.first = e.Seq
		p.began = e.Time
		p.name = string(e.Node)
	}
	return p
}

// Gaps lists the gaps before and between the parts of logs, whose names begin with the ID of their
// node. It reads one or two lines of each part. Logs without a Head are skipped.
func Gaps(logs []Log) (out []Gap) { return new(Index).Gaps(logs) }

// Gaps is like the function Gaps, but adds the known gaps within the logs. They include every line
// that an earlier search has skipped as missing or unreadable.
func (x *Index) Gaps(logs []Log) []Gap {
	var parts []extent
	for _, log := range logs {
		head := log.head()
		if head == 0 {
			continue
		}
		node, _, _ := strings.Cut(log.Name, ".")
		all := extent{dir: log.Dir, node: node, last: head}.from(1)
		if l := x.log(log.Name); l != nil {
			parts = append(parts, l.split(all)...)
		} else {
			parts = append(parts, all)
		}
	}
	return gapsBetween(parts)
}

func gapsBetween(parts []extent) (out []Gap) {
	slices.SortFunc(parts, func(a, b extent) int {
		return cmp.Or(cmp.Compare(a.node, b.node), cmp.Compare(a.first, b.first), cmp.Compare(b.last, a.last))
	})
	var reached uint64 // the last line of the earlier parts, which is in dir
	var dir string
	for i, p := range parts {
		if i == 0 || p.node != parts[i-1].node {
			reached, dir = 0, ""
		}
		if p.first > reached+1 {
			h := Gap{Node: p.node, Name: p.name, First: reached + 1, Records: p.first - reached - 1, To: p.began}
			if e, ok := eventAfter(dir, reached-1); ok {
				h.From = e.Time
			}
			out = append(out, h)
		}
		if p.last > reached {
			reached, dir = p.last, p.dir
		}
	}
	return out
}

// Beginning returns the time of the oldest record in any of the logs, in Unix seconds.
func Beginning(logs []Log) int64 {
	oldest := time.Now().Unix()
	for _, log := range logs {
		if e, ok := eventAfter(log.Dir, 0); ok {
			oldest = min(oldest, e.Time)
		}
	}
	return oldest
}

// eventAfter returns the first readable event of a log after the given line.
func eventAfter(dir string, after uint64) (e Event, ok bool) {
	in := store.NewReader(dir, after)
	defer in.Close()
	for {
		line, seq, err := in.Next()
		if gap, isGap := errors.AsType[*store.GapError](err); isGap && gap.First > after {
			continue
		}
		if err != nil {
			return Event{}, false
		}
		if e.parseAt(line, seq) != nil {
			return e, true
		}
	}
}

// warnOfGap logs the first gap that is found within a log. Lines before its oldest file have expired.
func (l *logIndex) warnOfGap(gap *store.GapError) {
	if gap.First <= gap.After || gap.After < l.firstLine() {
		return
	}
	l.gapLogged.Do(func() {
		l.logger.Warn("audit: searches skip records that are missing or damaged: run kmsd audit verify on the directory",
			"dir", l.Dir, "before", gap.First)
	})
}
