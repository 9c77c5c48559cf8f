package search

import (
	"context"
	"errors"
	"io"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kmsd/kmsd/audit/store"
	"github.com/kmsd/kmsd/internal/sys/sleep"
)

// An Owner is the node that writes a log of which this node has a copy.
type Owner struct {
	// Busy reports whether the log grows so fast that the owner's index should be used.
	Busy func() bool
	// Ask sends a request to the owner, and returns the result of its Index.Answer.
	Ask func(ctx context.Context, request []byte) ([]byte, error)
}

const (
	// copyInterval is how often a copy that has grown is indexed if nobody searches.
	copyInterval = time.Second
	// askTimeout bounds the wait for the owner, and so the time by which an owner that hangs delays
	// a search.
	askTimeout = 400 * time.Millisecond
	// maxTail is how many blocks of a busy log are left unindexed while the owner's index lacks them.
	maxTail = 16
	// sampleOneIn is the inverse of the probability that a received filter is compared with the
	// records.
	sampleOneIn = 64
)

// FollowCopy indexes a copy of another node's log, until ctx is done or the copy ends. It takes the
// place of a Follower, and needs the log's Wait and Head.
//
// While the owner is busy, the Index receives the owner's index of each complete block of 1,024
// lines instead of reading them. It reads the remaining lines when somebody searches, and all lines
// that the owner does not answer for. It compares a sample of what it receives with the records.
// After a difference, it rebuilds the copy's index from the records and stops asking, even if the
// copy is followed again.
func (x *Index) FollowCopy(ctx context.Context, log Log, owner Owner) {
	c := &copyFollower{l: x.register(log), owner: owner, distrusted: x.distrustFlag(log.Name)}
	c.l.owner.Store(&owner)
	c.at = c.l.start(c.l.live.number)
	growing, end := context.WithCancel(ctx)
	var watch sync.WaitGroup
	watch.Go(func() {
		_ = log.Wait(growing, math.MaxUint64) // it returns only when the copy ends
		end()
	})
	c.run(growing)
	end()
	watch.Wait()
	c.l.pass(math.MaxUint64)
}

// distrustFlag returns the flag that is set once the owner of a log has sent a wrong filter. It
// outlives the logIndex, because an owner can make its copy end.
func (x *Index) distrustFlag(log string) *atomic.Bool {
	flag, _ := x.distrusted.LoadOrStore(log, new(atomic.Bool))
	return flag.(*atomic.Bool)
}

// A copyFollower indexes one copy. Its goroutine is the only one that replaces l.live.
type copyFollower struct {
	l     *logIndex
	owner Owner

	at         uint64        // the last line that was indexed
	in         *store.Reader // continues after that line; nil if none is open
	event      Event
	checked    bool         // a filter has been compared with the records
	distrusted *atomic.Bool // a filter was wrong
	lastLogged string
}

func (c *copyFollower) run(ctx context.Context) {
	defer c.closeReader()
	if c.l.Wait(ctx, 0) != nil { // an empty copy does not show whether the stored index is its own
		return
	}
	c.dropStale(ctx)
	for searching := false; ctx.Err() == nil; searching = c.pause(ctx) {
		if err := c.advance(ctx, searching); err != nil && ctx.Err() == nil {
			c.warn(err)
			sleep.For(ctx, retryDelay)
		}
		if c.l.Wait(ctx, c.at) != nil {
			return
		}
	}
}

// dropStale discards the stored segments of lines that the copy has lost or replaced since it was
// last followed. Lines are only ever replaced up to the end, so it stops at the first segment whose
// last block matches. Index.Run and searches rebuild the others.
func (c *copyFollower) dropStale(ctx context.Context) {
	if head := c.l.Head(); head < c.at {
		number, _ := c.l.segmentOf(head)
		c.rewind(number)
	}
	c.l.mu.Lock()
	finished := c.l.finished
	c.l.mu.Unlock()
	for _, k := range slices.Backward(finished) {
		if ctx.Err() != nil || c.l.endMatches(k.number) {
			return
		}
		c.l.mu.Lock()
		c.l.dropFrom(k.number)
		c.l.mu.Unlock()
	}
}

// endMatches reports whether a finished segment can be read, and describes the records of its last
// block.
func (l *logIndex) endMatches(number uint64) bool {
	s := l.load(number)
	if s == nil {
		return false
	}
	same, _ := l.compare((number+1)*segmentBlocks-1, &s.filters(segmentBlocks-1, 1)[0])
	return same
}

func (c *copyFollower) warn(err error) {
	if err.Error() != c.lastLogged {
		c.lastLogged = err.Error()
		c.l.logger.Warn("audit: records cannot be read", "log", c.l.Name, "err", err)
	}
}

// pause waits until it is time to index again, and reports whether a search is waiting.
func (c *copyFollower) pause(ctx context.Context) (searching bool) {
	timer := time.NewTimer(copyInterval)
	defer timer.Stop()
	select {
	case <-c.l.searching:
		return true
	case <-timer.C:
	case <-ctx.Done():
	}
	return false
}

// advance indexes the copy's new lines. Unless a search is waiting, it may leave up to maxTail
// blocks of a busy log for later.
func (c *copyFollower) advance(ctx context.Context, searching bool) error {
	head := c.l.Head()
	if c.distrusted.Load() || !c.owner.Busy() {
		return c.read(ctx, head)
	}
	if !c.l.begun() { // a copy can begin anywhere in the log, and its first line shows where
		if err := c.read(ctx, min(head, c.at+1)); err != nil {
			return err
		}
	}
	if !c.receive(ctx, head) {
		return c.read(ctx, c.l.Head()) // a search that has begun meanwhile must not wait for the owner again
	}
	if searching || head > c.at+maxTail*c.l.blockLines {
		return c.read(ctx, head)
	}
	return nil
}

// read indexes the lines up to head from the records.
func (c *copyFollower) read(ctx context.Context, head uint64) error {
	for c.at < head {
		if err := ctx.Err(); err != nil {
			return err
		}
		if c.in == nil {
			c.in = store.NewReader(c.l.Dir, c.at)
		}
		line, seq, err := c.in.Next()
		switch {
		case err == nil:
			c.add(line, seq)
		case err == io.EOF: // the last lines are damaged
			c.at = head
		case !errors.As(err, new(*store.GapError)):
			return err
		}
	}
	c.l.pass(c.at)
	return nil
}

func (c *copyFollower) add(line []byte, seq uint64) {
	c.at = seq
	if e := c.event.parseAt(line, seq); e != nil { // store.Verify reports other lines
		c.l.add(e)
	}
}

func (c *copyFollower) closeReader() {
	if c.in != nil {
		_ = c.in.Close() // nothing was written
		c.in = nil
	}
}

// rewind continues at the start of a segment.
func (c *copyFollower) rewind(number uint64) {
	c.l.rewind(number)
	c.closeReader()
	c.at = c.l.start(number)
}

// receive gets the filters of the complete blocks up to head, as far as the owner has them. It
// reports false if the owner did not answer, or answered wrongly.
func (c *copyFollower) receive(ctx context.Context, head uint64) bool {
	for end := head / c.l.blockLines; c.at/c.l.blockLines < end; {
		first := c.at / c.l.blockLines
		r := blockRange{first, min(end-first, segmentBlocks-first%segmentBlocks)}
		answer, err := c.ask(ctx, r)
		if err != nil {
			return false
		}
		list, err := r.parseAnswer(answer)
		if err != nil || !c.merge(first, list) {
			c.distrust()
			return false
		}
		if uint64(len(list)) < r.count {
			break
		}
	}
	return true
}

func (c *copyFollower) ask(ctx context.Context, r blockRange) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	return c.owner.Ask(ctx, r.encode())
}

// merge adds filters to the index. It reports false if one was found to be wrong.
func (c *copyFollower) merge(first uint64, list []filter) bool {
	for i := range list {
		block := first + uint64(i)
		if (!c.checked || rand.IntN(sampleOneIn) == 0) && !c.check(block, &list[i]) {
			return false
		}
		c.l.merge(block, &list[i])
		c.closeReader()
		c.at = (block + 1) * c.l.blockLines
	}
	return true
}

// check reports whether a received filter matches the records of its block.
func (c *copyFollower) check(block uint64, f *filter) bool {
	same, complete := c.l.compare(block, f)
	if complete && !c.checked {
		c.l.logger.Debug("audit: receiving the index of another node's busy log", "log", c.l.Name)
		c.checked = true
	}
	return same
}

// compare reports whether f is the filter of a block's records, and whether the log has all of them.
// If it lacks some, f may describe more.
func (l *logIndex) compare(block uint64, f *filter) (same, complete bool) {
	s, count := newSegment(0), uint64(0)
	l.lines(block*l.blockLines, l.blockLines, func(e *Event) {
		s.add(0, e)
		count++
	})
	if complete = count == l.blockLines; !complete {
		s.merge(0, f)
	}
	return s.filters(0, 1)[0] == *f, complete
}

// distrust discards the copy's index, because it may contain more wrong filters. Index.Run and
// searches rebuild the finished segments.
func (c *copyFollower) distrust() {
	c.l.logger.Error("audit: another node's index does not match its records: this node indexes them itself from now on", "log", c.l.Name)
	c.distrusted.Store(true)
	c.l.drop(c.l.live.number)
	c.rewind(c.l.live.number)
}
