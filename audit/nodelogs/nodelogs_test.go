package nodelogs_test

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/audit/nodelogs"
	"github.com/kmsd/kmsd/audit/store"
	"github.com/kmsd/kmsd/internal/volume"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// A cluster is a set of nodes with logs that call each other without a network.
type cluster struct {
	t     *testing.T
	mu    sync.Mutex
	nodes map[string]*node // guarded by mu; those that run
	ahead atomic.Int64     // of the nodes' clocks, in ns
	used  atomic.Uint64    // GiB, of the 100 that are free at first
	// fileBytes is where the nodes' logs begin the next file; 0 for the default.
	fileBytes int64
	keep      store.Retention // of the copies
	frozen    atomic.Bool     // all records get the same time
	alone     atomic.Bool     // every node has removed the others
	// intercept, if set, sees every response and may replace it.
	intercept func(question, answer []byte) []byte
	logger    *slog.Logger // of the copies; may be nil
}

type node struct {
	c       *cluster
	id, dir string
	log     *store.Log
	copies  *nodelogs.Logs
	end     context.CancelFunc
	ended   chan struct{}
	refuses bool // it refuses requests; guarded by the cluster's mu
}

// id returns the ID of a node that a test calls by a letter.
func id(name string) string { return strings.Repeat(name, 8) + "-0000-4000-8000-000000000000" }

var errDown = errors.New("the node is down")

func (c *cluster) now() time.Time { return time.Now().Add(time.Duration(c.ahead.Load())) }

// ask is Config.Ask of every node.
func (c *cluster) ask(ctx context.Context, member string, question []byte) ([]byte, error) {
	c.mu.Lock()
	n := c.nodes[member]
	refuses := n != nil && n.refuses
	c.mu.Unlock()
	switch {
	case member == id("d"): // hangs
		<-ctx.Done()
		return nil, context.Cause(ctx)
	case n == nil:
		return nil, errDown
	case refuses:
		return nil, errors.New("refused")
	}
	answer, err := n.copies.Answer(ctx, question)
	if err == nil && c.intercept != nil {
		answer = c.intercept(question, answer)
	}
	return answer, err
}

// start starts a node in a directory. members are the names of the others.
func (c *cluster) start(name, dir string, members ...string) *node {
	c.t.Helper()
	n := &node{c: c, id: id(name), dir: dir, ended: make(chan struct{})}
	var err error
	event := func() *audit.Record {
		return &audit.Record{EventID: "event-of-the-node", Region: "us-east-1", Time: time.Now().UnixMilli(), RecipientAccount: "111111111111"}
	}
	n.log, err = store.Open(store.Config{Dir: dir, SyncInterval: 365 * 24 * time.Hour, MaxFileBytes: c.fileBytes, Now: c.now})
	if err != nil {
		c.t.Fatal(err)
	}
	var others []string
	for _, m := range members {
		others = append(others, id(m))
	}
	current := func() []string {
		if c.alone.Load() {
			return nil
		}
		return others
	}
	room := func(string) volume.Room { return volume.Room{Free: (100 - c.used.Load()) << 30, Size: 4 << 40} }
	n.copies, err = nodelogs.Open(nodelogs.Config{
		Own: n.log, Dir: dir, Self: n.id, Others: current, Ask: c.ask, OwnEvent: event, Retention: c.keep,
		Now: c.now, Logger: cmp.Or(c.logger, slog.New(slog.DiscardHandler)), Room: room,
		Topics: map[string]func(context.Context, []byte) ([]byte, error){"echo": echo},
	})
	if err != nil {
		c.t.Fatal(err)
	}
	c.mu.Lock()
	c.nodes[n.id] = n
	c.mu.Unlock()
	ctx, cancel := context.WithCancel(context.Background())
	n.end = cancel
	go func() {
		defer close(n.ended)
		n.copies.Run(ctx)
	}()
	return n
}

// stop stops a node.
func (c *cluster) stop(n *node) {
	c.t.Helper()
	c.mu.Lock()
	delete(c.nodes, n.id)
	c.mu.Unlock()
	n.end()
	<-n.ended
	if err := errors.Join(n.copies.Close(), n.log.Close()); err != nil {
		c.t.Error(err)
	}
}

// run is runOnce with the empty directories of three nodes.
func run(t *testing.T, test func(t *testing.T, c *cluster, dirs []string)) {
	dirs := []string{t.TempDir(), t.TempDir(), t.TempDir()}
	runOnce(t, func(t *testing.T, c *cluster) { test(t, c, dirs) })
}

// copyPlainly gives the node in dir an uncompressed copy of n's log, as releases before cluster version 9 kept them.
func (n *node) copyPlainly(t *testing.T, dir string) {
	t.Helper()
	lines, err := os.ReadFile(oneFile(t, n.dir))
	if err != nil {
		t.Fatal(err)
	}
	m, err := store.OpenMirror(store.Config{Dir: filepath.Join(dir, "nodes", n.id), Now: n.c.now})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(m.Append(t.Context(), lines), m.Close()); err != nil {
		t.Fatal(err)
	}
}

// runOnce runs a test in fake time, and stops the nodes that are left.
func runOnce(t *testing.T, test func(t *testing.T, c *cluster)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{t: t, nodes: map[string]*node{}}
		test(t, c)
		for _, name := range []string{"a", "b", "c"} {
			if n := c.nodes[id(name)]; n != nil {
				c.stop(n)
			}
		}
	})
}

// write appends events with these names.
func (n *node) write(t *testing.T, names ...string) {
	t.Helper()
	at := time.Now()
	if n.c.frozen.Load() {
		at = at.Truncate(time.Hour)
	}
	for _, name := range names {
		if err := n.log.Append(t.Context(), &audit.Record{EventName: name, Time: at.UnixMilli()}); err != nil {
			t.Fatal(err)
		}
	}
}

// events returns the names of the events in a log.
func events(t *testing.T, dir string) string {
	t.Helper()
	r := store.NewReader(dir, 0)
	defer r.Close()
	var names []string
	for {
		line, _, err := r.Next()
		if gap := (*store.GapError)(nil); errors.As(err, &gap) {
			continue
		}
		if err == io.EOF {
			return strings.Join(names, " ")
		}
		if err != nil {
			return err.Error()
		}
		_, name, _ := bytes.Cut(line, []byte(`"eventName":"`))
		name, _, _ = bytes.Cut(name, []byte(`"`))
		names = append(names, string(name))
	}
}

// wantCopy checks a node's copy of another node's log, and that its chain is intact.
func (n *node) wantCopy(t *testing.T, of, want string) {
	t.Helper()
	dirs, err := filepath.Glob(filepath.Join(n.dir, "nodes", of))
	if err != nil || len(dirs) != 1 {
		t.Errorf("%s has the copies %v of %s, want one", n.id, dirs, of)
		return
	}
	if got := events(t, dirs[0]); got != want {
		t.Errorf("%s has %q of %s, want %q", n.id, got, of, want)
	}
	if _, err := store.Verify(dirs[0]); err != nil {
		t.Errorf("%s: %v", n.id, err)
	}
}

// Every node has every other node's records within a second, even while one is down, and a node
// catches up on what it missed.
func TestEveryNodeHasAll(t *testing.T) {
	run(t, func(t *testing.T, c *cluster, dirs []string) {
		a, b, d := c.start("a", dirs[0], "b", "c"), c.start("b", dirs[1], "a", "c"), c.start("c", dirs[2], "a", "b")
		a.write(t, "A1", "A2")
		b.write(t, "B1")
		<-time.After(time.Second)
		for range 5 {
			a.write(t, "A")
			<-time.After(time.Second)
			b.wantCopy(t, a.id, events(t, a.dir))
			d.wantCopy(t, a.id, events(t, a.dir))
		}
		d.wantCopy(t, b.id, "B1")
		c.stop(d)
		b.write(t, "B2")
		<-time.After(time.Minute)
		a.wantCopy(t, b.id, "B1 B2")
		d = c.start("c", dirs[2], "a", "b")
		<-time.After(time.Second)
		d.wantCopy(t, b.id, "B1 B2")
	})
}

// A member's first records after a restart or after it has joined are copied promptly, whenever that
// happens. The rest of the promised second is for the index.
func TestFirstRecordsArrivePromptly(t *testing.T) {
	run(t, func(t *testing.T, c *cluster, dirs []string) {
		a, b := c.start("a", dirs[0], "b"), c.start("b", dirs[1], "a")
		for i := range 20 {
			away := time.Duration(i) * 110 * time.Millisecond
			<-time.After(time.Second)
			c.stop(a)
			c.alone.Store(i%2 == 1)
			<-time.After(away)
			c.alone.Store(false)
			a = c.start("a", dirs[0], "b")
			a.write(t, "A")
			<-time.After(500 * time.Millisecond)
			b.wantCopy(t, a.id, events(t, a.dir))
		}
	})
}

// A panic must reach the caller and end the process. A node that hangs instead copies nothing and
// logs nothing.
func TestPanicEndsRun(t *testing.T) {
	runOnce(t, func(t *testing.T, c *cluster) {
		a, began := c.start("a", t.TempDir()), time.Now()
		copies, err := nodelogs.Open(nodelogs.Config{
			Own: a.log, Dir: t.TempDir(), Self: a.id, Ask: c.ask, Now: c.now, Logger: slog.New(slog.DiscardHandler),
			Others: func() []string {
				if time.Since(began) > time.Second {
					panic("bug")
				}
				return nil
			},
		})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		defer func() {
			if v := recover(); v != "bug" || ctx.Err() != nil {
				t.Errorf("after %v, Run ended with %v", time.Since(began), v)
			}
		}()
		copies.Run(ctx)
	})
}

// A node that joins gets the records of those that are gone from the others.
func TestRecordsOfNodesThatAreGone(t *testing.T) {
	run(t, func(t *testing.T, c *cluster, dirs []string) {
		a, b := c.start("a", dirs[0], "b"), c.start("b", dirs[1], "a")
		a.write(t, "A1", "A2")
		<-time.After(time.Second)
		c.stop(a)
		c.stop(b)
		b = c.start("b", dirs[1], "c")
		d := c.start("c", dirs[2], "b")
		<-time.After(time.Minute)
		d.wantCopy(t, a.id, "A1 A2")
		for _, n := range []*node{b, d} { // files have the machine's time
			if err := os.Chtimes(oneFile(t, filepath.Join(n.dir, "nodes", a.id)), time.Time{}, time.Now()); err != nil {
				t.Fatal(err)
			}
		}
		c.ahead.Store(int64(89 * 24 * time.Hour))
		<-time.After(time.Minute)
		d.wantCopy(t, a.id, "A1 A2")
		c.ahead.Store(int64(91 * 24 * time.Hour))
		<-time.After(time.Minute)
		for _, n := range []*node{b, d} {
			if _, err := os.Stat(filepath.Join(n.dir, "nodes", a.id)); !errors.Is(err, os.ErrNotExist) {
				t.Errorf("%s still has the records after 91 days: %v", n.id, err)
			}
		}
	})
}

func TestCopyOfAFormerMemberExpiresWithItsNewestFile(t *testing.T) {
	dirs := []string{t.TempDir(), t.TempDir(), t.TempDir()}
	runOnce(t, func(t *testing.T, c *cluster) {
		a, b := c.start("a", dirs[0]), c.start("b", dirs[1], "a")
		a.write(t, "A1")
		<-time.After(time.Second)
		a.copyPlainly(t, dirs[2]) // the blocks that follow go into a new file
		a.write(t, "A2")
		<-time.After(time.Second)
		c.stop(a)
		c.stop(b)
		behind := c.start("c", dirs[2], "b")
		<-time.After(time.Minute)
		older := oneFile(t, filepath.Join(behind.dir, "nodes", a.id))

		b = c.start("b", dirs[1], "c")
		<-time.After(time.Minute)
		c.stop(b)
		if err := os.Chtimes(older, time.Time{}, time.Now().Add(-nodelogs.Lookback)); err != nil {
			t.Fatal(err)
		}
		<-time.After(time.Minute)
		behind.wantCopy(t, a.id, "A1 A2")
	})
}

// A new copy gets the latest records immediately, and older ones later. Both parts continue when
// the log is truncated.
func TestThePastComesLater(t *testing.T) {
	run(t, func(t *testing.T, c *cluster, dirs []string) {
		c.fileBytes = 1
		a := c.start("a", dirs[0])
		a.write(t, "old")
		c.ahead.Store(int64(100 * 24 * time.Hour))
		a.write(t, "A1", "A2", "A3")
		c.ahead.Add(int64(2 * time.Hour))
		a.write(t, "A4", "A5", "A6")
		c.stop(a)
		a = c.start("a", dirs[0], "b")
		b := c.start("b", dirs[1], "a")
		<-time.After(time.Second)
		b.wantCopy(t, a.id, "A3 A4 A5 A6") // the file before may have some of the last hour
		<-time.After(10 * time.Second)
		b.wantCopy(t, a.id+".past-*", "old A1 A2")

		c.stop(a)
		paths, _ := filepath.Glob(filepath.Join(a.dir, "audit-*"))
		if err := os.Remove(paths[6]); err != nil { // A6
			t.Fatal(err)
		}
		a = c.start("a", dirs[0], "b")
		a.write(t, "A7")
		<-time.After(10 * time.Second)
		b.wantCopy(t, a.id, "A3 A4 A5 A7")
		b.wantCopy(t, a.id+".7-*", "A6")
	})
}

// Copies are removed before a full disk hurts the node, and come back when there is space.
func TestCopiesGiveWay(t *testing.T) {
	run(t, func(t *testing.T, c *cluster, dirs []string) {
		a, b := c.start("a", dirs[0], "b"), c.start("b", dirs[1], "a")
		a.write(t, "A1", "A2")
		<-time.After(time.Second)
		c.used.Store(94)
		<-time.After(time.Minute)
		if left, err := filepath.Glob(filepath.Join(b.dir, "nodes", "*")); err != nil || len(left) != 0 {
			t.Errorf("on a full disk %v is left, %v", left, err)
		}
		if !b.copies.Lags(a.id) {
			t.Error("a copy that was deleted counts as up to date")
		}
		c.used.Store(50)
		<-time.After(time.Minute)
		b.wantCopy(t, a.id, "A1 A2") // although the member has written nothing since
		a.write(t, "A3")
		<-time.After(time.Minute)
		b.wantCopy(t, a.id, "A1 A2 A3")
	})
}

// Records that a node's log has lost remain on the other nodes, which report the loss.
func TestLostRecords(t *testing.T) {
	for name, tt := range map[string]struct {
		lose        func(t *testing.T, path string) // from the log of A1, A2 and A3
		first, then string                          // before and after the next record
		kept, where string
		details     string
	}{
		"the last one": {func(t *testing.T, path string) { keepLines(t, path, 2) }, "A1 A2 A3", "A1 A2 A4", "A3", "3-",
			`"firstSeq":3,"lastSeq":3,`},
		"all but one": {func(t *testing.T, path string) { keepLines(t, path, 1) }, "A1 A2 A3", "A1 A4", "A2 A3", "2-",
			`"firstSeq":2,"lastSeq":3,`},
		"the whole log": {func(t *testing.T, path string) {
			if err := os.Remove(path); err != nil {
				t.Fatal(err)
			}
		}, "A1 A2 A3", "A4", "A1 A2 A3", "1-", `"firstSeq":1,"lastSeq":3,`},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(t *testing.T, c *cluster, dirs []string) {
				a, b := c.start("a", dirs[0], "b"), c.start("b", dirs[1], "a")
				a.write(t, "A1", "A2", "A3")
				<-time.After(time.Second)
				c.stop(a)
				paths, _ := filepath.Glob(filepath.Join(a.dir, "audit-*"))
				tt.lose(t, paths[0])
				a = c.start("a", dirs[0], "b")
				<-time.After(5 * time.Second)
				b.wantCopy(t, a.id, tt.first)
				a.write(t, "A4")
				<-time.After(time.Second)
				b.wantCopy(t, a.id, tt.then)
				b.wantCopy(t, a.id+"."+tt.where+"*", tt.kept)
				own, err := os.ReadFile(oneFile(t, b.dir))
				if err != nil || !strings.Contains(string(own), fmt.Sprintf(`"serviceEventDetails":{"node":"%s",%s"keptIn":"nodes/%s.%s`, a.id, tt.details, a.id, tt.where)) {
					t.Errorf("the other node's records do not tell of it: %s", own)
				}
				<-time.After(time.Minute)
				a.wantCopy(t, a.id+"."+tt.where+"*", tt.kept)
			})
		})
	}
}

// A node keeps all of its lost records, although it has first fetched fewer from another node.
func TestLostRecordsFetchedFirst(t *testing.T) {
	run(t, func(t *testing.T, c *cluster, dirs []string) {
		a, b, d := c.start("a", dirs[0]), c.start("b", dirs[1], "a"), c.start("c", dirs[2], "a")
		a.write(t, "A1", "A2")
		<-time.After(time.Second)
		c.stop(b)
		a.write(t, "A3")
		<-time.After(5 * time.Second)
		c.stop(d)
		c.stop(a)
		keepLines(t, oneFile(t, a.dir), 1)
		a = c.start("a", dirs[0])
		a.write(t, "A4")
		c.start("b", dirs[1], "a")
		<-time.After(time.Second)
		d = c.start("c", dirs[2], "b")
		<-time.After(time.Minute)
		d.wantCopy(t, a.id+".2-*", "A2")
		c.stop(d)
		d = c.start("c", dirs[2], "a")
		<-time.After(time.Second)
		d.wantCopy(t, a.id, "A1 A4")
		d.wantCopy(t, a.id+".2-*", "A2 A3")
	})
}

func oneFile(t *testing.T, dir string) string {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(dir, "audit-*"))
	if err != nil || len(paths) != 1 {
		t.Fatal(paths, err)
	}
	return paths[0]
}

// keepLines truncates a file after its first n lines.
func keepLines(t *testing.T, path string, n int) {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	lines := bytes.SplitAfter(text, []byte("\n"))
	if err := os.Truncate(path, int64(len(bytes.Join(lines[:n], nil)))); err != nil {
		t.Fatal(err)
	}
}

// A member that refuses requests, or one that hangs, costs the others nothing.
func TestMembersWithoutAnswers(t *testing.T) {
	run(t, func(t *testing.T, c *cluster, dirs []string) {
		a, b, refusing := c.start("a", dirs[0], "b", "c", "d"), c.start("b", dirs[1], "a", "c", "d"), c.start("c", dirs[2])
		c.mu.Lock()
		refusing.refuses = true
		c.mu.Unlock()
		refusing.write(t, "C1")
		for range 10 {
			a.write(t, "A")
			<-time.After(time.Second)
			b.wantCopy(t, a.id, events(t, a.dir))
		}
		c.mu.Lock()
		refusing.refuses = false
		c.mu.Unlock()
		<-time.After(time.Minute)
		a.wantCopy(t, refusing.id, "C1")
	})
}

// Requests come from another process and must be validated.
func TestMalformedQuestions(t *testing.T) {
	dir := t.TempDir()
	runOnce(t, func(t *testing.T, c *cluster) {
		a := c.start("a", dir)
		for _, q := range []string{"", "{", `{"after":-1}`, strings.Repeat(" ", 5000) + "{}"} {
			if answer, err := a.copies.Answer(t.Context(), []byte(q)); err == nil {
				t.Errorf("%.20q: %q", q, answer)
			}
		}
		for _, log := range []string{"..", ".", "../..", "x"} {
			if answer, err := a.copies.Answer(t.Context(), []byte(`{"log":"`+log+`"}`)); err != nil || len(answer) != 0 {
				t.Errorf("the log %s: %q, %v", log, answer, err)
			}
		}
	})
}
