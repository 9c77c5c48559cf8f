package store_test

import (
	"bytes"
	"encoding/json"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/audit/store"
)

func wantAsEncodingJSON(t *testing.T, text []byte) {
	t.Helper()
	if got, want := store.IsJSON(text), json.Valid(text); got != want {
		t.Fatalf("%q is JSON: got %v, want %v", text, got, want)
	}
}

func FuzzIsJSON(f *testing.F) {
	for _, text := range []string{
		``, `{}`, `[]`, `{`, `[`, `{}}`, `[}`, `{]`, `[[]}`, `{"a":1}`, `{"a":01}`, `{"a":-1.5e3}`, `{"a":1,}`, `[1,]`, `[,1]`, `{"a"}`, `{"a":}`, `{1:2}`,
		`{"a":"\"\\\/\b\f\n\r\t"}`, `{"a":"\x"}`, `{"a":"\u00e4"}`, `{"a":"\u00"}`, `{"a":"\`, "{\"a\":\"\n\"}", "{\"a\":\"\xff\x7f !\"}",
		`[true,false,null]`, `[tru]`, `[nullx]`, `{ "a" : 1 }`, strings.Repeat("[", 20) + strings.Repeat("]", 20), strings.Repeat("[", 20_000) + strings.Repeat("]", 20_000),
	} {
		f.Add([]byte(text))
	}
	f.Fuzz(wantAsEncodingJSON)
}

// The quick check accepts a log's lines without the fallback. Changed lines get the same verdict as
// from encoding/json.
func TestChangedLinesAreJSONOrNot(t *testing.T) {
	t.Parallel()
	line := bytes.TrimSpace(lines(t, newLog(t, 1, 0))[0])
	if rest, ok := store.SkipValue(line, 0); !ok || len(rest) > 0 {
		t.Fatalf("%s is not usual", line)
	}
	const telling = "\"\\{}[]:,01-.eEtnu \n\x00"
	random := rand.New(rand.NewPCG(3, 4))
	for range 20_000 {
		text := slices.Clone(line)
		for range 1 + random.IntN(2) {
			at := random.IntN(len(text) - 2)
			text = slices.Replace(text, at, at+random.IntN(3), []byte(telling[random.IntN(len(telling)):][:random.IntN(2)])...)
		}
		wantAsEncodingJSON(t, text)
	}
}
