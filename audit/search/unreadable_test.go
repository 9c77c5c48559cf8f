package search_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kmsd/kmsd/audit/search"
)

// A gappyLog has 200 lines in files of 40, one line per second. Its index has segments of 64 lines.
type gappyLog struct {
	search.Log
	t     *testing.T
	index *search.Index
}

func withGappyLog(t *testing.T, test func(g *gappyLog)) {
	synctest.Test(t, func(t *testing.T) { test(newGappyLog(t, "a")) })
}

func newGappyLog(t *testing.T, name string) *gappyLog {
	g := &gappyLog{t: t, Name: name, Dir: t.TempDir()}
	g.Head = func() uint64 { return 200 }
	g.Wait = func(context.Context, uint64) error { return io.EOF }
	for first := uint64(1); first < 200; first += 40 {
		g.write(first)
	}
	return g
}

func (g *gappyLog) path(first uint64) string {
	return filepath.Join(g.Dir, fmt.Sprintf("audit-%020d-20261201T000000Z.jsonl", first))
}

// write writes a file. A damaged line loses its number if that is even, and otherwise its syntax.
func (g *gappyLog) write(first uint64, damaged ...uint64) {
	var text strings.Builder
	for seq := first; seq < first+40; seq++ {
		line := (&entry{seq: seq, time: began + int64(seq), id: fmt.Sprint(seq), name: "n", account: "a"}).line()
		if slices.Contains(damaged, seq) {
			line = strings.Replace(line, []string{`"seq"`, ":"}[seq%2], "?", 1)
		}
		text.WriteString(line + "\n")
	}
	if err := os.WriteFile(g.path(first), []byte(text.String()), 0o600); err != nil {
		g.t.Fatal(err)
	}
}

func (g *gappyLog) remove(files ...uint64) {
	for _, first := range files {
		if err := os.Remove(g.path(first)); err != nil {
			g.t.Fatal(err)
		}
	}
}

// start indexes the log, as a node does after a start.
func (g *gappyLog) start() {
	logger := slog.New(slog.DiscardHandler)
	g.index = search.NewIndex(filepath.Join(g.Dir, search.IndexDir), logger)
	g.index.SetBlockLines(1)
	search.NewFollower(logger, g.index).Follow(g.t.Context(), g.Log)
	g.index.Tend()
}

// runIndex maintains the index in the background. The test's directory is removed only after that has stopped.
func (g *gappyLog) runIndex() {
	var running sync.WaitGroup
	running.Go(func() { g.index.Run(g.t.Context()) })
	g.t.Cleanup(running.Wait)
}

func (g *gappyLog) want(gaps ...search.Gap) {
	g.t.Helper()
	if diff := cmp.Diff(gaps, g.index.Gaps([]search.Log{g.Log})); diff != "" {
		g.t.Errorf("-want +got:\n%s", diff)
	}
}

func gapOf(first, last int64) search.Gap {
	return search.Gap{Node: "a", First: uint64(first), Records: uint64(last - first + 1), From: began + first - 1, To: began + last + 1}
}

func TestGapsFoundWhileIndexingOutlastRestart(t *testing.T) {
	t.Parallel()
	withGappyLog(t, func(g *gappyLog) {
		g.remove(41)
		g.write(81, 90, 101)
		g.write(161, 170, 195)
		for range 2 {
			g.start()
			g.want(gapOf(41, 80), gapOf(90, 90), gapOf(101, 101), gapOf(170, 170), gapOf(195, 195))
		}
	})
}

func TestGapOfIndexedFile(t *testing.T) {
	t.Parallel()
	withGappyLog(t, func(g *gappyLog) {
		g.start()
		g.want()
		g.remove(81)
		g.want(gapOf(81, 120))
		if gaps := g.index.Gaps([]search.Log{g.Log, newGappyLog(g.t, "a.past-201").Log}); gaps != nil {
			g.t.Errorf("got %v, although another part has the lines", gaps)
		}
		g.write(81)
		g.want()
		g.remove(41)
		g.want(gapOf(41, 80))
		g.remove(1)
		g.want(search.Gap{Node: "a", First: 1, Records: 80, To: began + 81})
		g.start()
		if g.index.HasSuspects() {
			g.t.Error("restored or expired lines are still remembered")
		}
	})
}

func TestGapsFoundBySearch(t *testing.T) {
	t.Parallel()
	withGappyLog(t, func(g *gappyLog) {
		g.start()
		g.remove(41)
		g.write(81, 90, 101)
		g.start()
		lost := search.Condition{Attribute: search.EventID, Values: []string{"50", "90", "101"}}
		ask(g.t, g.index, search.Query{Limit: 10, Conditions: []search.Condition{lost}}, func() {})
		g.want(gapOf(41, 80), gapOf(90, 90), gapOf(101, 101))
	})
}

func TestGapsFoundWithoutASearch(t *testing.T) {
	t.Parallel()
	withGappyLog(t, func(g *gappyLog) {
		g.start()
		g.runIndex()
		time.Sleep(2 * time.Hour)
		if g.index.HasSuspects() {
			g.t.Error("an intact log is suspected")
		}
		g.write(1, 7)
		g.write(81, 90)
		g.write(161, 195)
		time.Sleep(24 * time.Hour)
		g.want(gapOf(7, 7), gapOf(90, 90), gapOf(195, 195))
	})
}

func TestGapAtEndOfLog(t *testing.T) {
	t.Parallel()
	withGappyLog(t, func(g *gappyLog) {
		g.start()
		g.write(161, 199, 200)
		g.want(search.Gap{Node: "a", First: 199, Records: 2, From: began + 198, To: time.Now().Unix()})
		g.remove(1, 41, 81, 121, 161)
		g.want(search.Gap{Node: "a", First: 1, Records: 200, To: time.Now().Unix()})
	})
}

func TestOldestOfManyGapsAreJoined(t *testing.T) {
	t.Parallel()
	withGappyLog(t, func(g *gappyLog) {
		damaged := []uint64{43, 45, 47}
		want := []search.Gap{gapOf(2, 47)}
		for line := int64(49); line < 79; line += 2 {
			damaged = append(damaged, uint64(line))
			want = append(want, gapOf(line, line))
		}
		g.write(41, damaged...)
		g.start()
		g.want(want...)
	})
}

func TestFileDeletedWhileStoppedIsFound(t *testing.T) {
	t.Parallel()
	withGappyLog(t, func(g *gappyLog) {
		g.start()
		g.remove(81)
		g.start()
		g.index.CheckFileEnds(g.t.Context(), []search.Log{g.Log})
		g.want(gapOf(81, 120))
	})
}
