package store_test

import (
	"bytes"
	"os/exec"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/audit/store"
)

// TestReaderBegins reads from every position of a file that is large enough for a binary search,
// with lines of very different lengths.
func TestReaderBegins(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	l, err := store.Open(store.Config{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	const last = 40
	for i := range last {
		r := &audit.Record{EventName: "Encrypt"}
		r.RequestParameters.String("text", strings.Repeat("x", i%7*i%11*50_000))
		if err := l.Append(t.Context(), r); err != nil {
			t.Fatal(err)
		}
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	wantReaders(t, dir, last)
	pressed, err := store.Pack(dir)
	if err != nil {
		t.Fatal(err)
	}
	wantReaders(t, dir, last)
	if text, err := exec.Command("gzip", "-dc", pressed).Output(); err != nil || bytes.Count(text, []byte("\n")) != last {
		t.Errorf("gzip finds %d lines, %v", bytes.Count(text, []byte("\n")), err)
	}
}

// wantReaders starts a reader after each line.
func wantReaders(t *testing.T, dir string, last uint64) {
	t.Helper()
	for after := range last {
		r := store.NewReader(dir, after)
		if _, seq, err := r.Next(); seq != after+1 || err != nil {
			t.Errorf("behind %d: got %d, %v", after, seq, err)
		}
		if err := r.Close(); err != nil {
			t.Error(err)
		}
	}
}
