package search_test

import (
	"log/slog"
	"math/rand/v2"
	"testing"

	"github.com/kmsd/kmsd/audit/search"
)

// A scan that runs out of work has visited every event from the time that it returns.
func TestScanIsBounded(t *testing.T) {
	t.Parallel()
	w := &world{t: t, rand: rand.New(rand.NewPCG(1, 0)), dir: t.TempDir(), logs: []string{"a", "b"}, last: map[string]uint64{}}
	for range 15 {
		w.grow(100)
	}
	x := search.NewIndex(t.TempDir(), slog.New(slog.DiscardHandler))
	x.SetBlockLines(3)
	follow(t, x, w)
	x.Tend()
	visited := map[string]bool{}
	since, err := x.Scan(t.Context(), &search.Query{}, func(e *search.Event) { visited[string(e.ID)] = true })
	if err != nil || since <= began || len(visited) > 3*350 {
		t.Fatalf("visited %d events from %d: %v", len(visited), since, err)
	}
	for _, id := range w.want(&search.Query{From: since}, 2*began) {
		if !visited[id] {
			t.Errorf("%s was not visited", id)
		}
	}
}
