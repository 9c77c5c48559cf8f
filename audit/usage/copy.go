package usage

import (
	"context"
	"errors"
	"io"
	"math"
	"sync"
	"time"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/audit/store"
)

const (
	// countEvery is how often a copy's new lines are counted, unless a report needs them sooner.
	countEvery = 2 * time.Second
	// maxBacklog is how many lines of a busy copy may wait for their span. From that many, spans
	// are requested for a quiet copy too.
	maxBacklog = 16 * spanLines
	// askTimeout leaves a report the time to count from the copy instead.
	askTimeout = catchUpFor / 2
)

// errDiverged reports that a copy no longer has the lines that were counted last.
var errDiverged = errors.New("the copy has other lines than before")

// FollowCopy counts a copy of another node's log. It takes the totals of a busy log from the node
// that writes it, and reads all other lines. log needs Wait and Head. It returns when ctx is done
// or the copy has ended.
func (c *Counter) FollowCopy(ctx context.Context, log search.Log) {
	ctx, cancel := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	defer watcher.Wait()
	defer cancel()
	watcher.Go(func() {
		_ = log.Wait(ctx, math.MaxUint64) // returns only when the copy has ended
		cancel()
	})
	for ctx.Err() == nil {
		if !c.awaitsSplit(log) {
			c.newCopyFollower(log).run(ctx)
		}
		select {
		case <-time.After(countEvery):
		case <-ctx.Done():
		}
	}
}

// A copyFollower counts one copy.
type copyFollower struct {
	c      *Counter
	log    search.Log
	source *source
	after  uint64        // the last line that was counted or skipped
	reader *store.Reader // continues after that line; nil if none is open
	event  search.Event
	logged string // the last error
}

func (c *Counter) newCopyFollower(log search.Log) *copyFollower {
	f := &copyFollower{c: c, log: log, after: c.After(log)}
	c.mu.Lock()
	defer c.mu.Unlock()
	f.source = c.source(log.Name)
	return f
}

// run counts until ctx is done or the copy has diverged.
func (f *copyFollower) run(ctx context.Context) {
	defer f.closeReader()
	tick := time.NewTicker(countEvery)
	defer tick.Stop()
	for ctx.Err() == nil {
		err := f.count(ctx)
		if errors.Is(err, errDiverged) {
			return
		}
		f.warn(ctx, err)
		select {
		case <-tick.C:
		case <-f.source.wake:
		case <-ctx.Done():
		}
	}
}

func (f *copyFollower) warn(ctx context.Context, err error) {
	if err != nil && ctx.Err() == nil && err.Error() != f.logged {
		f.logged = err.Error()
		f.c.cfg.Logger.Warn("usage: counting another node's log", "log", f.log.Name, "err", err)
	}
}

// count counts the copy's new lines. The last lines of a busy log are left for its next span.
func (f *copyFollower) count(ctx context.Context) error {
	head, before := f.log.Head(), f.after
	if head <= f.after {
		return nil
	}
	busy := f.c.cfg.Busy != nil && f.c.cfg.Busy(f.log.Name)
	large := head-f.after >= maxBacklog
	for more := (busy || large) && f.mayAsk(); more && head > f.after; {
		var err error
		if more, err = f.takeSpans(ctx, head); err != nil {
			return err
		}
	}
	if f.after == before && (!busy || large) {
		return f.read(ctx, head)
	}
	f.c.mu.Lock()
	asked := f.source.asked
	f.c.mu.Unlock()
	return f.read(ctx, min(asked, head))
}

// mayAsk reports whether the copy's writer is a reachable member that supports spans.
func (f *copyFollower) mayAsk() bool {
	cfg := &f.c.cfg
	return cfg.Ask != nil && f.source.part == "" && (cfg.Lags == nil || !cfg.Lags(f.log.Name))
}

// takeSpans requests spans up to the line head and adds them, after reading the lines before the
// first one. It reports whether it has added any.
func (f *copyFollower) takeSpans(ctx context.Context, head uint64) (bool, error) {
	list := f.ask(ctx, spanRequest{f.after, head})
	if len(list) == 0 {
		return false, nil
	}
	if last := &list[len(list)-1]; lineSum(f.log.Dir, last.Last) != last.Sum {
		return false, nil // the copy has other lines, which the node has lost
	}
	if err := f.read(ctx, list[0].First-1); err != nil {
		return false, err
	}
	for i := range list {
		if ctx.Err() != nil || !f.c.addSpan(f.source, &list[i]) {
			return false, nil
		}
		f.closeReader()
		f.after = list[i].Last
	}
	f.c.cfg.Logger.Debug("usage: counted from another node's totals", "log", f.log.Name, "from", list[0].First, "to", f.after)
	return true, nil
}

// ask returns no spans after a failure, because the copy can be read instead.
func (f *copyFollower) ask(ctx context.Context, q spanRequest) []span {
	brief, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	answer, err := f.c.cfg.Ask(brief, f.log.Name, q.encode())
	if err != nil {
		return nil
	}
	list, err := parseSpans(answer, q, f.c.cfg.Now())
	f.warn(ctx, err)
	return list
}

// read counts the lines up to last, one by one.
func (f *copyFollower) read(ctx context.Context, last uint64) error {
	for f.after < last && ctx.Err() == nil {
		line, seq, err := f.next()
		gap, isGap := errors.AsType[*store.GapError](err)
		switch {
		case isGap && gap.First <= f.after:
			return errDiverged
		case isGap:
			continue
		case err == io.EOF:
			return nil
		case err != nil:
			return err
		}
		f.after = seq
		if f.event.Parse(line) == nil { // store.Verify reports other lines
			f.event.Seq = seq
			f.c.Add(f.log.Name, &f.event)
		}
	}
	return nil
}

func (f *copyFollower) next() (line []byte, seq uint64, err error) {
	if f.reader == nil {
		if p := f.c.positionOf(f.source.node); f.source.part == "" && p.Seq == f.after && p.differsFrom(f.log.Dir) {
			return nil, 0, errDiverged
		}
		f.reader = store.NewReader(f.log.Dir, f.after)
	}
	return f.reader.Next()
}

func (f *copyFollower) closeReader() {
	if f.reader != nil {
		_ = f.reader.Close() // nothing was written
		f.reader = nil
	}
}

// addSpan counts a span, and reports false if it does not directly follow the counted lines.
func (c *Counter) addSpan(from *source, s *span) bool {
	defer c.saveIfFull()
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.logs[from.key]
	if c.broken.Load() != nil || p.Seq == 0 || s.First != p.Seq+1 || p.Sum != 0 && s.Prev != p.Sum {
		return false
	}
	p.Seq, p.Sum, p.Time = s.Last, s.Sum, max(p.Time, s.Time)
	c.now.changed = true
	c.history.seeRead(s.Earliest)
	for _, r := range s.Rows {
		t, n := c.tally(splitRow(r.Row)), parseCounts(r.Counts)
		t.n = t.n.plus(n)
		c.history.Secrets = c.history.Secrets || n[secretCalls]+n[parameterCalls] > 0
	}
	for i := range s.Events {
		c.countEvent(s.Events[i].event())
	}
	return true
}
