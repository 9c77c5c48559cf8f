package textfile

import (
	"encoding/json"
	"errors"
	"io"
	"strings"
)

// JSONError returns the offset of the first byte that keeps a text from being JSON, or the text's length
// if it ends too early. It reports false for valid JSON.
//
// json.SyntaxError has an offset too, but its meaning depends on the version of Go. So the decoder gets
// one byte at a time, and the last one that it has read is the wrong one.
func JSONError(text string) (offset int, found bool) {
	if json.Valid([]byte(text)) {
		return 0, false
	}
	start := skipSpace(text, 0)
	if strings.HasPrefix(text[start:], ",") || strings.HasPrefix(text[start:], ":") {
		return start, true // only here, the decoder reads further before it fails
	}
	input := &byteByByte{text: text}
	decoder := json.NewDecoder(input)
	err := decoder.Decode(new(json.RawMessage))
	if err == nil { // something follows the value
		return skipSpace(text, int(decoder.InputOffset())), true
	}
	if _, wrongByte := errors.AsType[*json.SyntaxError](err); wrongByte {
		return input.read - 1, true
	}
	return len(text), true
}

// skipSpace returns the first offset, from the given one on, that is not JSON's white space.
func skipSpace(text string, offset int) int {
	return len(text) - len(strings.TrimLeft(text[offset:], " \t\r\n"))
}

// byteByByte is a reader that returns one byte per call.
type byteByByte struct {
	text string
	read int
}

func (r *byteByByte) Read(p []byte) (int, error) {
	if r.read == len(r.text) {
		return 0, io.EOF
	}
	n := copy(p, r.text[r.read:r.read+1])
	r.read += n
	return n, nil
}
