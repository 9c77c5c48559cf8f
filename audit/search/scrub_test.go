package search_test

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/audit/search"
)

const oneDay = 24 * time.Hour

func TestScrubPeriods(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		segments, number int
		period           time.Duration
	}{
		"a tiny log":          {1, 0, oneDay},
		"a small log":         {192, 0, oneDay},
		"a larger log":        {193, 0, 2 * oneDay},
		"among the newest":    {17_600, 17_536, oneDay},
		"after the newest":    {17_600, 17_535, 30 * oneDay},
		"89 days old":         {17_600, 311 * 44, 30 * oneDay},
		"91 days old":         {17_600, 309 * 44, 137 * oneDay},
		"a very large log":    {176_000, 311 * 440, 30 * oneDay},
		"the clock went back": {17_600, 0, -time.Hour},
	} {
		unread := make([]time.Duration, tt.segments)
		unread[tt.number] = max(0, tt.period-time.Minute)
		if due := search.DueForScrub(unread); due != nil {
			t.Errorf("%s: %v are due too early", name, due)
		}
		unread[tt.number] = tt.period
		if due := search.DueForScrub(unread); !slices.Equal(due, []uint64{uint64(tt.number)}) {
			t.Errorf("%s: %v are due after %v, want %d", name, due, tt.period, tt.number)
		}
	}
}

// The performance page calculates the cost of rereading from these counts.
func TestScrubReadsASegmentFiveTimesIn400Days(t *testing.T) {
	t.Parallel()
	const perDay = 44
	const segments = 400 * perDay
	var days []int
	unread := make([]time.Duration, segments)
	lastRead := 0
	for day := 1; day < 400; day++ {
		number := segments - day*perDay
		unread[number] = time.Duration(day-lastRead) * oneDay
		if search.DueForScrub(unread) != nil {
			days = append(days, day)
			lastRead = day
		}
		unread[number] = 0
	}
	if want := []int{1, 31, 61, 198, 335}; !slices.Equal(days, want) {
		t.Errorf("a segment is read on the days %v, want %v", days, want)
	}
}

func TestScrubCatchesUpAtAPaceThatFitsTheLog(t *testing.T) {
	t.Parallel()
	for segments, want := range map[int][]uint64{4000: {3999}, 40_000: {39_999, 39_998, 39_997}} {
		if due := search.DueForScrub(slices.Repeat([]time.Duration{400 * oneDay}, segments)); !slices.Equal(due, want) {
			t.Errorf("%d segments: a round reads %v, want %v", segments, due, want)
		}
	}
}

// runFor starts the index, and lets it maintain the log for a time.
func (g *gappyLog) runFor(duration time.Duration) {
	g.start()
	ctx, cancel := context.WithTimeout(g.t.Context(), duration)
	defer cancel()
	g.index.Run(ctx)
}

func TestScrubContinuesAfterARestart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := newGappyLog(t, "a")
		g.start()
		files, _ := filepath.Glob(filepath.Join(g.Dir, search.IndexDir, "a", "*.idx"))
		for _, path := range files { // files have the machine's time
			if err := os.Chtimes(path, time.Time{}, time.Now()); err != nil {
				t.Fatal(err)
			}
		}
		g.write(1, 7)
		g.write(81, 90)
		g.runFor(2 * time.Hour)
		g.want()

		time.Sleep(3 * oneDay)
		const oneRound = time.Hour + time.Second
		g.runFor(oneRound)
		g.want()
		g.runFor(oneRound)
		g.want(gapOf(90, 90))
		g.runFor(oneRound)
		g.want(gapOf(7, 7), gapOf(90, 90))
	})
}

// compress replaces a file with a gzip member in the format of package audit, and returns that.
func (g *gappyLog) compress(first uint64) []byte {
	text, readErr := os.ReadFile(g.path(first))
	var member bytes.Buffer
	w := gzip.NewWriter(&member)
	w.Extra = append([]byte("KM\x08\x00"), make([]byte, 8)...)
	_, writeErr := w.Write(text)
	closeErr := w.Close()
	binary.LittleEndian.PutUint64(member.Bytes()[16:], uint64(member.Len()))
	if err := errors.Join(readErr, writeErr, closeErr); err != nil {
		g.t.Fatal(err)
	}
	g.writeCompressed(first, member.Bytes(), time.Now())
	g.remove(first)
	return member.Bytes()
}

func (g *gappyLog) writeCompressed(first uint64, member []byte, modified time.Time) {
	path := g.path(first) + ".gz"
	if err := errors.Join(os.WriteFile(path, member, 0o600), os.Chtimes(path, modified, modified)); err != nil {
		g.t.Fatal(err)
	}
}

func TestScrubFindsDamageFromBeforeAndAfterCompression(t *testing.T) {
	t.Parallel()
	withGappyLog(t, func(g *gappyLog) {
		time.Sleep(time.Until(time.Unix(began+200, 0)))
		g.start()
		g.runIndex()
		time.Sleep(3*oneDay + 2*time.Hour)
		g.write(1, 7)
		g.compress(1)
		compressed := time.Now()
		member := g.compress(41)
		time.Sleep(oneDay)
		g.want(gapOf(7, 7))

		member[len(member)/2]++
		g.writeCompressed(41, member, compressed)
		g.write(121, 131)
		time.Sleep(oneDay)
		g.want(gapOf(7, 7), gapOf(41, 80), gapOf(131, 131))
	})
}
