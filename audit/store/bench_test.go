package store_test

import (
	"context"
	"slices"
	"testing"

	"github.com/kmsd/kmsd/audit/store"
)

// One caller at a time: the latency that a call pays.
func BenchmarkAppend(b *testing.B) {
	l := open(b, store.Config{Dir: b.TempDir()})
	r := record(0)
	b.ReportAllocs()
	for b.Loop() {
		if err := l.Append(b.Context(), r); err != nil {
			b.Fatal(err)
		}
	}
}

// Many callers: records share writes.
func BenchmarkAppendParallel(b *testing.B) {
	l := open(b, store.Config{Dir: b.TempDir()})
	r := record(0)
	ctx := b.Context()
	b.ReportAllocs()
	b.SetParallelism(32)
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			if err := l.Append(ctx, r); err != nil {
				b.Error(err)
				return
			}
		}
	})
}

// BenchmarkAppendBlock measures what a record costs a node that copies it, with and without checks.
func BenchmarkAppendBlock(b *testing.B) {
	const perBlock, blocks = 400, 20
	all := lines(b, newLog(b, 1+perBlock*blocks, 0))
	var made []*store.Block
	for part := range slices.Chunk(all[1:], perBlock) {
		made = append(made, block(part...))
	}
	for name, add := range map[string]func(*store.Mirror, context.Context, *store.Block) error{
		"checked": (*store.Mirror).AppendBlock, "unchecked": (*store.Mirror).AppendUnchecked,
	} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				b.StopTimer()
				m := openMirror(b, store.Config{Dir: b.TempDir()})
				mirrorBlocks(b, m, 1, all[0])
				b.StartTimer()
				for _, next := range made {
					if err := add(m, b.Context(), next); err != nil {
						b.Fatal(err)
					}
				}
				b.StopTimer()
				closeMirror(b, m)
				b.StartTimer()
			}
			b.ReportMetric(float64(b.Elapsed())/float64(b.N*perBlock*blocks), "ns/record")
		})
	}
}
