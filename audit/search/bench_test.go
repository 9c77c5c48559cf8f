package search_test

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/audit/search"
)

// records returns lines with random IDs and keys, and with as many different lengths as layouts.
func records(layouts int) (lines [][]byte) {
	r := rand.New(rand.NewPCG(1, 0))
	id := func() string { return fmt.Sprintf("%016x-%016x-%02x", r.Uint64(), r.Uint64(), r.IntN(256)) }
	for range 1024 {
		lines = append(lines, []byte(strings.NewReplacer("r-1", id(), "e-1", id(), `"00"`, `"`+(id() + id())[:64]+`"`, "1234", id(),
			"node-2", strings.Repeat("n", 1+r.IntN(layouts))).Replace(decrypt)))
	}
	return lines
}

// BenchmarkRecord measures what a record costs a node: parsing it from scratch, parsing it as a
// Follower does in logs with few and with very many layouts, indexing it too, and getting its index
// from the owner instead, which includes the owner's work.
func BenchmarkRecord(b *testing.B) {
	few, many := records(8), records(500)
	run := func(name string, lines [][]byte, use func(line []byte, seq uint64)) {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for n := uint64(1); b.Loop(); n++ {
				use(lines[n%1024], n)
			}
		})
	}
	var e search.Event
	run("parse", few, func(line []byte, _ uint64) { _ = e.Parse(line) })
	parse := search.NewParser()
	run("few layouts", few, func(line []byte, seq uint64) { parse(line, seq) })
	run("many layouts", many, func(line []byte, seq uint64) { parse(line, seq) })
	x := search.NewIndex("", slog.New(slog.DiscardHandler))
	x.After(search.Log{Name: "a", Dir: b.TempDir()})
	run("index", few, func(line []byte, seq uint64) { x.Add("a", parse(line, seq)) })
	owner, request := indexOf(b, 1024, few...), search.Request(0, 1)
	run("receive", few, func(_ []byte, seq uint64) {
		if seq%1024 == 0 {
			search.Reencode(request, owner.Answer("a", request))
		}
	})
}
