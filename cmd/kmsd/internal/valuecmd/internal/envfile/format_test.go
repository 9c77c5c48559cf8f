package envfile

import (
	"maps"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestFormatLeavesNoActiveBacktick(t *testing.T) {
	t.Parallel()
	for value, want := range map[string]string{"`a`": "A='`a`'\n", "it's `a`": "", "\r`a`": ""} {
		if text, err := Format(map[string]string{"A": value}); string(text) != want || (err == nil) == (want == "") {
			t.Errorf("%q: got %q, %v", value, text, err)
		}
	}
}

func FuzzFormat(f *testing.F) {
	for _, c := range sharedCases(f) {
		f.Add("A", c.text())
		for name, value := range c.Values {
			f.Add(name, value)
			f.Add(name, " '\r\n"+value)
		}
	}
	f.Fuzz(func(t *testing.T, name, value string) {
		if line := Line(name, value); line != "" && utf8.ValidString(value) {
			if file, err := Parse([]byte(line), Options{}); !maps.Equal(file.Values, map[string]string{name: value}) {
				t.Errorf("%q: got %q, %v", line, file.Values, err)
			}
		}
		want := map[string]string{name: value, "other": "'"}
		text, err := Format(want)
		if err != nil {
			wouldRun := strings.Contains(value, "`") && strings.ContainsAny(value, "'\r")
			if validName.MatchString(name) && !strings.ContainsAny(value, "\x00\ufffd") && !wouldRun {
				t.Errorf("%q was refused: %v", want, err)
			}
			return
		}
		for _, expand := range []bool{false, true} {
			file, err := Parse(text, Options{Expand: expand, MaxBytes: len(text)})
			if !maps.Equal(file.Values, want) {
				t.Errorf("%q, expand=%t: got %q, %v", text, expand, file.Values, err)
			}
		}
		file, _ := Parse(text, Options{})
		importWarns := len(file.Warnings)+len(file.References) > 0
		if disputed := Disputed(want); (len(disputed) > 0) != importWarns {
			t.Errorf("%q: the disputed names are %q, but the import finds %+v", text, disputed, file)
		}
	})
}
