package rows

import (
	"bytes"
	"encoding/json"
	"io"
	"strings"
	"testing"
)

// spellings has the ciphertext 01 02 fb ff as JSON strings, and how each is written back.
var spellings = map[string]string{
	`AQL7/w==`: `AQL7/w==`, `AQL7\n\/w==\n`: `AQL7/w==`, `AQL7\r\n/w==`: `AQL7/w==`,
	`0102fbff`: `0102fbff`, `0102FBFF`: `0102FBFF`, `0102fbff\n`: `0102fbff`, `\\x0102fbff`: `\\x0102fbff`,
}

func TestOutputKeepsTheLineAndItsEncoding(t *testing.T) {
	for spelling, written := range spellings {
		start := ` {"id" : 9223372036854775807, "n":1.0e0, "x":{"ciphertext":"}<\u00e9"}, "ciphertext":"` + spelling + `","context":null `
		for _, around := range [][2]string{{"", ""}, {"\ufeff", "\r\n"}, {"\n \r\n", "\n\n"}} {
			in := newInput(strings.NewReader(around[0] + start + "} " + around[1]))
			r, err := in.next()
			if err != nil || string(r.ciphertext) != "\x01\x02\xfb\xff" {
				t.Fatalf("%s: got %v, %v", spelling, r, err)
			}
			if got, want := r.withRewrapped(r.ciphertext), start+`,"rewrapped":"`+written+"\"} \n"; got != want {
				t.Errorf("got %q, want %q", got, want)
			}
			if _, err := in.next(); err != io.EOF {
				t.Errorf("got %v after the last row", err)
			}
		}
	}
}

func TestAnotherFormatStopsTheRun(t *testing.T) {
	const csv, object = "1,AQL7\n\n", `{"ciphertext":102}` + "\n"
	for text, want := range map[string]bool{
		strings.Repeat(csv, 100):                                    true,
		strings.Repeat(csv, 99) + object + strings.Repeat(csv, 200): false,
		strings.Repeat(object, 200):                                 false,
	} {
		in := newInput(strings.NewReader(text))
		_, err := in.next()
		for err != io.EOF && !stopsRun(err) {
			_, err = in.next()
		}
		if stopsRun(err) != want || want && !strings.Contains(err.Error(), "psql -At") {
			t.Errorf("%.20q: got %v at line %d", text, err, in.number)
		}
	}
}

var badLines = [][2]string{
	{"   json_build_object", "psql -At"},
	{"(3 rows)", "psql -At"},
	{`[{"ciphertext":"AQL7"},`, "array"},
	{`"{""ciphertext"":""AQL7""}"`, "CSV"},
	{"{}\r{}\r", "CR alone"},
	{"\xff\xfe{\x00}\x00", "UTF-16"},
	{"\x00{\x00}", "UTF-16"},
	{"{\"ciphertext\":\"AQL7\",\"id\":\"\xe9\"}", "UTF-8"},
	{`{"ciphertext":"AQL7"}{"ciphertext":"AQL7"}`, "not valid JSON"},
	{`{"ciphertext":"\\\\x0102"}`, "COPY TO"},
	{`{"ciphertext":"AQL7\\n/w=="}`, "mysql --raw"},
	{`{"ciphertext":"AQL7","id":"a\\"b"}`, "COPY TO"},
	{`{"ciphertext":"0102f"}`, "truncated"},
	{`{"ciphertext":"0x0102fb"}`, "0x"},
	{`{"ciphertext":"41514C37"}`, "encoded twice"},
	{`{"ciphertext":"AQL7/w"}`, "padding"},
	{`{"ciphertext":"AQL7_w=="}`, "URL-safe"},
	{`{"ciphertext":"vault:v1:AQL7"}`, "Transit"},
	{`{"ciphertext":"` + strings.Repeat("01", 6145) + `"}`, "6144"},
	{`{"ciphertext":102}`, "must be a string"},
	{`{"Ciphertext":"AQL7"}`, "must be spelled"},
	{`{"ciphertext":"AQL7","CONTEXT":{}}`, "must be spelled"},
	{`{"ciphertext":"AQL7","\u0063iphertext":null}`, "twice"},
	{`{"ciphertext":"AQL7","rewrapped":null}`, "already has"},
	{`{"ciphertext":"AQL7","context":"{}"}`, "object of strings"},
	{`{"ciphertext":"AQL7","context":{"a":1}}`, "cast it"},
	{`{"ciphertext":"AQL7","context":{"a":null}}`, "cast it"},
	{`{"ciphertext":"AQL7","context":{"a":"1","a":"2"}}`, "twice"},
}

func TestErrorsNameTheCause(t *testing.T) {
	for _, c := range badLines {
		if _, err := newInput(strings.NewReader(c[0])).next(); err == nil || !strings.Contains(err.Error(), c[1]) {
			t.Errorf("%.80q: got %v, want %q", c[0], err, c[1])
		}
	}
}

func TestAmbiguousRowsOfAURLSafeColumnFail(t *testing.T) {
	in := newInput(strings.NewReader(`{"ciphertext":"AQL7"}
		{"ciphertext":"AQL_"}
		{"ciphertext":"AQL7"}
		{"ciphertext":"AQL/"}`))
	for _, want := range []error{nil, errURLSafe, errURLSafe, nil} {
		if _, err := in.next(); err != want {
			t.Errorf("line %d: got %v, want %v", in.number, err, want)
		}
	}
}

func FuzzRow(f *testing.F) {
	for spelling := range spellings {
		f.Add(`{"ciphertext":"` + spelling + `","context":{"a":"b"}}`)
	}
	for _, c := range badLines {
		f.Add(c[0][:min(len(c[0]), 100)])
	}
	f.Add("\ufeff\ufeff" + `{"ciphertext":"AQL7"}`)
	f.Fuzz(func(t *testing.T, text string) {
		r, err := newInput(strings.NewReader(text)).next()
		if err != nil || len(r.ciphertext) == 0 {
			return
		}
		replacement := []byte{1, 1, 1, 0xfb}
		line := r.withRewrapped(replacement)
		var read struct {
			Ciphertext, Rewrapped string
			Context               map[string]string
		}
		if err := json.Unmarshal([]byte(line), &read); err != nil || strings.Count(line, "\n") != 1 {
			t.Fatalf("%q is not one line of JSON: %v", line, err)
		}
		before, _, _ := decode(read.Ciphertext)
		after, _, _ := decode(read.Rewrapped)
		if !bytes.Equal(before, r.ciphertext) || !bytes.Equal(after, replacement) || (read.Context == nil) != (r.context == nil) {
			t.Errorf("%q is read differently", line)
		}
	})
}
