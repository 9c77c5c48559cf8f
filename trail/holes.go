package trail

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/audit"
)

// A Gap is a gap in a node's log: a run of lines that no copy has, although later lines exist.
type Gap struct {
	Node    string // its id
	Name    string // the node's name in its records
	Records uint64
	// From and To are the times of the records before and after the gap, in Unix seconds. From is 0
	// at the start of the log, or if it is unknown.
	From, To int64
}

// An extent is the range of lines in one copy.
type extent struct {
	Log
	node, name string
	first      uint64
	began      int64
}

// Gaps lists the gaps before and between the parts of logs, whose names begin with the ID of their
// node. It reads one or two lines of each part. Logs without a Head are skipped.
func Gaps(logs []Log) (out []Gap) {
	var parts []extent
	for _, log := range logs {
		if e, ok := eventAfter(log.Dir, 0); ok && log.Head != nil {
			node, _, _ := strings.Cut(log.Name, ".")
			parts = append(parts, extent{log, node, string(e.Node), e.Seq, e.Time})
		}
	}
	slices.SortFunc(parts, func(a, b extent) int { return cmp.Or(cmp.Compare(a.node, b.node), cmp.Compare(a.first, b.first)) })
	var reached uint64 // the last line of the earlier parts, which is in dir
	var dir string
	for i, p := range parts {
		if i == 0 || p.node != parts[i-1].node {
			reached, dir = 0, ""
		}
		if p.first > reached+1 {
			h := Gap{Node: p.node, Name: p.name, Records: p.first - reached - 1, To: p.began}
			if e, ok := eventAfter(dir, reached-1); ok {
				h.From = e.Time
			}
			out = append(out, h)
		}
		if head := p.Head(); head > reached {
			reached, dir = head, p.Dir
		}
	}
	return out
}

// eventAfter returns the first event of a log after the given line.
func eventAfter(dir string, after uint64) (e Event, ok bool) {
	in := audit.NewReader(dir, after)
	defer in.Close()
	line, _, err := in.Next()
	if gap := (*audit.GapError)(nil); errors.As(err, &gap) {
		line, _, err = in.Next()
	}
	if err == nil {
		err = e.Parse(line)
	}
	return e, err == nil
}

// warnOfGap logs the first gap that is found within a log. Lines before its oldest file have expired.
func (l *logIndex) warnOfGap(gap *audit.GapError) {
	if gap.First <= gap.After || gap.After < l.firstLine() {
		return
	}
	l.gapLogged.Do(func() {
		l.logger.Warn("audit: searches skip records that are missing or damaged: run kmsd audit verify on the directory",
			"dir", l.Dir, "before", gap.First)
	})
}
