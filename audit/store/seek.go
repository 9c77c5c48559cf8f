package store

import (
	"bytes"
	"io"
	"os"
)

// nearby is how far before the target line seek may stop, in bytes.
const nearby = 256 << 10

// seek skips most of the lines before seq, by binary search. If the lines are out of order, it may
// skip fewer.
func (l *lines) seek(seq uint64) error {
	switch in := l.in.(type) {
	case *os.File:
		return l.seekPlain(in, seq)
	case *memberFile:
		if in.seek(seq) {
			l.expect = 0
		}
	case *blockFile:
		in.seek(seq)
		l.expect = 0
	}
	return nil
}

func (l *lines) seekPlain(f *os.File, seq uint64) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	buf := make([]byte, readAhead)
	low, high := int64(0), info.Size() // invariant: the line at low is at or before seq
	expect := l.expect
	for high-low > nearby {
		middle := low + (high-low)/2
		n, err := f.ReadAt(buf, middle)
		if err != nil && err != io.EOF {
			return err
		}
		start := bytes.IndexByte(buf[:n], '\n') + 1
		size := bytes.IndexByte(buf[start:n], '\n')
		if start == 0 || size < 0 { // a very long line
			break
		}
		at, ok := lineSeq(buf[start : start+size])
		second, _, complete := bytes.Cut(buf[start+size+1:n], []byte("\n"))
		following, _ := lineSeq(second)
		switch {
		case !ok, complete && following != at+1: // one of them is damaged
			return nil
		case at <= seq:
			low, expect = middle+int64(start), at
		default:
			high = middle
		}
	}
	if _, err := f.Seek(low, io.SeekStart); err != nil {
		return err
	}
	l.offset, l.expect = low, expect
	return nil
}
