package nodelogs_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/audit/store"
)

func (n *node) copyOf(of *node) string { return filepath.Join(n.dir, "nodes", of.id) }

// load writes records at a rate per second, for a time.
func (n *node) load(t *testing.T, rate int, d time.Duration) {
	t.Helper()
	const step = 50 * time.Millisecond
	for range d / step {
		n.write(t, slices.Repeat([]string{"A"}, rate/int(time.Second/step))...)
		<-time.After(step)
	}
}

func TestCall(t *testing.T) {
	dirs := []string{t.TempDir(), t.TempDir()}
	runOnce(t, func(t *testing.T, c *cluster) {
		a, b := c.start("a", dirs[0]), c.start("b", dirs[1], "a")
		<-time.After(time.Second)
		body := bytes.Repeat([]byte{0xff}, 2<<10)
		if got, err := b.copies.Call(t.Context(), a.id, "echo", body); err != nil || !bytes.Equal(got, body) {
			t.Errorf("got %d bytes, %v", len(got), err)
		}
		if _, err := b.copies.Call(t.Context(), a.id, "other", nil); err == nil {
			t.Error("an unknown topic was answered")
		}
		if _, err := a.copies.Call(t.Context(), b.id, "echo", nil); err == nil {
			t.Error("a node that is not a member was called")
		}
	})
}

// A response that arrives after its sender was removed does not make the sender a member again.
func TestLateResponseOfRemovedMember(t *testing.T) {
	dirs := []string{t.TempDir(), t.TempDir()}
	runOnce(t, func(t *testing.T, c *cluster) {
		c.intercept = func(_, answer []byte) []byte {
			if len(answer) == 0 { // the long poll has ended
				c.alone.Store(true)
				<-time.After(5 * time.Second)
			}
			return answer
		}
		a, b := c.start("a", dirs[0]), c.start("b", dirs[1], "a")
		<-time.After(time.Minute)
		if _, err := b.copies.Call(t.Context(), a.id, "echo", []byte("x")); err == nil {
			t.Error("a removed node was called")
		}
	})
}

func echo(_ context.Context, body []byte) ([]byte, error) { return body, nil }

// tamper changes the first record of a block, which breaks the chain inside the block. It returns
// false for any other response.
func tamper(answer []byte) ([]byte, bool) {
	b, err := store.ParseBlock(answer)
	if err != nil {
		return answer, false
	}
	lines, err := b.Lines(nil)
	if first, last := b.Range(); err != nil || first == last {
		return answer, false
	}
	return store.MakeBlock(bytes.Replace(lines, []byte(`"eventName":"A"`), []byte(`"eventName":"X"`), 1)).Bytes(), true
}

// Every block of a quiet log is checked, even when it arrives with many others.
func TestQuietLogsAreChecked(t *testing.T) {
	dirs := []string{t.TempDir(), t.TempDir()}
	runOnce(t, func(t *testing.T, c *cluster) {
		var blocks atomic.Int64
		c.intercept = func(_, answer []byte) []byte {
			if bad, ok := tamper(answer); ok && blocks.Add(1) == 3 {
				return bad
			}
			return answer
		}
		a := c.start("a", dirs[0])
		a.load(t, 700, 5*time.Second)
		b := c.start("b", dirs[1], "a")
		<-time.After(time.Second)
		if b.copies.Busy(a.id) || blocks.Load() != 3 {
			t.Errorf("after %d blocks, the log is busy: %v", blocks.Load(), b.copies.Busy(a.id))
		}
		<-time.After(15 * time.Second)
		b.wantCopy(t, a.id, events(t, a.dir))
	})
}

// A member that keeps sending bad blocks under load is caught by a sample. From then on all of its
// blocks are checked, and Verify reports those that were stored. The chance that none of the
// samples is drawn is 2 in 10^14.
func TestBusyLogsAreSampled(t *testing.T) {
	dirs := []string{t.TempDir(), t.TempDir()}
	runOnce(t, func(t *testing.T, c *cluster) {
		var cheating atomic.Bool
		c.frozen.Store(true) // all records get the same time, so that a few keep the log busy
		c.intercept = func(_, answer []byte) []byte {
			if changed, ok := tamper(answer); ok && cheating.Load() {
				return changed
			}
			return answer
		}
		a, b := c.start("a", dirs[0], "b"), c.start("b", dirs[1], "a")
		a.load(t, 2000, time.Second)
		<-time.After(time.Second)
		if !b.copies.Busy(a.id) {
			t.Fatal("the log is not busy")
		}
		b.wantCopy(t, a.id, events(t, a.dir))
		cheating.Store(true)
		for i := 0; i < 2000 && b.copies.Busy(a.id); i++ {
			a.load(t, 20, 200*time.Millisecond)
		}
		synctest.Wait() // a copy has no head while it is reopened after a bad block
		caught := b.copies.Heads()[a.id]
		a.load(t, 2000, time.Second)
		<-time.After(time.Minute)
		if b.copies.Busy(a.id) || b.copies.Heads()[a.id] != caught {
			t.Errorf("bad blocks are still stored: the copy has grown from line %d to %d; busy: %v", caught.Seq, b.copies.Heads()[a.id].Seq, b.copies.Busy(a.id))
		}
		stored := strings.Contains(events(t, b.copyOf(a)), "X") // unless the first one was sampled
		if _, err := store.Verify(b.copyOf(a)); stored != (err != nil) {
			t.Errorf("bad blocks were stored: %v; Verify: %v", stored, err)
		}
	})
}

// Under load, members that started at different times come to share the same blocks, and have all
// records within a second. The log stops being busy when the load ends.
func TestBlocksAreCompressedOnce(t *testing.T) {
	dirs := []string{t.TempDir(), t.TempDir(), t.TempDir()}
	runOnce(t, func(t *testing.T, c *cluster) {
		requests := map[*byte]int{} // by response; guarded by c.mu
		c.intercept = func(_, answer []byte) []byte {
			c.mu.Lock()
			defer c.mu.Unlock()
			if _, err := store.ParseBlock(answer); err == nil {
				requests[&answer[0]]++
			}
			return answer
		}
		a, b := c.start("a", dirs[0]), c.start("b", dirs[1], "a")
		a.load(t, 1400, 350*time.Millisecond)
		c.ahead.Store(int64(time.Second)) // the next member's first request differs
		d := c.start("c", dirs[2], "a")
		a.load(t, 1400, 3*time.Second)
		<-time.After(time.Second)
		c.mu.Lock()
		unshared := 0
		for _, n := range requests {
			unshared += 2 - n
		}
		if unshared > 4 || len(requests) < 10 {
			t.Errorf("%d of %d blocks went to only one member", unshared, len(requests))
		}
		c.mu.Unlock()
		for _, n := range []*node{b, d} {
			n.wantCopy(t, a.id, events(t, a.dir))
			n.wantFormats(t, a, ".zst")
		}
		busy := b.copies.Busy(a.id)
		<-time.After(10 * time.Second)
		if !busy || b.copies.Busy(a.id) {
			t.Errorf("busy under load: %v, afterward: %v", busy, b.copies.Busy(a.id))
		}
	})
}

// Lines of almost 1 MiB that hardly compress fit into messages between members, wherever they occur.
func TestLongestLines(t *testing.T) {
	dirs := []string{t.TempDir(), t.TempDir()}
	runOnce(t, func(t *testing.T, c *cluster) {
		c.intercept = func(_, answer []byte) []byte {
			if len(answer) > 1<<20-1<<10 {
				t.Errorf("a response has %d bytes", len(answer))
			}
			return answer
		}
		random := rand.New(rand.NewPCG(1, 2))
		a := c.start("a", dirs[0])
		for _, size := range []int{500 << 10, 1020 << 10, 1020 << 10, 1} {
			id := make([]byte, size)
			for i := range id {
				for id[i] == 0 || strings.IndexByte(`"\<>&`, id[i]) >= 0 { // these would be escaped
					id[i] = byte(' ' + random.IntN(95))
				}
			}
			if err := a.log.Append(t.Context(), &audit.Record{EventName: "A", EventID: string(id), Time: time.Now().UnixMilli()}); err != nil {
				t.Fatal(err)
			}
		}
		b := c.start("b", dirs[1], "a")
		<-time.After(time.Second)
		b.wantCopy(t, a.id, "A A A A")
	})
}

// The requests of cluster version 9, which later releases must understand.
func TestGoldenRequests(t *testing.T) {
	dir := t.TempDir()
	runOnce(t, func(t *testing.T, c *cluster) {
		a := c.start("a", dir)
		a.write(t, "A1")
		_, hash := a.log.Head()
		a.write(t, "A2", "A3")
		encoded, _ := json.Marshal(hash[:])
		answer, _ := a.copies.Answer(t.Context(), fmt.Appendf(nil, `{"after":1,"hash":%s,"since":1}`, encoded))
		b, err := store.ParseBlock(answer)
		if err != nil {
			t.Fatal(err)
		}
		if first, last := b.Range(); first != 2 || last != 3 {
			t.Errorf("the block has the records %d to %d", first, last)
		}
		if answer, err := a.copies.Answer(t.Context(), []byte(`{"topic":"echo","body":"aGk="}`)); string(answer) != "hi" {
			t.Errorf("the topic's response is %q, %v", answer, err)
		}
	})
}

// wantFormats checks the extensions of the files of a copy, in order.
func (n *node) wantFormats(t *testing.T, of *node, want string) {
	t.Helper()
	paths, _ := filepath.Glob(filepath.Join(n.copyOf(of), "audit-*")) // the pattern is valid
	for i := range paths {
		paths[i] = filepath.Ext(paths[i])
	}
	if got := strings.Join(paths, " "); got != want {
		t.Errorf("the copy has the files %q, want %q", got, want)
	}
}
