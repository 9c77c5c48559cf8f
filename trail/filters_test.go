package trail_test

import (
	"bytes"
	"log/slog"
	"os"
	"testing"

	"github.com/kmsd/kmsd/trail"
)

// oneBlock returns the index of a log whose only complete block has one record.
func oneBlock(t testing.TB) *trail.Index {
	dir := t.TempDir()
	if err := os.WriteFile(dir+"/audit-00000000000000000001-20261201T000000Z.jsonl", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	x := trail.NewIndex("", slog.New(slog.DiscardHandler))
	x.SetBlockLines(1)
	x.After(trail.Log{Name: "a", Dir: dir})
	var e trail.Event
	if err := e.Parse([]byte(decrypt)); err != nil {
		t.Fatal(err)
	}
	e.Seq = 1
	x.Add("a", &e)
	return x
}

// Nodes of different releases exchange filters, so these bytes may change only with segmentMagic.
func TestGoldenAnswer(t *testing.T) {
	t.Parallel()
	request := []byte("kmsdtrl2\x00\x00\x00\x00\x00\x00\x00\x00\x02\x00\x00\x00\x00\x00\x00\x00")
	got := oneBlock(t).Answer("a", request)
	want, err := os.ReadFile("testdata/answer.golden")
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got, want) || !bytes.Equal(trail.Request(0, 2), request) {
		t.Error("the request or the answer has changed")
	}
}

func FuzzFilters(f *testing.F) {
	x := oneBlock(f)
	for _, request := range [][]byte{trail.Request(0, 1), trail.Request(0, 64), trail.Request(63, 2), trail.Request(1<<64-1, 1), nil} {
		f.Add(request, x.Answer("a", request))
	}
	f.Fuzz(func(t *testing.T, request, answer []byte) {
		if again, ok := trail.Reencode(request, answer); ok && !bytes.Equal(again, answer) {
			t.Errorf("the answer to %x changed when it was encoded again", request)
		}
		own := x.Answer("a", request)
		if _, ok := trail.Reencode(request, own); len(own) > 0 && !ok {
			t.Errorf("the index's own answer to %x is invalid", request)
		}
	})
}
