package store

import (
	"bytes"
	"errors"
	"io"
	"os"
	"slices"
	"time"
)

// readAhead is the size of each read, in bytes.
const readAhead = 64 << 10

// lines reads the lines of one log file, which may still be growing.
type lines struct {
	in     io.ReadCloser
	offset int64  // of the next line, in bytes
	buf    []byte // data read ahead; the next line begins at start
	start  int
	expect uint64 // the sequence number that the next line should have; 0 if it is unknown
	closed bool   // another file follows, so no crash has left anything in this one

	checksummed time.Time // see Reader.ChecksummedBefore
}

// next returns the next line without its newline, valid until the next call. It returns io.EOF if
// the rest is not a complete line, and rereads that rest on the next call, because a crash may have
// torn it and another line may replace it.
func (l *lines) next() ([]byte, error) {
	for seen := 0; ; {
		rest := l.buf[l.start:]
		if n := bytes.IndexByte(rest[seen:], '\n'); n >= 0 {
			line := rest[:seen+n]
			if !l.closed && hasHole(rest[:seen+n+1], l.offset) {
				return nil, l.rewind()
			}
			return line, nil
		}
		seen = len(rest)
		if seen >= maxLine {
			return nil, l.rewind()
		}
		switch err := l.fill(); {
		case err == nil:
		case errors.Is(err, errBlock): // the lines of that block are missing
			l.expect = 0
		case isDamage(err): // io.EOF, too
			return nil, l.rewind()
		default:
			return nil, err
		}
	}
}

// take advances past a line that next returned.
func (l *lines) take(line []byte) {
	l.start += len(line) + 1
	l.offset += int64(len(line) + 1)
	if l.expect > 0 {
		l.expect++
	}
}

// number returns the sequence number of the line that next returned, or false if the line has
// none that can be trusted. An unexpected number counts only if the following line confirms it.
// Reading that line may move this one, so it is returned again.
func (l *lines) number(line []byte) (_ []byte, seq uint64, ok bool) {
	seq, ok = lineSeq(line)
	ok = ok && bytes.IndexByte(line, 0) < 0
	if ok && l.expect > 0 && seq != l.expect {
		following, _ := lineSeq(l.peek(len(line) + 1))
		line, ok = l.buf[l.start:][:len(line)], following == seq+1
	}
	if !ok {
		seq = 0
	}
	l.expect = seq
	return line, seq, ok
}

// peek returns the line that starts skip bytes ahead, or nil.
func (l *lines) peek(skip int) []byte {
	for {
		line, _, complete := bytes.Cut(l.buf[l.start+skip:], []byte("\n"))
		if complete {
			return line
		}
		if len(line) >= maxLine || l.fill() != nil {
			return nil
		}
	}
}

// fill reads more data into the buffer.
func (l *lines) fill() error {
	l.buf = l.buf[:copy(l.buf, l.buf[l.start:])]
	l.start = 0
	l.buf = slices.Grow(l.buf, readAhead)
	n, err := l.in.Read(l.buf[len(l.buf) : len(l.buf)+readAhead])
	l.buf = l.buf[:len(l.buf)+n]
	if n > 0 {
		return nil
	}
	return err
}

// rewind discards the data after the last complete line, and returns io.EOF. Compressed files do
// not change, or grow by whole lines, so they are not rewound.
func (l *lines) rewind() error {
	f, ok := l.in.(*os.File)
	if !ok {
		return io.EOF
	}
	l.buf, l.start = l.buf[:0], 0
	if _, err := f.Seek(l.offset, io.SeekStart); err != nil {
		return err
	}
	return io.EOF
}

// truncated reports whether lines that were returned are no longer in the file.
func (l *lines) truncated() bool {
	switch in := l.in.(type) {
	case *os.File:
		return shorterThan(in, l.offset)
	case *blockFile:
		return shorterThan(in.file, in.offset)
	}
	return false
}

func shorterThan(f *os.File, size int64) bool {
	info, err := f.Stat()
	return err == nil && info.Size() < size
}
