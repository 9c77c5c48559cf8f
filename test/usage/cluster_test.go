package usage_test

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/audit/nodelogs"
	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/audit/store"
	"github.com/kmsd/kmsd/audit/usage"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/volume"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

// A cluster is a set of nodes with real logs, copies and Counters, which call each other without a
// network. It runs in virtual time.
type cluster struct {
	t    *testing.T
	view func() *fsm.View
	// deliver, if set, changes or loses each answer with totals.
	deliver atomic.Pointer[func([]byte) ([]byte, error)]
	quiet   atomic.Bool  // no copy counts as busy
	sent    atomic.Int64 // bytes of totals

	mu      sync.Mutex
	members []*node
}

type node struct {
	id, dir string
	run     atomic.Pointer[process] // nil while it is down

	mu     sync.Mutex
	synced map[string]int64 // the sizes of the files at the last sync or start
}

type process struct {
	log     *store.Log
	copies  *nodelogs.Logs
	counter *usage.Counter
	ctx     context.Context
	end     context.CancelFunc
	all     sync.WaitGroup
}

var errDown = errors.New("the node is down")

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newCluster(t *testing.T, size int) *cluster {
	c := &cluster{t: t, view: testkit.Start(t).Machine.View}
	for range size {
		c.join()
	}
	t.Cleanup(func() {
		for _, n := range c.running() {
			c.crash(n)
		}
	})
	return c
}

func (c *cluster) join() *node {
	c.mu.Lock()
	n := &node{id: strings.Repeat(string(rune('a'+len(c.members))), 8) + "-0000-4000-8000-000000000000", dir: c.t.TempDir()}
	c.members = append(c.members, n)
	c.mu.Unlock()
	c.start(n)
	return n
}

func (c *cluster) remove(n *node) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.members = slices.DeleteFunc(slices.Clone(c.members), func(m *node) bool { return m == n })
}

func (c *cluster) nodes() []*node {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.members)
}

func (c *cluster) running() []*node {
	return slices.DeleteFunc(c.nodes(), func(n *node) bool { return n.run.Load() == nil })
}

// call runs a handler on a member.
func (c *cluster) call(ctx context.Context, member string, handle func(context.Context, *process) ([]byte, error)) ([]byte, error) {
	for _, n := range c.nodes() {
		if p := n.run.Load(); p != nil && n.id == member {
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			defer context.AfterFunc(p.ctx, cancel)()
			answer, err := handle(ctx, p)
			return answer, errors.Join(err, p.ctx.Err())
		}
	}
	return nil, errDown
}

func (c *cluster) askRecords(ctx context.Context, member string, request []byte) ([]byte, error) {
	return c.call(ctx, member, func(ctx context.Context, p *process) ([]byte, error) { return p.copies.Answer(ctx, request) })
}

func (c *cluster) askTotals(ctx context.Context, member string, request []byte) ([]byte, error) {
	answer, err := c.call(ctx, member, func(ctx context.Context, p *process) ([]byte, error) { return p.counter.Answer(ctx, request) })
	c.sent.Add(int64(len(answer)))
	if deliver := c.deliver.Load(); deliver != nil && err == nil {
		return (*deliver)(answer)
	}
	return answer, err
}

func (c *cluster) start(n *node) {
	p, logger := new(process), slog.New(slog.DiscardHandler)
	p.ctx, p.end = context.WithCancel(context.Background())
	var err error
	p.log, err = store.Open(store.Config{Dir: n.dir, Node: n.id[:1], SyncInterval: time.Hour, MaxFileBytes: 2 << 20})
	must(c.t, err)
	p.copies, err = nodelogs.Open(nodelogs.Config{
		Own: p.log, Dir: n.dir, Self: n.id, Ask: c.askRecords, Now: time.Now, Logger: logger,
		Others: func() (ids []string) {
			for _, m := range c.nodes() {
				ids = append(ids, m.id)
			}
			return slices.DeleteFunc(ids, func(id string) bool { return id == n.id })
		},
		OwnEvent: func() *audit.Record {
			return &audit.Record{EventID: "lost", Time: time.Now().UnixMilli(), RecipientAccount: testkit.Account}
		},
		Room: func(string) volume.Room { return volume.Room{Free: 1 << 40, Size: 1 << 40} },
	})
	must(c.t, err)
	p.counter, err = usage.Open(usage.Config{
		Path: filepath.Join(n.dir, "usage.db"), View: c.view, Self: n.id, Logger: logger, Ask: c.askTotals,
		Busy: func(log string) bool { return !c.quiet.Load() && !strings.Contains(log, ".") },
		Sync: func() error { n.noteSynced(); return p.copies.Sync() },
	})
	must(c.t, err)
	c.report(p, "2000-01") // observes the state, as Run would
	n.noteSynced()
	n.run.Store(p)
	own := search.Log{Name: n.id, Dir: n.dir, Wait: p.log.Wait, Head: func() uint64 { seq, _ := p.log.Head(); return seq }}
	p.all.Go(func() { search.NewFollower(logger, p.counter).Follow(p.ctx, own) })
	p.all.Go(func() { p.copies.Run(p.ctx) })
	p.all.Go(p.followCopies)
}

func (p *process) followCopies() {
	var followed sync.Map
	for p.ctx.Err() == nil {
		for _, c := range p.copies.Copies() {
			if _, already := followed.LoadOrStore(c.Name, true); !already {
				p.all.Go(func() {
					p.counter.FollowCopy(p.ctx, search.Log{Name: c.Name, Dir: c.Dir, Wait: c.Wait, Head: func() uint64 { return c.Head().Seq }})
					followed.Delete(c.Name)
				})
			}
		}
		select {
		case <-time.After(time.Second):
		case <-p.ctx.Done():
		}
	}
}

// report returns a month's usage, which fits on one page, and saves the totals.
func (c *cluster) report(p *process, text string) []admin.Usage {
	month, err := usage.ParseMonth(text)
	must(c.t, err)
	page, err := p.counter.Page(c.t.Context(), c.view(), usage.Query{Month: month}, admin.Prices{})
	must(c.t, err)
	return page.Usage
}

// crash stops a node without saving its totals.
func (c *cluster) crash(n *node) {
	p := n.run.Swap(nil)
	p.end()
	p.all.Wait()
	time.Sleep(time.Millisecond) // until its handlers have returned
	must(c.t, errors.Join(p.copies.Close(), p.log.Close(), p.counter.Close()))
}

// logDirs returns the directories of the node's log and of its copies.
func (n *node) logDirs() []string {
	copies, _ := filepath.Glob(filepath.Join(n.dir, "nodes", "*"))
	return append(copies, n.dir)
}

func logFiles(dir string) []string {
	files, _ := filepath.Glob(filepath.Join(dir, "audit-*"))
	return slices.DeleteFunc(files, func(name string) bool { return strings.HasSuffix(name, ".torn") })
}

func (n *node) noteSynced() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.synced = map[string]int64{}
	for _, dir := range n.logDirs() {
		for _, file := range logFiles(dir) {
			if info, err := os.Stat(file); err == nil {
				n.synced[file] = info.Size()
			}
		}
	}
}

// loseUnsynced shortens the newest files of a stopped node's log and main copies, as a power
// failure does. keep returns how many of the unsynced bytes survive.
func (n *node) loseUnsynced(t *testing.T, keep func(unsynced int64) int64) {
	for _, dir := range n.logDirs() {
		files := logFiles(dir)
		if len(files) == 0 || strings.Contains(filepath.Base(dir), ".") {
			continue
		}
		newest := files[len(files)-1]
		info, err := os.Stat(newest)
		must(t, err)
		if synced := n.synced[newest]; info.Size() > synced {
			must(t, os.Truncate(newest, synced+keep(info.Size()-synced)))
		}
	}
}
