// Package testusage feeds and reads usage counters for tests. It is not part of the product.
package testusage

import (
	"io"
	"log/slog"
	"testing"
	"time"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/audit/store"
	"github.com/kmsd/kmsd/audit/usage"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/wire/admin"
)

// Prices make each count visible in the cost.
var Prices = admin.Prices{KeyMonth: 1, Plain: 10_000}

// Open opens a Counter over a state.
func Open(t testing.TB, path string, view func() *fsm.View, now func() time.Time) *usage.Counter {
	t.Helper()
	return OpenWith(t, usage.Config{Path: path, View: view, Now: now})
}

// OpenWith opens a Counter that is closed when the test ends.
func OpenWith(t testing.TB, cfg usage.Config) *usage.Counter {
	t.Helper()
	cfg.Logger = slog.New(slog.DiscardHandler)
	c, err := usage.Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// Feed gives a Counter what it has not had of a log.
func Feed(t *testing.T, c *usage.Counter, name, dir string) {
	t.Helper()
	r := store.NewReader(dir, c.After(search.Log{Name: name, Dir: dir}))
	defer r.Close()
	for {
		line, seq, err := r.Next()
		if err == io.EOF {
			return
		}
		var e search.Event
		if err != nil || e.Parse(line) != nil {
			t.Fatal(err, string(line))
		}
		e.Seq = seq
		c.Add(name, &e)
	}
}

// All returns a month's usage, over all pages.
func All(t testing.TB, c *usage.Counter, view *fsm.View, text string) (out []admin.Usage, missing []admin.MissingRecords) {
	t.Helper()
	month, err := usage.ParseMonth(text)
	if err != nil {
		t.Fatal(err)
	}
	for marker := ""; ; {
		page, err := c.Page(t.Context(), view, usage.Query{Month: month, Marker: marker}, Prices)
		if err != nil {
			t.Fatal(err)
		}
		out, missing = append(out, page.Usage...), append(missing, page.Missing...)
		if marker = page.NextMarker; marker == "" {
			return out, missing
		}
	}
}
