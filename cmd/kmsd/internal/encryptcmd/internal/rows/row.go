package rows

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/internal/text/jsonobject"
)

// A row is a parsed line.
type row struct {
	line       string
	ciphertext []byte // empty for null and ""
	encoding   encoding
	context    json.RawMessage // an object of strings, or nil
	contextKey string          // the context's keyEntry, if it has one
}

// parseRow parses a line. It refuses what a database could read differently, such as a repeated field.
func parseRow(line string) (*row, error) {
	if !utf8.ValidString(line) {
		return nil, errors.New("it is not valid UTF-8: export the rows in that encoding")
	}
	object, ok := jsonobject.Parse(line)
	if !ok {
		return nil, whyNoObject(strings.TrimSpace(line))
	}
	if err := checkFields(object); err != nil {
		return nil, err
	}
	var text string
	if json.Unmarshal([]byte(object.Get("ciphertext")), &text) != nil {
		return nil, errors.New(`"ciphertext" must be a string or null`)
	}
	r := &row{line: line}
	if text == "" {
		return r, nil
	}
	var err error
	r.ciphertext, r.encoding, err = decode(text)
	if err != nil {
		return nil, err
	}
	return r, r.parseContext(object.Get("context"))
}

func whyNoObject(line string) error {
	switch {
	case strings.HasPrefix(line, "["):
		return errors.New("it begins a JSON array: write one object on each line, without brackets and commas")
	case strings.HasPrefix(line, `"{`):
		return errors.New("it is quoted like CSV: export with psql -At, or in SQLite's list mode")
	case !strings.HasPrefix(line, "{"):
		return errors.New("it is not a JSON object: export without headers and footers, as psql -At does")
	case strings.Contains(line, "\r"):
		return errors.New("its lines end with CR alone: use LF or CRLF")
	case strings.Contains(line, `\\"`):
		return errDoubledBackslashes
	case !strings.HasSuffix(line, "}"):
		return errors.New("it does not end with }: each line must be one whole JSON object")
	}
	return errors.New("it is not valid JSON")
}

func checkFields(object *jsonobject.Object) error {
	for _, m := range object.Members {
		if strings.EqualFold(m.Name, "rewrapped") {
			return fmt.Errorf("it already has the field %q: export the table again, instead of passing this command's output", m.Name)
		}
		for _, known := range []string{"ciphertext", "context"} {
			if m.Name != known && strings.EqualFold(m.Name, known) {
				return fmt.Errorf("the field %q must be spelled %q", m.Name, known)
			}
		}
	}
	if object.Get("ciphertext") == "" {
		return errors.New(`it has no field "ciphertext"`)
	}
	return checkUnique(object)
}

func checkUnique(object *jsonobject.Object) error {
	seen := map[string]bool{}
	for _, m := range object.Members {
		if seen[m.Name] {
			return fmt.Errorf("the field %.100q is given twice", m.Name)
		}
		seen[m.Name] = true
	}
	return nil
}

func (r *row) parseContext(text string) error {
	if text == "" || text == "null" {
		return nil
	}
	object, ok := jsonobject.Parse(text)
	if !ok {
		return errors.New(`"context" must be an object of strings`)
	}
	for _, m := range object.Members {
		if m.Value[0] != '"' {
			return fmt.Errorf("the context's %.100q must be a string: cast it to text", m.Name)
		}
	}
	if value := object.Get(keyEntry); value != "" {
		_ = json.Unmarshal([]byte(value), &r.contextKey) // it is a valid string
	}
	r.context = json.RawMessage(text)
	return checkUnique(object)
}

// addContext puts the row's encryption context, if it has one, into a request.
func (r *row) addContext(in kmsclient.Input, member string) {
	if r.context != nil {
		in[member] = r.context
	}
}

// withRewrapped returns the output line. No part of it is valid JSON before the new ciphertext is complete.
func (r *row) withRewrapped(ciphertext []byte) string {
	end := strings.LastIndexByte(r.line, '}')
	return r.line[:end] + `,"rewrapped":"` + r.encoding.encode(ciphertext) + `"` + r.line[end:] + "\n"
}
