package store

import (
	"bytes"
	"encoding/json"
)

// isJSON is equivalent to json.Valid, but several times faster for the lines that a Log writes.
// That matters because each node checks every record of the cluster.
func isJSON(line []byte) bool {
	rest, ok := skipValue(line, 0)
	return ok && len(rest) == 0 || json.Valid(line)
}

// usualDepth bounds how deep the values of a usual line are nested.
const usualDepth = 16

// skipValue returns the text after the value at the start of text. It recognizes only a subset of
// JSON (RFC 8259): no white space, no \u escapes, and no numbers other than non-negative integers.
func skipValue(text []byte, depth int) (rest []byte, ok bool) {
	if len(text) < 2 || depth > usualDepth { // a line ends with a brace
		return nil, false
	}
	switch first := text[0]; {
	case first == '"':
		return skipString(text)
	case first == '{':
		return skipList(text[1:], '}', depth+1)
	case first == '[':
		return skipList(text[1:], ']', depth+1)
	case first == '0':
		return text[1:], true
	case first >= '1' && first <= '9':
		return bytes.TrimLeft(text, "0123456789"), true
	case first == 't':
		return bytes.CutPrefix(text, []byte("true"))
	case first == 'f':
		return bytes.CutPrefix(text, []byte("false"))
	}
	return bytes.CutPrefix(text, []byte("null"))
}

// skipList skips the members of an object or the elements of an array, and their end. text is not empty.
func skipList(text []byte, end byte, depth int) (rest []byte, ok bool) {
	if text[0] == end {
		return text[1:], true
	}
	for {
		if end == '}' {
			text, ok = skipString(text)
			if !ok || len(text) == 0 || text[0] != ':' {
				return nil, false
			}
			text = text[1:]
		}
		text, ok = skipValue(text, depth)
		if !ok || len(text) == 0 {
			return nil, false
		}
		if text[0] != ',' {
			return text[1:], text[0] == end
		}
		text = text[1:]
	}
}

func skipString(text []byte) (rest []byte, ok bool) {
	if len(text) == 0 || text[0] != '"' {
		return nil, false
	}
	for i := 1; i < len(text); i++ {
		switch c := text[i]; {
		case c > '"' && c != '\\':
		case c == '"':
			return text[i+1:], true
		case c < ' ':
			return nil, false
		case c == '\\':
			i++
			if i == len(text) || bytes.IndexByte([]byte(`"\/bfnrt`), text[i]) < 0 {
				return nil, false
			}
		}
	}
	return nil, false
}
