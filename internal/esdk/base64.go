package esdk

import "io"

// standardBase64 reads base64 that may be URL-safe or lack its padding, and returns the standard form.
type standardBase64 struct {
	src io.Reader
	// partial counts the characters of the last group of four.
	partial int
}

func (r *standardBase64) Read(p []byte) (int, error) {
	n, err := r.src.Read(p)
	for i, c := range p[:n] {
		switch c {
		case '\r', '\n':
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
