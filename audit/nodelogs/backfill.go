package nodelogs

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/kmsd/kmsd/audit/store"
	"github.com/kmsd/kmsd/internal/sys/sleep"
)

// A node that joins, or copies logs for the first time, needs the latest records immediately, and
// older ones eventually. The copy of a member's log therefore starts an hour ago. The earlier
// records are backfilled slowly, in parallel, into a separate copy named <node ID>.past-<first line
// of the main copy>.
const (
	backfillMark = ".past-"
	// recent is how far back a new copy of a member's log begins.
	recent = time.Hour
	// backfillPause is the pause after each backfillStep bytes of backfill. It limits the rate to 8 MB
	// a second.
	backfillPause = 16 * time.Millisecond
	backfillStep  = 128 << 10
	// backfillPoll is how often the node looks for backfill copies that are incomplete.
	backfillPoll = 2 * time.Second
)

// startBackfill creates the backfill copy for the lines before first, where a new copy starts.
func (l *Logs) startBackfill(member string, first uint64) error {
	if first == 1 || len(l.backfills(member)) > 0 {
		return nil
	}
	_, err := l.open(backfillName(member, first))
	return err
}

func backfillName(member string, end uint64) string {
	return fmt.Sprintf("%s%s%d", member, backfillMark, end)
}

// backfills lists the backfill copies of a node's log.
func (l *Logs) backfills(node string) (out []string) {
	for _, name := range l.names() {
		if strings.HasPrefix(name, node+backfillMark) {
			out = append(out, name)
		}
	}
	return out
}

// catchUp backfills a member's log until ctx is done.
func (l *Logs) catchUp(ctx context.Context, member string) {
	whole := map[string]bool{}
	refilled := time.Now()
	for sleep.For(ctx, backfillPoll) {
		for _, name := range l.backfills(member) {
			if whole[name] && l.head(name).Seq > 0 { // an empty one was deleted to free disk space
				continue
			}
			done, err := l.catchUpOne(ctx, member, name)
			if err != nil && ctx.Err() == nil {
				l.cfg.Logger.Debug("audit: copying older records of another node's log", "node", member, "err", err)
				sleep.For(ctx, writeRetryDelay)
			}
			whole[name] = done
		}
		if time.Since(refilled) >= refillEvery {
			if err := l.refill(ctx, member); err != nil && ctx.Err() == nil {
				l.cfg.Logger.Debug("audit: filling gaps in the copy of another node's log", "node", member, "err", err)
			}
			refilled = time.Now()
		}
	}
}

// catchUpOne fetches the next lines of one backfill copy, and reports whether there are no more.
func (l *Logs) catchUpOne(ctx context.Context, member, name string) (done bool, err error) {
	_, text, _ := strings.Cut(name, backfillMark)
	end, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return true, err
	}
	done, err = l.copyBetween(ctx, member, "", name, 0, end)
	if done && err == nil && l.head(name).Seq == 0 { // the member has no records, or none that are recent enough
		err = errors.Join(l.closeCopy(name), os.RemoveAll(l.path(name)))
	}
	return done, err
}

// copyBetween slowly fetches the lines between after and end into the copy name, without the damaged
// ones, and reports whether there are no more. log is as in a request.
func (l *Logs) copyBetween(ctx context.Context, member, log, name string, after, end uint64) (done bool, err error) {
	var skipped store.Mark
	for pause := backfillPause; sleep.For(ctx, pause); {
		at := cmp.Or(skipped, l.head(name))
		if at.Seq < after {
			at = store.Mark{Seq: after}
		}
		if at.Seq+1 >= end {
			return true, nil
		}
		r, err := l.askLines(ctx, member, &request{Log: log, After: at.Seq, Hash: at.Hash[:], Since: l.ago(l.cfg.Retention.Age)})
		if err != nil || r.empty() {
			return err == nil, err
		}
		lines, last, err := r.intact()
		if len(lines) == 0 && last.Seq > at.Seq {
			skipped = last
			continue
		}
		if lines, skipped = before(lines, end), (store.Mark{}); len(lines) == 0 { // the member has deleted the lines that follow
			return true, err
		}
		pause = backfillPause * time.Duration(max(1, len(lines)/backfillStep))
		if err := l.appendAfterGap(ctx, name, r, lines); err != nil {
			return errors.Is(err, store.ErrOtherLog), err // the member has lost them
		}
	}
	return false, nil
}

// before returns the lines whose sequence numbers are less than end.
func before(lines []byte, end uint64) []byte {
	for at := 0; at < len(lines); {
		n := bytes.IndexByte(lines[at:], '\n')
		if m, ok := store.MarkOf(lines[at : at+n]); !ok || m.Seq >= end {
			return lines[:at]
		}
		at += n + 1
	}
	return lines
}
