package store

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
)

// A BreakError reports the first position at which a log differs from what was written.
type BreakError struct {
	File   string // name inside the directory
	Line   int    // counted from 1; 0 if the error concerns the whole file
	Offset int64  // where the line starts, in bytes
	Reason error
}

// Error returns the position and the reason.
func (e *BreakError) Error() string {
	if e.Line == 0 {
		return fmt.Sprintf("audit log broken: %s: %v", e.File, e.Reason)
	}
	return fmt.Sprintf("audit log broken: %s line %d: %v", e.File, e.Line, e.Reason)
}

// Unwrap returns the reason.
func (e *BreakError) Unwrap() error { return e.Reason }

// These reasons concern a whole file or the end of a line.
var (
	errFirst       = errors.New("the sequence number in its name does not follow the previous file: a file is missing or was added")
	errTorn        = errors.New("the line is incomplete")
	errTooLong     = errors.New("the line is longer than any record")
	errHole        = errors.New("the line contains NUL bytes")
	errEmpty       = errors.New("it is empty although another file follows it")
	errCorruptGzip = errors.New("its compressed data is damaged")
)

// scan checks the lines of a file from its start, advancing c. If see is not nil, it is called with
// each good line, without its newline, and may report a break. scan returns the offset after the
// last good line. A break is a *BreakError without a file name. Other errors are read errors.
func scan(r io.Reader, c *chain, see func(line []byte) error) (good int64, err error) {
	br := bufio.NewReaderSize(r, maxLine)
	for number := 1; ; number++ {
		line, err := br.ReadSlice('\n')
		if err == io.EOF && len(line) == 0 {
			return good, nil
		}
		reason := follow(c, line, good, err)
		if reason == nil && err == nil && see != nil {
			reason = see(line[:len(line)-1])
		}
		if reason != nil {
			return good, &BreakError{Line: number, Offset: good, Reason: reason}
		}
		if err != nil {
			return good, err
		}
		good += int64(len(line))
	}
}

// follow checks one line as ReadSlice returned it. It leaves errors of reading to
// its caller.
func follow(c *chain, line []byte, offset int64, err error) error {
	switch {
	case err == nil:
	case err == bufio.ErrBufferFull:
		err = errTooLong
	case err == io.EOF:
		err = errTorn
	default:
		return nil
	}
	if hasHole(line, offset) {
		return errHole
	}
	if err != nil {
		return err
	}
	return c.follow(line[:len(line)-1])
}

// sectorSize is the smallest unit that a disk writes.
const sectorSize = 512

// hasHole reports whether a line, which starts at offset and includes its newline if it has one,
// contains data that never reached the disk. Such zeros begin where a write began, or extend to the
// end of a sector or of the file. Other zeros are damage.
func hasHole(line []byte, offset int64) bool {
	start := bytes.IndexByte(line, 0)
	if start < 0 {
		return false
	}
	end := len(line) - len(bytes.TrimLeft(line[start:], "\x00"))
	return start == 0 || end == len(line) || end-start >= sectorSize || end-start > 1 && (offset+int64(end))%sectorSize == 0
}

// scanFile scans a file of dir, compressed or not. The name of the file comes with every
// error.
func scanFile(dir string, f logFile, c *chain, see func(line []byte) error) (good int64, err error) {
	in, err := f.open(dir)
	if err == nil {
		defer in.Close()
		good, err = scan(in, c, see)
	}
	broken, isBreak := errors.AsType[*BreakError](err)
	switch {
	case isBreak:
		broken.File = f.name
		return good, broken
	case isDamage(err):
		return good, &BreakError{File: f.name, Reason: fmt.Errorf("%w: %w", errCorruptGzip, err)}
	}
	if err != nil {
		return good, fmt.Errorf("reading audit file %s: %w", f.name, err)
	}
	return good, nil
}
