package textfile_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/internal/text/textfile"
)

// In these texts, ^ precedes the first byte or escape that RFC 8259 does not allow.
var jsonTexts = []string{
	`{"a": [1, -2.5e3, "é\u00e9", true, null]}`, " 1\r\n", "\"\xff\"", `"\ud800"`, `{"a": 1, "a": 2}`,
	`^`, " \n^", `{"a":^`, `"é^`, `tru^`, `-^`, `1.^`, `"\u00^`, `"\ud800\u^`,
	`{^“a”: 1}`, `{"a": ^“b”}`, `{"é": 1^”}`, "{^\u00a0}", `[^😀]`, "[^\xff]", `^“`,
	`{"a": 1,^}`, `[1,^]`, `[1 ^2]`, `{"a" ^1}`, `{^a: 1}`, `{^'a': 1}`, `^# comment`, `[1^}`,
	`^, {}`, ` ^: 1`, `{} ^{}`, "{}\n^“", `0^1`, `[0^1]`, `[1.^e]`, `[-^]`, `[tr^é]`, `[nul^]`,
	"\"a^\nb\"", `"^\x"`, `"^\é"`, `"^\u00g0"`, `"^\ué000"`, `"\ud800^\uzzzz"`, `"\ud800^\q"`,
}

func TestJSONError(t *testing.T) {
	t.Parallel()
	for _, marked := range jsonTexts {
		before, after, want := strings.Cut(marked, "^")
		offset, found := textfile.JSONError(before + after)
		if found != want || (found && offset != len(before)) {
			t.Errorf("%q: got offset %d, %t, want %d, %t", marked, offset, found, len(before), want)
		}
	}
}

func FuzzJSONError(f *testing.F) {
	for _, marked := range jsonTexts {
		f.Add(strings.Replace(marked, "^", "", 1))
	}
	f.Fuzz(func(t *testing.T, text string) {
		offset, found := textfile.JSONError(text)
		if found == json.Valid([]byte(text)) {
			t.Fatalf("found an error: %t", found)
		}
		if earlier, found := textfile.JSONError(text[:offset]); found && earlier != offset {
			t.Errorf("got offset %d, but there is an error at %d", offset, earlier)
		}
		if found && offset < len(text) {
			end := offset + 1
			if text[offset] == '\\' {
				end = min(offset+len(`\u0000`), len(text))
			}
			if again, _ := textfile.JSONError(text[:end]); again != offset {
				t.Errorf("got offset %d, but %d without the rest of the text", offset, again)
			}
		}
	})
}
