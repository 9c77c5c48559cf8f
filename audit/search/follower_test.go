package search_test

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/audit/search"
)

// write makes a log whose lines have the given numbers, in one file.
func write(t *testing.T, dir string, seqs ...uint64) {
	t.Helper()
	var text strings.Builder
	for _, seq := range seqs {
		fmt.Fprintf(&text, `{"eventName":"e%d","kmsd":{"seq":%d,"prev":"%064d"}}`+"\n", seq, seq, 0)
	}
	name := filepath.Join(dir, fmt.Sprintf("audit-%020d-20261201T000000Z.jsonl", seqs[0]))
	if err := os.WriteFile(name, []byte(text.String()), 0o600); err != nil {
		t.Fatal(err)
	}
}

// list is a consumer that remembers what it got, and says when it has enough.
type list struct {
	after uint64
	got   []string
	want  int
	full  func()
}

func (l *list) After(search.Log) uint64 { return l.after }

func (l *list) Add(log string, e *search.Event) {
	l.got = append(l.got, fmt.Sprintf("%s %d %s", log, e.Seq, e.Name))
	if len(l.got) == l.want {
		l.full()
	}
}

// TestFollower has two consumers at different positions of a log that grows and has a gap.
func TestFollower(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		write(t, dir, 1, 2, 3)
		ctx, end := context.WithCancel(t.Context())
		full := make(chan struct{}, 2)
		done := func() { full <- struct{}{} }
		all, some := &list{want: 4, full: done}, &list{after: 2, want: 2, full: done}
		go search.NewFollower(slog.New(slog.DiscardHandler), all, some).Follow(ctx, search.Log{Name: "a", Dir: dir})
		synctest.Wait()
		write(t, dir, 7)
		<-full
		<-full
		end()
		synctest.Wait()
		if want := []string{"a 1 e1", "a 2 e2", "a 3 e3", "a 7 e7"}; !slices.Equal(all.got, want) {
			t.Errorf("got %q, want %q", all.got, want)
		}
		if want := []string{"a 3 e3", "a 7 e7"}; !slices.Equal(some.got, want) {
			t.Errorf("got %q, want %q", some.got, want)
		}
	})
}

func TestSearchDoesNotWaitForDamagedLastLine(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		log := search.Log{Name: "a", Dir: t.TempDir(), Head: func() uint64 { return 3 }}
		write(t, log.Dir, 1, 2, 0)
		logger := slog.New(slog.DiscardHandler)
		x := search.NewIndex("", logger)
		x.After(log)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		go search.NewFollower(logger, x).Follow(ctx, log)
		began := time.Now()
		if _, err := x.Search(ctx, &search.Query{Limit: 1}); err != nil || time.Since(began) > 0 {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
	})
}
