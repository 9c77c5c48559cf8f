package store

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// A Summary describes the part of a log that Verify found intact.
type Summary struct {
	Files int // files that belong to the log
	// First is the sequence number of the first record: 1, unless older ones were deleted;
	// 0 for an empty log.
	First   uint64
	Records uint64 // the last record's sequence number: how many there ever were
	Head    string // SHA-256 of the last line, hex; 64 zeros for an empty log
	// Torn is the length of an unfinished last line or block, in bytes: a crash leaves one,
	// and so does reading while the log is being written. Open removes it.
	Torn int64
}

// Verify reads every file of the log in dir and checks the chain from its first line. If that is
// not line 1, a retention record must state that the earlier lines were deleted (Config.Keep). The
// error is a *BreakError for the first break, and the summary then covers the lines before it.
// Verify continues with the next file, and joins further breaks to the error, so that old damage
// hides no later change. It may run while a Log is open.
//
// It cannot detect that the newest records are missing or that the last one was changed; see
// VerifyAfter.
func Verify(dir string) (Summary, error) { return VerifyAfter(dir) }

// A Mark is a checkpoint of a log: a record's sequence number and the SHA-256 of its line, as
// Log.Head and Summary report them for the last record. If it is stored elsewhere, it can later
// prove that no record up to it has been changed or truncated.
type Mark struct {
	Seq  uint64 // 0: none
	Hash [32]byte
}

// MarkOf returns the mark of a line, given without its newline. ok is false if the line is not a
// log record.
func MarkOf(line []byte) (m Mark, ok bool) {
	seq, ok := lineSeq(line)
	return Mark{seq, sha256.Sum256(line)}, ok
}

// VerifyAfter is like Verify, but also checks the log against earlier marks. The log must still
// contain each marked record, or start directly after it if retention has deleted it.
func VerifyAfter(dir string, marks ...Mark) (sum Summary, err error) {
	for range 3 {
		if sum, err = verify(dir, marks); !errors.Is(err, fs.ErrNotExist) {
			break
		} // otherwise retention deleted a file meanwhile, so start again
	}
	return sum, err
}

func verify(dir string, marks []Mark) (Summary, error) {
	files, err := readFiles(dir)
	if err == nil && len(files) == 0 && slices.ContainsFunc(marks, func(m Mark) bool { return m.Seq > 0 }) {
		err = &BreakError{File: dir, Reason: errCut}
	}
	if err != nil || len(files) == 0 {
		return (Summary{}).at(new(chain)), err
	}
	c := chainBefore(files[0])
	seen := startChecker{files: map[uint64][32]byte{}, marks: marks}
	seen.announced = isMirror(dir)
	seen.mirror = seen.announced
	var sum Summary
	var breaks []error
	for i, f := range files {
		if f.first != c.seq+1 {
			breaks, c = append(breaks, &BreakError{File: f.name, Reason: errFirst}), chainBefore(f)
		}
		torn, err := seen.verifyFile(dir, f, &c, i == len(files)-1)
		if len(breaks) == 0 {
			sum = Summary{Files: i + 1, First: seen.first, Torn: torn}.at(&c)
		}
		if err == nil {
			continue
		}
		breaks = append(breaks, err)
		if i == len(files)-1 || !errors.As(err, new(*BreakError)) {
			return sum, joinBreaks(breaks)
		}
		c = chainBefore(files[i+1])
	}
	if files[0].first != 1 && !seen.announced {
		if len(breaks) == 0 {
			sum = Summary{}
		}
		breaks = append(breaks, &BreakError{File: files[0].name, Reason: errFirst})
	}
	for _, m := range marks {
		if err := m.check(seen.first, &c); err != nil {
			return sum, joinBreaks(append(breaks, &BreakError{File: files[len(files)-1].name, Reason: err}))
		}
	}
	return sum, joinBreaks(breaks)
}

// joinBreaks is errors.Join, but does not wrap a single error.
func joinBreaks(breaks []error) error {
	if len(breaks) == 1 {
		return breaks[0]
	}
	return errors.Join(breaks...)
}

// verifyFile checks the next file. Only the newest may have a torn end, whose length it returns.
func (b *startChecker) verifyFile(dir string, f logFile, c *chain, newest bool) (int64, error) {
	b.files[f.first] = [32]byte{}
	good, err := scanFile(dir, f, c, b.see)
	if newest && !f.compressed && errors.Is(err, errTorn) {
		return bytesAfter(dir, f, good)
	}
	if torn, ok := errors.AsType[tornBlockError](err); ok && newest {
		return int64(torn), nil
	}
	return 0, err
}

// These are the ways in which a log can contradict a Mark.
var (
	errOtherMark = errors.New("an earlier record differs from the one that the log had before")
	errCut       = errors.New("the newest records are missing: the log was truncated")
	errOldMark   = errors.New("the record to compare and later ones were deleted, so the log cannot be verified against it")
)

// check compares a mark with the first and last lines of a log. The lines in between have already
// been compared with it.
func (m Mark) check(first uint64, last *chain) error {
	switch {
	case m.Seq == 0:
		return nil
	case m.Seq > last.seq:
		return errCut
	case m.Seq == last.seq && m.Hash != last.hash:
		return errOtherMark
	case m.Seq+1 < first:
		return errOldMark
	}
	return nil
}

func (s Summary) at(c *chain) Summary {
	s.Records, s.Head = c.seq, hex.EncodeToString(c.hash[:])
	return s
}

// bytesAfter returns how many bytes of a file follow offset.
func bytesAfter(dir string, f logFile, offset int64) (int64, error) {
	info, err := os.Stat(filepath.Join(dir, f.name))
	if err != nil {
		return 0, fmt.Errorf("reading audit file: %w", err)
	}
	return info.Size() - offset, nil
}
