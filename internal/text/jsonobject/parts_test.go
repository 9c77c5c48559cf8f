package jsonobject_test

import (
	"slices"
	"testing"

	"github.com/kmsd/kmsd/internal/text/jsonobject"
)

func TestParts(t *testing.T) {
	t.Parallel()
	for text, want := range map[string][]jsonobject.Part{
		` { "a" : 1 , "a":[2] } {"b":3}`:    {{Name: "a", Value: "1", At: 3, ValueAt: 9}, {Name: "a", Value: "[2]", At: 13, ValueAt: 17}},
		`[null,` + "\n" + `{"a":1,"a":2}]`:  {{Value: "null", At: 1, ValueAt: 1}, {Value: `{"a":1,"a":2}`, At: 7, ValueAt: 7}},
		`{"\u0061\ud800":"` + "\xff" + `"}`: {{Name: "a\ufffd", Value: "\"\xff\"", At: 1, ValueAt: 16}},
		`[1,x,2]`:                           {{Value: "1", At: 1, ValueAt: 1}},
		`{} 1 2`:                            nil,
		`[] 1`:                              nil,
		`"a" 1`:                             nil,
		`{"a":`:                             nil,
		``:                                  nil,
	} {
		if got := slices.Collect(jsonobject.Parts(text)); !slices.Equal(got, want) {
			t.Errorf("%q: got %+v, want %+v", text, got, want)
		}
	}
}
