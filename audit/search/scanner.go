package search

import (
	"bytes"
	"encoding/json"
	"unicode/utf8"
)

// A scanner reads JSON from left to right without building a tree. Objects and arrays are read like
// this:
//
//	s.enter('{')
//	for s.member() {
//		… // s.name; exactly one of string, value, or another such loop
//	}
//
// A value of an unexpected type is treated as absent. After a failure there is nothing more to
// read, so every loop terminates.
type scanner struct {
	rest   []byte
	name   []byte  // of the member that was found last
	first  bool    // nothing of the object or array was read
	closed bool    // enter found another type of value
	failed bool    // the text is truncated or is not JSON
	text   *[]byte // buffer for strings that have to be unescaped
}

// peek returns the next byte that is not white space, or 0.
func (s *scanner) peek() byte {
	if len(s.rest) > 0 && s.rest[0] > ' ' {
		return s.rest[0]
	}
	return s.skip()
}

func (s *scanner) skip() byte {
	for i, c := range s.rest {
		if c > ' ' {
			s.rest = s.rest[i:]
			return c
		}
	}
	return s.fail()
}

func (s *scanner) fail() byte {
	s.failed, s.rest = true, nil
	return 0
}

// enter begins an object or an array.
func (s *scanner) enter(open byte) {
	if s.peek() != open {
		s.value()
		s.closed = true
		return
	}
	s.rest, s.first = s.rest[1:], true
}

// element finds the next element of an array.
func (s *scanner) element() bool { return s.next(']') }

// member finds the next member of an object and reads its name.
func (s *scanner) member() bool {
	if !s.next('}') {
		return false
	}
	s.name = s.string()
	if s.peek() != ':' {
		s.fail()
		return false
	}
	s.rest = s.rest[1:]
	return true
}

func (s *scanner) next(end byte) bool {
	if s.closed {
		s.closed = false
		return false
	}
	first := s.first
	s.first = false
	switch c := s.peek(); {
	case c == end:
		s.rest = s.rest[1:]
		return false
	case first:
		return c != 0
	case c != ',':
		s.fail()
		return false
	}
	s.rest = s.rest[1:]
	return s.peek() != 0
}

// plain marks the bytes that need no unescaping or UTF-8 validation in a string.
var plain = func() (is [256]bool) {
	for c := ' '; c < utf8.RuneSelf; c++ {
		is[c] = c != '"' && c != '\\'
	}
	return is
}()

// string reads a string, or any other value as nil.
func (s *scanner) string() []byte {
	if s.peek() == '"' {
		for i, c := range s.rest[1:] {
			if plain[c] {
				continue
			}
			if c == '"' {
				text := s.rest[1 : i+1]
				s.rest = s.rest[i+2:]
				return text
			}
			break
		}
	}
	return s.unescaped()
}

// unescaped reads a string that may contain escapes or invalid UTF-8.
func (s *scanner) unescaped() []byte {
	raw := s.value()
	if len(raw) < 2 || raw[0] != '"' {
		return nil
	}
	inner := raw[1 : len(raw)-1]
	if bytes.IndexByte(inner, '\\') < 0 && utf8.Valid(inner) {
		return inner
	}
	var text string
	if json.Unmarshal(raw, &text) != nil {
		s.fail()
		return nil
	}
	start := len(*s.text)
	*s.text = append(*s.text, text...)
	return (*s.text)[start:len(*s.text):len(*s.text)]
}

// within reads an object of objects and returns the string at a path of names; nil if there is
// none.
func (s *scanner) within(path ...string) (found []byte) {
	s.enter('{')
	for s.member() {
		switch {
		case string(s.name) != path[0]:
			s.value()
		case len(path) == 1:
			found = s.string()
		default:
			found = s.within(path[1:]...)
		}
	}
	return found
}

// value reads any value and returns its text.
func (s *scanner) value() []byte {
	var size int
	switch s.peek() {
	case 0:
		return nil
	case '"':
		size = stringSize(s.rest)
	case '{', '[':
		size = nestedSize(s.rest)
	default:
		size = bytes.IndexAny(s.rest, ",]} \t\r\n")
		if size < 0 {
			size = len(s.rest)
		}
	}
	if size <= 0 {
		s.fail()
		return nil
	}
	value := s.rest[:size]
	s.rest = s.rest[size:]
	return value
}

// stringSize returns the length of the string at the start of b with its quotes; 0 if it has no end.
func stringSize(b []byte) int {
	for at := 1; ; {
		quote := bytes.IndexByte(b[at:], '"')
		if quote < 0 {
			return 0
		}
		at += quote + 1
		slashes := 0
		for b[at-2-slashes] == '\\' {
			slashes++
		}
		if slashes%2 == 0 {
			return at
		}
	}
}

// nestedSize returns the length of the object or array at the start of b; 0 if it has no end.
func nestedSize(b []byte) int {
	depth := 0
	for i := 0; i < len(b); i++ {
		switch b[i] {
		case '"':
			size := stringSize(b[i:])
			if size == 0 {
				return 0
			}
			i += size - 1
		case '{', '[':
			depth++
		case '}', ']':
			depth--
			if depth == 0 {
				return i + 1
			}
		}
	}
	return 0
}
