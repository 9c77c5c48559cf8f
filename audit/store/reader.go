package store

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sort"
	"strings"
	"time"
)

// A Reader returns the lines of a log in order, whether or not any process is still writing it. It
// is not safe for concurrent use.
//
// It does not verify the chain; see Verify. It skips lines that are not records or whose sequence
// number is damaged, and compressed data with a wrong checksum.
type Reader struct {
	dir   string
	after Mark   // the last line returned; its hash is set only until the reader has found that line
	last  []byte // that line, until the next call

	file    logFile // the current file, or the last one read
	lines   *lines  // reads that file; nil if none is open
	seeking bool    // lines up to and including after are being skipped
	listed  time.Time
}

// A GapError reports that a log continues with line First instead of the line following After. The
// lines in between were deleted or cannot be read.
//
// If First is not greater than After, the log was truncated, for example by a power failure, or was
// started over. Some of the lines from First onward may be the same as before.
type GapError struct{ After, First uint64 }

// Error names both lines.
func (e *GapError) Error() string {
	return fmt.Sprintf("kmsd: the audit log has record %d directly after record %d", e.First, e.After)
}

// NewReader returns a Reader of the lines of the log in dir whose sequence numbers are greater
// than after. It opens nothing yet.
func NewReader(dir string, after uint64) *Reader { return ResumeReader(dir, Mark{Seq: after}) }

// Before returns a sequence number for NewReader, such that the Reader returns all lines of the log
// in dir from time t onward, and possibly some older ones.
func Before(dir string, t time.Time) (after uint64, err error) {
	files, err := listFiles(dir)
	for i, f := range files {
		if i == 0 || !f.created.After(t) {
			after = f.first - 1
		}
	}
	return after, err
}

// ResumeReader returns a Reader that continues after a line that Reader.Mark returned earlier. If
// the log now has a different line at that position, as after a power failure, Next returns a
// *GapError and then the lines from where the two may differ.
func ResumeReader(dir string, after Mark) *Reader {
	return &Reader{dir: dir, after: after, seeking: true}
}

// Next returns the next line without its newline, and its sequence number. The line is valid until
// the next call. The error is io.EOF if there are no more lines yet; Log.Wait waits for more. A
// *GapError is returned once, and the next call returns its line First. Other errors come from the
// file system, and the next call retries.
func (r *Reader) Next() (line []byte, seq uint64, err error) {
	r.last = nil
	for {
		line, err := r.line()
		if err != nil {
			return nil, 0, err
		}
		r.expectContinuation(line)
		line, seq, ok := r.lines.number(line)
		switch {
		case !ok, r.seeking && seq < r.after.Seq:
			r.lines.take(line)
		case r.seeking && seq == r.after.Seq:
			r.seeking = false
			if r.after.Hash != ([32]byte{}) && r.after.Hash != sha256.Sum256(line) {
				if err := r.rereadPrevious(); err != nil {
					return nil, 0, err
				}
				continue
			}
			r.lines.take(line)
		case seq != r.after.Seq+1:
			gap := &GapError{After: r.after.Seq, First: seq}
			r.after, r.seeking = Mark{Seq: seq - 1}, false
			return nil, 0, gap
		default:
			r.lines.take(line)
			r.after, r.last, r.seeking = Mark{Seq: seq}, line, false
			return line, seq, nil
		}
	}
}

// expectContinuation accepts a file's first line if it follows the last one returned, whatever the
// file's name says. A writer appends such lines until it notices that its file was truncated.
func (r *Reader) expectContinuation(line []byte) {
	if r.lines.offset > 0 || r.seeking {
		return
	}
	if seq, _ := lineSeq(line); seq == r.after.Seq+1 {
		r.lines.expect = seq
	}
}

// ChecksummedBefore reports whether the line that Next returned last has passed the checksum of a compressed
// file that was last modified before t.
func (r *Reader) ChecksummedBefore(t time.Time) bool {
	if r.lines == nil || t.IsZero() {
		return false
	}
	if r.lines.checksummed.IsZero() {
		r.lines.checksummed = checksumTime(r.lines.in)
	}
	return !r.lines.checksummed.IsZero() && r.lines.checksummed.Before(t)
}

// checksumTime returns the modification time of a file whose lines have checksums, or else the zero time.
func checksumTime(in io.Reader) time.Time {
	var file *os.File
	switch in := in.(type) {
	case *memberFile:
		file = in.file
	case *blockFile:
		file = in.file
	default:
		return time.Time{}
	}
	info, err := file.Stat()
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}

// Mark returns the line that Next returned last, for ResumeReader. Call it before Next is called
// again; it costs a hash of the line.
func (r *Reader) Mark() Mark {
	if r.last != nil {
		r.after.Hash, r.last = sha256.Sum256(r.last), nil
	}
	return r.after
}

// Close closes the file that is being read. Another call of Next would open it again.
func (r *Reader) Close() error {
	if r.lines == nil {
		return nil
	}
	err := r.lines.in.Close()
	r.lines, r.file, r.seeking = nil, logFile{}, true
	return err
}

// line returns the next line, moving on to the next file if necessary, without consuming it.
func (r *Reader) line() ([]byte, error) {
	for {
		if r.lines == nil {
			if err := r.open(); err != nil {
				return nil, err
			}
		}
		line, err := r.lines.next()
		if err != io.EOF {
			return line, err
		}
		err = r.atEOF()
		if errors.Is(err, fs.ErrNotExist) { // the writer will create the directory again
			err = io.EOF
		}
		if err != nil {
			return nil, err
		}
	}
}

// open opens the file that contains the line r.after, or the file that follows the last one read.
func (r *Reader) open() error {
	for range 3 {
		files, err := listFiles(r.dir)
		if err != nil {
			return err
		}
		i := fileWith(files, r.after.Seq)
		if r.file.name != "" {
			i = r.following(files)
		}
		if i == len(files) {
			return io.EOF
		}
		if err = r.enter(files[i]); !errors.Is(err, fs.ErrNotExist) { // else it was just deleted
			return err
		}
	}
	return io.EOF
}

// following returns the index of the first file after the current one.
func (r *Reader) following(files []logFile) int {
	return sort.Search(len(files), func(i int) bool { return files[i].plain() > r.file.plain() })
}

// fileWith returns the index of the last file that starts at or before a line, or 0.
func fileWith(files []logFile, seq uint64) int {
	return max(0, sort.Search(len(files), func(i int) bool { return files[i].first > seq })-1)
}

// enter starts reading a file.
func (r *Reader) enter(f logFile) error {
	in, err := f.openIntact(r.dir)
	isPlaceholder := errors.Is(err, fs.ErrPermission) && isEmpty(filepath.Join(r.dir, f.name))
	if isDamage(err) || isPlaceholder { // the lines of this file are missing
		in, err = io.NopCloser(strings.NewReader("")), nil
	}
	if err != nil {
		return fmt.Errorf("reading audit file: %w", err)
	}
	if r.lines != nil {
		_ = r.lines.in.Close() // nothing was written
	}
	r.file, r.lines, r.listed = f, &lines{in: in, expect: f.first}, time.Time{}
	if r.seeking && r.after.Seq > f.first {
		if err := r.lines.seek(r.after.Seq); !isDamage(err) { // damage is found again when reading
			return err
		}
	}
	return nil
}

// atEOF handles the end of a file. It returns io.EOF if there is nothing more yet, or nil if the
// caller should read again.
func (r *Reader) atEOF() error {
	if r.lines.closed {
		err := r.lines.in.Close()
		r.lines = nil
		return err
	}
	if r.lines.truncated() {
		if err := r.reread(r.file); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	if changed, err := r.dirChanged(); err != nil || !changed {
		return cmp.Or(err, io.EOF)
	}
	files, err := listFiles(r.dir)
	if err != nil {
		return err
	}
	next := r.following(files)
	switch {
	case next < len(files):
		r.lines.closed = true // read once more: lines may have been added before the next file was created
		return nil
	case next > 0 && files[next-1].plain() != r.file.plain(): // the file is gone
		for _, f := range files {
			if f.created.After(r.file.created) { // the log was started over
				return r.reread(f)
			}
		}
	case r.seeking && r.after.Seq >= r.file.first: // the log ends before that line
		return r.reread(r.file)
	}
	return io.EOF
}

// dirChanged reports whether the directory's files may have changed since the last call.
func (r *Reader) dirChanged() (bool, error) {
	info, err := os.Stat(r.dir)
	if err != nil {
		return false, err
	}
	if info.ModTime().Equal(r.listed) {
		return false, nil
	}
	r.listed = info.ModTime()
	if time.Since(r.listed) < settleTime {
		r.listed = time.Time{}
	}
	return true, nil
}

// reread starts reading a file whose lines differ from those read earlier.
func (r *Reader) reread(f logFile) error {
	r.seeking = false
	return r.enter(f)
}

// rereadPrevious is like reread for the file before the current one. The lines that a crash loses
// are all in one file, and the log may have started another file since.
func (r *Reader) rereadPrevious() error {
	files, err := listFiles(r.dir)
	if err != nil {
		return err
	}
	before := r.file
	for _, f := range files {
		if f.plain() < r.file.plain() {
			before = f
		}
	}
	return r.reread(before)
}
