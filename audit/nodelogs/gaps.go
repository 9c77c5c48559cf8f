package nodelogs

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/kmsd/kmsd/audit/store"
)

// A copy is an unbroken chain, so damaged lines are not copied. If no member has them intact, the
// copy is renamed to <node ID>.until-<last line>, and a new one starts after the gap.

// intact returns the lines before the first damaged one, and the line after which the next request
// should start. That is the damaged line, if the response begins with it.
func (r *response) intact() (lines []byte, last store.Mark, err error) {
	if lines = store.IntactPrefix(r.lines); len(lines) > 0 {
		r.full = r.full || len(lines) < len(r.lines)
		return lines, lastOf(lines), nil
	}
	if last = firstOf(r.lines); last.Seq == 0 { // a Reader returns no such line
		err = store.ErrOtherLog
	}
	return nil, last, err
}

// firstOf returns the mark of the first line in lines.
func firstOf(lines []byte) store.Mark {
	line, _, _ := bytes.Cut(lines, []byte("\n"))
	m, _ := store.MarkOf(line)
	return m
}

// untilName returns the name that a copy gets if a gap follows its last line.
func untilName(name string, last store.Mark) string {
	node, _, _ := strings.Cut(name, ".")
	return fmt.Sprintf("%s%s%d", node, untilMark, last.Seq)
}

// appendAfterGap writes intact lines to a copy. If they are later than its last line but do not
// follow it, they start a new copy.
func (l *Logs) appendAfterGap(ctx context.Context, name string, r *response, lines []byte) error {
	err := l.appendFetched(ctx, name, r, lines)
	head := l.head(name)
	if !errors.Is(err, store.ErrOtherLog) || head.Seq == 0 || firstOf(lines).Seq <= head.Seq || len(l.names()) >= maxCopies {
		return err
	}
	if err := l.split(ctx, name, 1, untilName(name, head)); err != nil {
		return err
	}
	return l.appendFetched(ctx, name, r, lines)
}

// fetchAcrossDamage continues the copy of a former member's log, after the lines that member sent
// did not fit. It prefers another member's intact copy.
func (l *Logs) fetchAcrossDamage(ctx context.Context, member string, h copyInfo) error {
	_, isMember := l.contact(h.Log)
	if lost := strings.Contains(h.Log, ".") && !strings.Contains(h.Log, backfillMark); isMember || lost {
		return nil // a member sends its log when it returns, and lost lines must keep their name
	}
	for _, other := range l.cfg.Others() {
		if other != member {
			_ = l.fetch(ctx, other, h.Log) // it logs a failure
		}
	}
	_, err := l.copyBetween(ctx, member, h.Log, h.Log, 0, h.Last+1)
	return err
}
