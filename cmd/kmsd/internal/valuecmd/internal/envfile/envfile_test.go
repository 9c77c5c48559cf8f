package envfile

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"
	"unicode/utf8"
)

const maxSecret = 64 << 10

// A sharedCase is an entry of testdata/cases.json, which the console's tests read too.
type sharedCase struct {
	Name  string
	Lines []string
	Options
	Agreed           bool // the three other readers give the same values
	Values           map[string]string
	References       string
	Errors, Warnings []string // the start of each message
}

func (c sharedCase) text() string { return strings.Join(c.Lines, "\n") }

func sharedCases(t testing.TB) (cases []sharedCase) {
	data, err := os.ReadFile("testdata/cases.json")
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(data, &cases); err != nil {
		t.Fatal(err)
	}
	return cases
}

func (c sharedCase) check(t *testing.T, data []byte) {
	file, err := Parse(data, Options{Expand: c.Expand, MaxBytes: cmp.Or(c.MaxBytes, maxSecret)})
	messages := slices.DeleteFunc(file.Warnings, isAboutLineEnds) // each case also runs with CRLF
	if err != nil {
		messages = strings.Split(err.Error(), "\n")
	}
	references := ""
	if len(file.References) > 0 {
		references = file.References.String()
	}
	if !maps.Equal(file.Values, c.Values) || references != c.References {
		t.Errorf("%s: got %q with references in %q", c.Name, file.Values, references)
	}
	quotesValue := strings.Contains(strings.Join(messages, ""), "ter2")
	if quotesValue || !slices.EqualFunc(messages, slices.Concat(c.Errors, c.Warnings), strings.HasPrefix) {
		t.Errorf("%s: got the messages %q", c.Name, messages)
	}
}

func TestSharedCases(t *testing.T) {
	t.Parallel()
	for _, c := range sharedCases(t) {
		windows := "\ufeff" + strings.Join(c.Lines, "\r\n") + "\r\n"
		c.check(t, []byte(c.text()))
		c.check(t, []byte(windows))
		if !strings.Contains(windows, "\ufffd") { // in UTF-16, that counts as damage
			wide, _ := binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune(windows)))
			c.check(t, wide)
		}
	}
}

func isAboutLineEnds(warning string) bool { return strings.HasSuffix(warning, warnLineEnd) }

func TestDisputedLineEndsAreReported(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]bool{"A='1\r\n2'": true, "B=\rA='1\n2'": true, "B=\r\nA='1\n2'\r\n": false} {
		file, err := Parse([]byte(text), Options{})
		if file.Values["A"] != "1\n2" || slices.ContainsFunc(file.Warnings, isAboutLineEnds) != want {
			t.Errorf("%q: got %+v, %v", text, file, err)
		}
	}
}

func TestDamagedTextIsRefused(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"A=hunter2\xf6", "A=\"\ufffd\\\xf6\"", "\xff\xfeA\x00=\x00x"} {
		sharedCase{Name: text, Errors: []string{"line 1: this is not valid text"}}.check(t, []byte(text))
	}
	sharedCase{Name: "no mark", Errors: []string{"it is UTF-16 without a byte-order mark"}}.check(t, []byte("A\x00=\x00x\x00"))
}

// FuzzParse checks that accepted values are text within the limit, and read the same when they are written in quotes.
func FuzzParse(f *testing.F) {
	for _, c := range sharedCases(f) {
		f.Add([]byte(c.text()), c.Expand)
	}
	f.Fuzz(func(t *testing.T, data []byte, expand bool) {
		o := Options{Expand: expand, MaxBytes: 1000}
		file, err := Parse(data, o)
		if err != nil {
			return
		}
		var written []byte
		size := 0
		for name, value := range file.Values {
			written = append(written, name+`="`+addEscapes.Replace(value)+"\"\n"...)
			size += len(value)
		}
		if !utf8.Valid(written) || (expand && size > o.MaxBytes) {
			t.Fatalf("accepted %d bytes: %q", size, written)
		}
		again, err := Parse(written, o)
		if !maps.Equal(again.Values, file.Values) {
			t.Errorf("%q gave %+v, %v", written, again, err)
		}
	})
}

func TestErrorAboutManyLinesIsShort(t *testing.T) {
	_, err := Parse([]byte(strings.Repeat("bad\nbad\nA=1\n", 1000)), Options{})
	if err == nil || !strings.Contains(err.Error(), ", 58-59 and 1960 more: ") || len(err.Error()) > 300 {
		t.Errorf("got %.400v", err)
	}
}
