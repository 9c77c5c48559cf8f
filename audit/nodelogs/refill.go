package nodelogs

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/kmsd/kmsd/audit/store"
)

// A member can regain records that it lacked when they were requested, because its files were put
// back. So a copy that starts after line 1 has an empty file, gap-before-<first line>, until another
// copy has the preceding line. The gaps that retention makes have no such file, and are not refilled.

// refillEvery is how often a member is asked again for the lines of a gap.
const refillEvery = 30 * time.Second

func (l *Logs) gapFile(name string, first uint64) string {
	return filepath.Join(l.path(name), fmt.Sprintf("gap-before-%d", first))
}

// markGap creates the gap file if lines are about to become the first ones of an open copy.
func (l *Logs) markGap(name string, lines []byte) error {
	first := firstOf(lines).Seq
	if first <= 1 || l.head(name).Seq > 0 {
		return nil
	}
	return os.WriteFile(l.gapFile(name, first), nil, 0o600)
}

// A part is a copy with a range of the lines of a member's log.
type part struct {
	name        string
	first, last uint64
}

// parts lists the copies of a member's log, except those of lines that it has replaced.
func (l *Logs) parts(member string) (parts []part) {
	for _, name := range l.names() {
		if name != member && !strings.HasPrefix(name, member+backfillMark) && !strings.HasPrefix(name, member+untilMark) {
			continue
		}
		if first, _, err := store.Extent(l.path(name)); err == nil && first > 0 {
			parts = append(parts, part{name, first, l.head(name).Seq})
		}
	}
	return parts
}

// refill fetches what a member now has of the marked gaps, into backfill copies.
func (l *Logs) refill(ctx context.Context, member string) error {
	var errs []error
	parts := l.parts(member)
	for _, p := range parts {
		file := l.gapFile(p.name, p.first)
		if _, err := os.Stat(file); err != nil {
			continue
		}
		after := reachedBefore(parts, p.first)
		if after+1 >= p.first {
			errs = append(errs, os.Remove(file))
		} else if len(l.names()) < maxCopies && !l.diskNearlyFull() {
			_, err := l.copyBetween(ctx, member, "", backfillName(member, p.first), after, p.first)
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// reachedBefore returns the last line of the parts that start before first.
func reachedBefore(parts []part, first uint64) (last uint64) {
	for _, p := range parts {
		if p.first < first {
			last = max(last, p.last)
		}
	}
	return last
}
