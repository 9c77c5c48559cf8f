package esdk

import (
	"bufio"
	"bytes"
	"io"
	"slices"
)

// beginsInBase64 reports whether a message in base64 follows any white space. It consumes nothing.
func beginsInBase64(src *bufio.Reader) bool {
	for skipped := 0; ; skipped++ {
		start, err := src.Peek(skipped + magicSize)
		if err != nil {
			return false
		}
		if !bytes.ContainsAny(start[skipped:][:1], " \t\r\n") {
			return slices.Contains(base64Magic, string(start[skipped:]))
		}
	}
}

// standardBase64 reads base64 that may be URL-safe, contain white space or lack its padding, and returns the standard form.
type standardBase64 struct {
	src io.Reader
	// partial counts the characters of the last group of four.
	partial int
}

func (r *standardBase64) Read(p []byte) (int, error) {
	n, err := r.src.Read(p)
	for i, c := range p[:n] {
		switch c {
		case '\r', '\n', ' ', '\t':
			p[i] = '\n' // which the decoder skips
			continue
		case '-':
			p[i] = '+'
		case '_':
			p[i] = '/'
		}
		r.partial = (r.partial + 1) % 4
	}
	if err != io.EOF || r.partial == 0 {
		return n, err
	}
	for ; n < len(p) && r.partial != 0; n++ {
		p[n] = '='
		r.partial = (r.partial + 1) % 4
	}
	return n, nil
}
