package safetext

import (
	"fmt"
	"io"
	"slices"
	"sync"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// A Writer filters output for a terminal. It passes visible characters, spaces, tabs and line
// feeds, and replaces everything else with its JSON escape, such as \u001b, so a JSON document
// keeps its values. It cannot distinguish the caller's line feeds from untrusted ones; use Line for
// that. It is safe for concurrent use.
type Writer struct {
	mu      sync.Mutex
	w       io.Writer
	pending []byte // the beginning of a character that the next write completes; guarded by mu
}

// NewWriter returns a Writer that writes to w.
func NewWriter(w io.Writer) *Writer { return &Writer{w: w} }

// Unfiltered returns the underlying writer, for output that has no untrusted text and must control
// the terminal, such as a progress bar.
func (w *Writer) Unfiltered() io.Writer { return w.w }

// Write makes one write to the underlying writer.
func (w *Writer) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	rest := p
	if len(w.pending) > 0 {
		rest = slices.Concat(w.pending, p)
	}
	out := make([]byte, 0, len(rest))
	for utf8.FullRune(rest) {
		r, size := utf8.DecodeRune(rest)
		if r == '\n' || r == '\t' || unicode.IsGraphic(r) && !isInvalid(r, size) {
			out = append(out, rest[:size]...)
		} else {
			out = appendEscape(out, r)
		}
		rest = rest[size:]
	}
	w.pending = slices.Clone(rest)
	if n, err := w.w.Write(out); err != nil {
		return min(n, len(p)), err
	}
	return len(p), nil
}

// appendEscape appends a character as RFC 8259, section 7, escapes it.
func appendEscape(dst []byte, r rune) []byte {
	for _, unit := range utf16.AppendRune(nil, r) {
		dst = fmt.Appendf(dst, `\u%04x`, unit)
	}
	return dst
}
