package trail_test

import (
	"encoding/json"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/internal/test/sweep"
	"github.com/kmsd/kmsd/trail"
)

// agree checks that a parser reads a line as Event.Parse does, whatever it has read before.
func agree(t *testing.T, parse func([]byte, uint64) *trail.Event, line []byte) {
	t.Helper()
	got := parse(line, 7)
	if !json.Valid(line) {
		return
	}
	var want trail.Event
	if err := want.Parse(line); (err != nil) != (got == nil) {
		t.Fatalf("%s: got %v, but Parse returns %v", line, got, err)
	}
	want.Seq = 7
	if got != nil && (!reflect.DeepEqual(texts(got), texts(&want)) || string(got.Line) != string(line)) {
		t.Fatalf("%s:\ngot  %v\nwant %v", line, texts(got), texts(&want))
	}
}

// Each byte of a record in turn is replaced, between lines that have the record's layout.
func TestParserAgreesWithParse(t *testing.T) {
	t.Parallel()
	seed := sweep.Seed(t)
	r, parse := rand.New(rand.NewPCG(seed, 0)), trail.NewParser()
	const others = "\"\\,:}] 1\xc3"
	record := strings.Replace(decrypt, `"Alice"`, `"Al\u00e9 é"`, 1)
	for i := range record {
		for _, c := range []byte{'2', 'x', others[r.IntN(len(others))]} {
			line := []byte(record)
			parse(line, 1)
			line[i] = c
			agree(t, parse, line)
		}
	}
	agree(t, parse, []byte(strings.Replace(record, "Decrypt", strings.Repeat("x", 10_000), 1)))
}

func FuzzParser(f *testing.F) {
	f.Add([]byte(decrypt), []byte(strings.NewReplacer("e-1", "e-2", "4711", "4712", "10:20:30", "10:20:31").Replace(decrypt)))
	f.Add([]byte(`{"readOnly":true,"eventID" :"a"}`), []byte(`{"readOnly":null,"eventIP" :"a"}`))
	f.Add([]byte(`{"eventID":"ab","eventName":"c"}`), []byte(`{"eventID":"a","eventName":"bc"}`))
	f.Add([]byte(`{"eventID":"abcdef"}`), []byte(`{"eventID":"\u0041"}`))
	f.Add([]byte(`{"eventID":"\u0041"}`), []byte(`{"eventID":"\u0042"}`))
	f.Fuzz(func(t *testing.T, first, second []byte) {
		parse := trail.NewParser()
		overlaid := slices.Clone(first) // as long as first, which the fuzzer would rarely achieve
		copy(overlaid, second)
		for _, line := range [][]byte{first, overlaid, first, second} {
			agree(t, parse, line)
		}
	})
}
