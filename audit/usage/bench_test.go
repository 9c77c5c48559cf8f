package usage_test

import (
	"bytes"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/audit/store"
	"github.com/kmsd/kmsd/audit/usage"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/test/kit/testusage"
)

// BenchmarkAdd counts a node's own requests, which use many keys in turn, and makes their spans.
func BenchmarkAdd(b *testing.B) {
	s := testkit.Start(b)
	c := openAs(b, s, "a")
	const keys = 10_000
	arns := make([][]search.Resource, keys)
	for i := range arns {
		arns[i] = []search.Resource{{Account: []byte(testkit.Account), ARN: []byte(testkit.ARN(fmt.Sprintf("%08x-12ab-34cd-56ef-1234567890ab", i)))}}
	}
	e, seq := call(1, 0), uint64(0)
	e.Line = make([]byte, 1368)
	b.ReportAllocs()
	for b.Loop() {
		seq++
		e.Seq, e.Resources = seq, arns[seq%keys]
		c.Add("a", e)
	}
}

// BenchmarkReport notes the keys of a state in a new file, and reads all pages of a month.
func BenchmarkReport(b *testing.B) {
	for _, keys := range []int{10_000, 100_000} {
		b.Run(fmt.Sprint(keys, " keys"), func(b *testing.B) {
			s := testkit.Start(b)
			addKeys(b, s, keys)
			for b.Loop() {
				c := testusage.Open(b, filepath.Join(b.TempDir(), "usage.db"), s.Machine.View, s.Now)
				if list, _ := testusage.All(b, c, s.Machine.View(), "2026-11"); len(list) != keys {
					b.Fatalf("got %d keys", len(list))
				}
			}
		})
	}
}

// BenchmarkCopy counts 100,000 requests of another node per operation, from their lines and from
// their totals.
func BenchmarkCopy(b *testing.B) {
	const requests = 100_000
	for _, keys := range []int{10, requests} {
		s := testkit.Start(b)
		s.NewBlob(b, s.NewKey(b))
		lines := requestLines(b, s.AuditDir, requests, keys)
		count := func(c *usage.Counter) {
			var e search.Event
			for i, text := range lines {
				_ = e.Parse(text) // the log has written it
				e.Seq = uint64(i + 2)
				c.Add("a", &e)
			}
		}
		owner, _ := openPair(b, s)
		count(owner)
		answers := owner.Spans()
		run := func(name string, do func(*usage.Counter)) {
			b.Run(fmt.Sprint(keys, " keys/", name), func(b *testing.B) {
				for b.Loop() {
					b.StopTimer()
					_, c := openPair(b, s)
					b.StartTimer()
					do(c)
				}
			})
		}
		run("lines", count)
		run("totals", func(c *usage.Counter) {
			for _, answer := range answers {
				if err := c.AddSpans("a", answer); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// requestLines returns variants of a log's last line that use so many keys in turn.
func requestLines(b *testing.B, dir string, requests, keys int) (lines [][]byte) {
	r := store.NewReader(dir, 0)
	defer r.Close()
	var last search.Event
	for text, _, err := r.Next(); err == nil; text, _, err = r.Next() {
		if err := last.Parse(bytes.Clone(text)); err != nil {
			b.Fatal(err)
		}
	}
	for i := range requests {
		lines = append(lines, bytes.ReplaceAll(last.Line, last.Resources[0].ARN, []byte(testkit.ARN(fmt.Sprintf("%08x%s", i%keys, someKey[8:])))))
	}
	return lines
}
