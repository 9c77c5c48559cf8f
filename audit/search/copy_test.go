package search_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// testBlock is the number of lines in a block, which makes a segment 192 lines long.
const testBlock = 3

// A pair is a log with its owner's index, and a second index that treats the log as a copy.
type pair struct {
	*world
	owner, other *search.Index
	files        string // of the second index
	logged       bytes.Buffer
	stop         func() // ends FollowCopy, as a shutdown does

	mu       sync.Mutex
	head     uint64
	grown    chan struct{}
	busy     bool
	fault    func(ctx context.Context, answer []byte) ([]byte, error)
	requests int
}

func newPair(t *testing.T, seed uint64) *pair {
	w := &world{t: t, rand: rand.New(rand.NewPCG(seed, 0)), dir: t.TempDir(), logs: []string{"a"}, last: map[string]uint64{}}
	p := &pair{world: w, files: t.TempDir(), grown: make(chan struct{}), busy: true}
	if err := os.Mkdir(p.log().Dir, 0o700); err != nil {
		t.Fatal(err)
	}
	p.owner = search.NewIndex(t.TempDir(), slog.New(slog.DiscardHandler))
	p.owner.SetBlockLines(testBlock)
	go search.NewFollower(slog.New(slog.DiscardHandler), p.owner).Follow(t.Context(), p.log())
	p.start()
	return p
}

func (p *pair) start() {
	p.other = search.NewIndex(p.files, slog.New(slog.NewTextHandler(&p.logged, nil)))
	p.other.SetBlockLines(testBlock)
	p.follow()
}

// follow follows the copy with the existing index, as after the copy was reopened.
func (p *pair) follow() {
	ctx, cancel := context.WithCancel(p.t.Context())
	p.stop = func() {
		cancel()
		synctest.Wait()
	}
	go p.other.FollowCopy(ctx, p.log(), search.Owner{Busy: p.isBusy, Ask: p.ask})
	synctest.Wait()
}

func (p *pair) log() search.Log {
	return search.Log{Name: "a", Dir: filepath.Join(p.dir, "a"), Wait: p.wait, Head: func() (head uint64) {
		p.change(func() { head = p.head })
		return head
	}}
}

func (p *pair) change(f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f()
}

func (p *pair) wait(ctx context.Context, after uint64) error {
	for {
		p.mu.Lock()
		head, grown := p.head, p.grown
		p.mu.Unlock()
		if head > after {
			return nil
		}
		select {
		case <-grown:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (p *pair) isBusy() (busy bool) {
	p.change(func() { busy = p.busy })
	return busy
}

func (p *pair) ask(ctx context.Context, request []byte) ([]byte, error) {
	p.mu.Lock()
	p.requests++
	fault := p.fault
	p.mu.Unlock()
	if fault != nil {
		return fault(ctx, p.owner.Answer("a", request))
	}
	return p.owner.Answer("a", request), nil
}

// add writes events, and waits.
func (p *pair) add(events int, wait time.Duration) {
	p.grow(events)
	p.publish(wait)
}

// publish announces the lines that were written, and waits.
func (p *pair) publish(wait time.Duration) {
	p.change(func() {
		p.head = p.last["a"]
		close(p.grown)
		p.grown = make(chan struct{})
	})
	synctest.Sleep(wait)
}

// check compares the second index's answer with a search that looks at everything.
func (p *pair) check(q *search.Query) {
	p.t.Helper()
	up, start := int64(2*began), time.Now()
	if q.To > 0 {
		up = q.To
	}
	if got, want := ask(p.t, p.other, *q, func() {}), p.want(q, up); !slices.Equal(got, want) {
		p.t.Fatalf("%+v: got %d events\n%q\nwant %d\n%q", q, len(got), got, len(want), want)
	}
	if waited := time.Since(start); waited > time.Second/2 {
		p.t.Errorf("the search waited for %v", waited)
	}
}

func (p *pair) checkAccount() {
	p.t.Helper()
	p.check(&search.Query{Limit: 1000, Conditions: []search.Condition{{Attribute: search.Account, Values: []string{"a1"}}}})
}

func dead(context.Context, []byte) ([]byte, error) { return nil, errors.New("connection refused") }

func lagging(context.Context, []byte) ([]byte, error) { return nil, nil }

func hanging(ctx context.Context, _ []byte) ([]byte, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

// Whatever the owner's state, and across restarts, a copy's index gives the right answers in time.
func TestCopyIsSearched(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		seed := sweep.Seed(t)
		p := newPair(t, seed)
		faults := []func(context.Context, []byte) ([]byte, error){nil, nil, nil, dead, lagging, hanging}
		for range 20 {
			p.change(func() { p.busy, p.fault = p.rand.IntN(4) > 0, faults[p.rand.IntN(len(faults))] })
			p.add(1+p.rand.IntN(80), time.Duration(p.rand.IntN(1500))*time.Millisecond)
			if p.rand.IntN(8) == 0 {
				p.stop()
				p.start()
			}
			p.check(p.query())
		}
		p.checkAccount()
		if p.stop(); p.logged.Len() > 0 {
			t.Errorf("logged: %s", &p.logged)
		}
	})
}

// The files of a busy copy's index are complete although its records cannot be parsed, so they were
// not read. They are what the owner has.
func TestBusyCopyIsNotRead(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, 1)
		p.add(10, 2*time.Second)
		p.add(400, time.Second/2) // the owner has indexed them, and the other index is not yet due
		files, _ := filepath.Glob(filepath.Join(p.log().Dir, "*.jsonl"))
		lines, err := os.ReadFile(files[1])
		if err != nil {
			t.Fatal(err)
		}
		replace(t, files[1], bytes.ReplaceAll(lines, []byte(`{"userIdentity":`), []byte(`{"userIdentity"!`)))
		synctest.Sleep(2 * time.Second)
		replace(t, files[1], lines)
		if stored, _ := filepath.Glob(filepath.Join(p.files, "a", "*.idx")); len(stored) != 2 {
			t.Errorf("the index has the files %q", stored)
		}
		p.checkAccount()
	})
}

func replace(t *testing.T, path string, content []byte) {
	t.Helper()
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
}

// Without a search, a copy is indexed to its end if it is quiet or its owner is dead, and nearly so
// otherwise.
func TestUnindexedTailIsBounded(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		busy  bool
		fault func(context.Context, []byte) ([]byte, error)
	}{"quiet": {false, nil}, "dead": {true, dead}, "hanging": {true, hanging}, "lagging": {true, lagging}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				p := newPair(t, 1)
				p.change(func() { p.busy, p.fault = c.busy, c.fault })
				p.add(100, 2*time.Second)
				if got := p.other.Last("a"); got != p.last["a"] {
					t.Errorf("%d of %d lines are indexed", got, p.last["a"])
				}
				if p.stop(); c.busy != (p.requests > 0) {
					t.Errorf("the owner got %d requests", p.requests)
				}
			})
		})
	}
}

// After a wrong answer, the index is rebuilt from the copy and the owner is no longer asked, even
// after the copy was reopened.
func TestWrongIndexIsRebuilt(t *testing.T) {
	t.Parallel()
	const head, filter = 24, 8208 // bytes of an answer
	eachFilter := func(change func(f []byte)) func([]byte) []byte {
		return func(b []byte) []byte {
			for f := range slices.Chunk(b[head:], filter) {
				change(f)
			}
			return b
		}
	}
	for name, wrong := range map[string]func([]byte) []byte{
		"truncated":         func(b []byte) []byte { return b[:len(b)-1] },
		"other blocks":      func(b []byte) []byte { return slices.Concat(search.Request(7, 1), b[head:]) },
		"too many":          func(b []byte) []byte { return slices.Concat(b[:head], bytes.Repeat(b[head:head+filter], 65)) },
		"hides everything":  eachFilter(func(f []byte) { clear(f[16:]) }),
		"hides some events": eachFilter(func(f []byte) { clear(f[16 : filter/2]) }),
		"has every value":   eachFilter(func(f []byte) { copy(f[16:], bytes.Repeat([]byte{0x7f}, filter)) }),
		"too many cells":    eachFilter(func(f []byte) { f[filter-1] = 0x80 }),
		"other times":       eachFilter(func(f []byte) { clear(f[:16]) }),
		"impossible times":  eachFilter(func(f []byte) { f[15] = 0x7f }),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				p := newPair(t, 1)
				p.change(func() {
					p.fault = func(_ context.Context, answer []byte) ([]byte, error) {
						if len(answer) == 0 {
							return nil, nil
						}
						return wrong(answer), nil
					}
				})
				p.add(10, 2*time.Second)
				p.change(func() { p.requests = 0 })
				p.add(50, 2*time.Second)
				p.checkAccount()
				p.stop()
				p.other.Forget("a")
				p.follow()
				p.add(10, 2*time.Second)
				if p.stop(); p.requests > 0 || strings.Count(p.logged.String(), "does not match") != 1 {
					t.Errorf("the owner got %d more requests; logged: %s", p.requests, &p.logged)
				}
			})
		})
	}
}

// An owner that begins to hide events later is found out by the sample, which discards the finished
// segments too. The chance that it misses 1,500 blocks is below one in ten billion.
func TestLaterLieIsFound(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, 1)
		p.add(10, 2*time.Second)
		p.change(func() {
			p.fault = func(_ context.Context, answer []byte) ([]byte, error) {
				for at := 24; at < len(answer); at += 8208 {
					clear(answer[at : at+16]) // the events are from 1970
				}
				return answer, nil
			}
		})
		for len(p.entries) < 1500*testBlock && p.logged.Len() == 0 {
			p.add(200, 2*time.Second)
		}
		p.check(&search.Query{Limit: 1000, From: began - 10, Conditions: []search.Condition{{Attribute: search.EventName, Values: []string{"n1"}}}})
	})
}

// Damaged lines are no reason to distrust an owner, and do not keep its index from being checked.
func TestIncompleteBlocksAreChecked(t *testing.T) {
	t.Parallel()
	for _, lies := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			p := newPair(t, 1)
			p.add(1, 2*time.Second)
			p.change(func() {
				p.fault = func(_ context.Context, answer []byte) ([]byte, error) {
					for at := 24; lies && at < len(answer); at += 8208 {
						clear(answer[at : at+16])
					}
					return answer, nil
				}
			})
			p.grow(30)
			p.publish(time.Second / 4) // the owner has indexed them
			files, _ := filepath.Glob(filepath.Join(p.log().Dir, "*.jsonl"))
			text, err := os.ReadFile(files[1])
			if err != nil {
				t.Fatal(err)
			}
			for i, line := range slices.Collect(bytes.Lines(text)) {
				if i%testBlock == 0 {
					line[len(`{"userIdentity"`)] = '!'
				}
			}
			replace(t, files[1], text)
			p.publish(2 * time.Second)
			if p.stop(); p.requests == 0 || lies != strings.Contains(p.logged.String(), "does not match") {
				t.Errorf("lies: %v; %d requests; logged: %s", lies, p.requests, &p.logged)
			}
		})
	}
}

// A copy that was cut back and has grown again is not searched with its earlier index.
func TestShortenedCopy(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, 1)
		p.change(func() { p.busy = false })
		p.add(100, 0)
		kept, last := len(p.entries), p.last["a"]
		p.add(400, 2*time.Second)
		p.stop()
		files, _ := filepath.Glob(filepath.Join(p.log().Dir, "*.jsonl"))
		if err := os.Remove(files[1]); err != nil {
			t.Fatal(err)
		}
		p.entries, p.last["a"] = p.entries[:kept], last
		p.add(10, 0)
		p.start()
		p.add(400, 2*time.Second)
		p.checkAccount()
	})
}

// A copy whose lines were all replaced is indexed again, whatever its length when it is reopened.
func TestReplacedCopy(t *testing.T) {
	t.Parallel()
	for _, length := range []int{0, 250, 450} {
		synctest.Test(t, func(t *testing.T) {
			p := newPair(t, 1)
			p.change(func() { p.busy = false })
			p.add(400, 2*time.Second)
			p.stop()
			if err := os.RemoveAll(p.log().Dir); err != nil {
				t.Fatal(err)
			}
			p.entries, p.last["a"] = nil, 0
			p.add(length, 0)
			p.start()
			p.add(10, 2*time.Second)
			for _, e := range p.entries[:10] {
				p.check(&search.Query{Limit: 1000, Conditions: []search.Condition{{Attribute: search.ResourceName, Values: []string{e.keyName}}}})
			}
		})
	}
}
