package search_test

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// An entry is an event of a log as the tests make it.
type entry struct {
	log                        string
	seq                        uint64
	time                       int64
	id, name, account, keyName string
}

func (e *entry) line() string {
	return fmt.Sprintf(`{"userIdentity":{"type":"Root"},"eventTime":"%s","eventSource":"kms.amazonaws.com","eventName":"%s","awsRegion":"r","eventID":"%s","readOnly":true,`+
		`"resources":[{"accountId":"%[4]s","type":"AWS::KMS::Key","ARN":"arn:aws:kms:r:%[4]s:key/%[5]s"}],"recipientAccountId":"%[4]s","kmsd":{"seq":%[6]d,"prev":"%[7]s"}}`,
		at(e.time), e.name, e.id, e.account, e.keyName, e.seq, strings.Repeat("0", 64))
}

// world is some logs and what is in them.
type world struct {
	t       *testing.T
	rand    *rand.Rand
	dir     string
	logs    []string
	entries []entry
	last    map[string]uint64
}

const began = 1_800_000_000

// grow adds n events to the logs, of which some are in two logs, and some were recorded late.
func (w *world) grow(n int) {
	text := map[string]*strings.Builder{}
	first := map[string]uint64{}
	for range n {
		now := began + int64(len(w.entries)/20)
		e := entry{
			time: now - w.rand.Int64N(3), id: fmt.Sprint("id", len(w.entries)), name: fmt.Sprint("n", w.rand.IntN(5)),
			account: fmt.Sprint("a", w.rand.IntN(3)), keyName: fmt.Sprint("k", w.rand.IntN(200)),
		}
		for range 1 + w.rand.IntN(20)/19 { // the second log may be the same one
			e.log = w.logs[w.rand.IntN(len(w.logs))]
			w.last[e.log]++
			e.seq = w.last[e.log]
			if text[e.log] == nil {
				text[e.log], first[e.log] = &strings.Builder{}, e.seq
			}
			text[e.log].WriteString(e.line() + "\n")
			w.entries = append(w.entries, e)
		}
	}
	for log, lines := range text {
		if err := os.MkdirAll(filepath.Join(w.dir, log), 0o700); err != nil {
			w.t.Fatal(err)
		}
		name := filepath.Join(w.dir, log, fmt.Sprintf("audit-%020d-20261201T000000Z.jsonl", first[log]))
		if err := os.WriteFile(name, []byte(lines.String()), 0o600); err != nil {
			w.t.Fatal(err)
		}
	}
}

// want returns the IDs of the events that match a query, in order.
func (w *world) want(q *search.Query, up int64) (ids []string) {
	all := slices.Clone(w.entries)
	slices.SortFunc(all, func(a, b entry) int {
		return -cmp.Or(cmp.Compare(a.time, b.time), cmp.Compare(a.log, b.log), cmp.Compare(a.seq, b.seq))
	})
	seen := map[string]bool{}
	for _, e := range all {
		good := e.time >= q.From && e.time <= up && !seen[e.id]
		for _, c := range q.Conditions {
			value := map[search.Attribute]string{search.EventID: e.id, search.EventName: e.name, search.Account: e.account, search.ResourceName: e.keyName}[c.Attribute]
			good = good && slices.Contains(c.Values, value)
		}
		if good {
			seen[e.id] = true
			ids = append(ids, e.id)
		}
	}
	return ids
}

// query returns a random query.
func (w *world) query() *search.Query {
	q := &search.Query{Limit: 1 + w.rand.IntN(250)}
	for _, c := range []search.Condition{
		{Attribute: search.EventID, Values: []string{fmt.Sprint("id", w.rand.IntN(len(w.entries)))}},
		{Attribute: search.EventName, Values: []string{"n1", "n3"}},
		{Attribute: search.Account, Values: []string{"a1"}},
		{Attribute: search.ResourceName, Values: []string{fmt.Sprint("k", w.rand.IntN(200))}},
	} {
		if w.rand.IntN(3) == 0 {
			q.Conditions = append(q.Conditions, c)
		}
	}
	if w.rand.IntN(3) == 0 {
		q.From = began + w.rand.Int64N(100)
	}
	if w.rand.IntN(3) == 0 {
		q.To = began + w.rand.Int64N(100)
	}
	return q
}

// ask returns the ids of all pages.
func ask(t *testing.T, x *search.Index, q search.Query, between func()) (ids []string) {
	t.Helper()
	for pages := 0; ; pages++ {
		page, err := x.Search(t.Context(), &q)
		if err != nil {
			t.Fatal(err)
		}
		if len(page.Events) > q.Limit || pages > 10_000 {
			t.Fatalf("page %d has %d events, want at most %d", pages, len(page.Events), q.Limit)
		}
		var e search.Event
		for _, found := range page.Events {
			if err := e.Parse(found.Line); err != nil {
				t.Fatal(err)
			}
			ids = append(ids, string(e.ID))
		}
		if page.Next == nil {
			return ids
		}
		q.Before = page.Next
		between()
	}
}

// TestSearch compares answers with those of a search that looks at everything: of an index that
// has followed the logs, of one that has seen nothing yet, and of one whose files are damaged.
func TestSearch(t *testing.T) {
	t.Parallel()
	seed := sweep.Seed(t)
	w := &world{t: t, rand: rand.New(rand.NewPCG(seed, 0)), dir: t.TempDir(), logs: []string{"a", "b", "c"}, last: map[string]uint64{}}
	files := t.TempDir()
	open := func(dir string) *search.Index {
		x := search.NewIndex(dir, slog.New(slog.DiscardHandler))
		x.SetBlockLines(3)
		follow(t, x, w)
		return x
	}
	for range 3 {
		w.grow(300)
		indexes := map[string]*search.Index{"without files": open(""), "with files": open(files)}
		damage(t, w.rand, files)
		for range 15 {
			q := w.query()
			up := int64(began + 1_000_000)
			if q.To > 0 {
				up = q.To
			}
			want := w.want(q, up)
			for name, x := range indexes {
				if got := ask(t, x, *q, func() {}); !slices.Equal(got, want) {
					t.Fatalf("%s: %+v: got %d events\n%q\nwant %d\n%q", name, q, len(got), got, len(want), want)
				}
			}
		}
		indexes["with files"].Tend()
	}
	x := open(files)
	x.Forget("b")
	x.Clean()
	if left, err := filepath.Glob(filepath.Join(files, "*")); err != nil || len(left) != 2 {
		t.Errorf("of three logs, one of which is gone, the files have %q, %v", left, err)
	}
}

// follow gives an index what the logs have.
func follow(t *testing.T, x *search.Index, w *world) {
	t.Helper()
	ctx, end := context.WithCancel(t.Context())
	defer end()
	for _, log := range w.logs {
		ctx, done := context.WithCancel(ctx)
		search.NewFollower(slog.New(slog.DiscardHandler), x).Follow(ctx, search.Log{Name: log, Dir: filepath.Join(w.dir, log),
			Wait: func(context.Context, uint64) error { done(); return nil }})
	}
}

// damage changes a byte in every file of the index.
func damage(t *testing.T, r *rand.Rand, dir string) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "*", "*.idx"))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range files {
		b, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		b[r.IntN(len(b))] ^= 0x55
		if err := os.WriteFile(name, b, 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// TestSearchWaits answers with all that a log has when it is asked, also where nothing follows a
// finished part of the index but an empty file.
func TestSearchWaits(t *testing.T) {
	t.Parallel()
	const lines = 64 // a segment with blocks of one line
	for _, files := range [][]uint64{{1}, {1, lines + 1}} {
		dir, seqs := t.TempDir(), make([]uint64, lines)
		for i := range seqs {
			seqs[i] = uint64(i + 1)
		}
		write(t, dir, seqs...)
		for _, first := range files[1:] {
			if err := os.WriteFile(filepath.Join(dir, fmt.Sprintf("audit-%020d-20261202T000000Z.jsonl", first)), nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		x := search.NewIndex("", slog.New(slog.DiscardHandler))
		x.SetBlockLines(1)
		ctx, end := context.WithCancel(t.Context())
		log := search.Log{Name: "a", Dir: dir, Head: func() uint64 { return lines }, Wait: func(context.Context, uint64) error { end(); return nil }}
		x.After(log)
		followed := make(chan struct{})
		go func() {
			defer close(followed)
			search.NewFollower(slog.New(slog.DiscardHandler), x).Follow(ctx, log)
		}()
		n := len(ask(t, x, search.Query{Limit: 2 * lines}, func() {})) // a slow search has several pages
		<-followed
		if n != lines {
			t.Errorf("files %d: got %d events, want %d", files, n, lines)
		}
	}
}
