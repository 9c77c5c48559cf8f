package search_test

import (
	"bytes"
	"log/slog"
	"os"
	"testing"

	"github.com/kmsd/kmsd/audit/search"
)

// indexOf returns an index of the lines as log "a".
func indexOf(t testing.TB, blockLines uint64, lines ...[]byte) *search.Index {
	dir := t.TempDir()
	if err := os.WriteFile(dir+"/audit-00000000000000000001-20261201T000000Z.jsonl", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	x := search.NewIndex("", slog.New(slog.DiscardHandler))
	x.SetBlockLines(blockLines)
	x.After(search.Log{Name: "a", Dir: dir})
	parse := search.NewParser()
	for i, line := range lines {
		x.Add("a", parse(line, uint64(i+1)))
	}
	return x
}

// Nodes of different releases exchange filters, so these bytes may change only with segmentMagic.
func TestGoldenAnswer(t *testing.T) {
	t.Parallel()
	request := []byte("kmsdtrl3\x00\x00\x00\x00\x00\x00\x00\x00\x02\x00\x00\x00\x00\x00\x00\x00")
	got := indexOf(t, 1, []byte(decrypt)).Answer("a", request)
	want, err := os.ReadFile("testdata/answer.golden")
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got, want) || !bytes.Equal(search.Request(0, 2), request) {
		t.Error("the request or the answer has changed")
	}
}

func FuzzFilters(f *testing.F) {
	x := indexOf(f, 1, []byte(decrypt))
	for _, request := range [][]byte{search.Request(0, 1), search.Request(0, 64), search.Request(63, 2), search.Request(1<<64-1, 1), nil} {
		f.Add(request, x.Answer("a", request))
	}
	f.Fuzz(func(t *testing.T, request, answer []byte) {
		if again, ok := search.Reencode(request, answer); ok && !bytes.Equal(again, answer) {
			t.Errorf("the answer to %x changed when it was encoded again", request)
		}
		own := x.Answer("a", request)
		if _, ok := search.Reencode(request, own); len(own) > 0 && !ok {
			t.Errorf("the index's own answer to %x is invalid", request)
		}
	})
}
