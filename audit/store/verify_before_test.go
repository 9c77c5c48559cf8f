package store_test

import (
	"bytes"
	"os"
	"testing"

	"github.com/kmsd/kmsd/audit/store"
)

func TestVerifyBefore(t *testing.T) {
	t.Parallel()
	cfg := tracked(t)
	l := open(t, cfg)
	appendRecords(t, l, 0, 9)
	var end store.Mark
	end.Seq, end.Hash = l.Head()
	closeLog(t, l)
	want := func(why string, end store.Mark, limit, seq uint64) store.Mark {
		t.Helper()
		got := store.VerifyBefore(t.Context(), cfg.Dir, end, limit)
		if got.Seq != seq {
			t.Errorf("%s: the chain starts after record %d, want %d", why, got.Seq, seq)
		}
		return got
	}
	middle := want("the first page", end, 5, 4)
	want("the second page", middle, 5, 0)
	want("another hash", store.Mark{Seq: 9}, 100, 9)
	want("beyond the end", store.Mark{Seq: 20}, 100, 20)
	paths := files(t, cfg.Dir)
	noError(t, os.Remove(paths[1]))
	want("a deleted file", end, 100, 4)
	write(t, paths[2], bytes.Replace(read(t, paths[2]), []byte("eventName"), []byte("eventNome"), 1))
	changed := want("a changed line", end, 100, 5)
	want("that line", changed, 100, 5)
}

func BenchmarkVerifyBefore(b *testing.B) {
	const records = 10_000
	dir := newLog(b, records, 0)
	lines := content(b, dir)
	last := bytes.LastIndexByte(lines[:len(lines)-1], '\n') + 1
	end, _ := store.MarkOf(lines[last : len(lines)-1])
	b.SetBytes(int64(len(lines)))
	b.ReportAllocs()
	for b.Loop() {
		if start := store.VerifyBefore(b.Context(), dir, end, records); end.Seq != records || start.Seq != 0 {
			b.Fatalf("verified the records after %d, up to %d", start.Seq, end.Seq)
		}
	}
}
