package store

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
)

// tornSuffix is appended to a file's name to name the file that keeps whatever a crash left after
// its last good line.
const tornSuffix = ".torn"

// A resumePoint is where the next line will be written.
type resumePoint struct {
	chain chain
	name  string // of the file; empty: a new file must be made
	size  int64  // of the file, in bytes
}

// findResumePoint checks the log's newest file and returns where to continue. Anything that a crash
// can leave after the last good line (an unfinished line, or blocks that never reached the disk and
// read as zeros) is moved to a separate file. Any other break is a *BreakError: the file is
// damaged or was modified.
func findResumePoint(dir string, log *slog.Logger) (resumePoint, error) {
	files, err := listFiles(dir)
	if err != nil || len(files) == 0 {
		return resumePoint{}, err
	}
	newest := files[len(files)-1]
	if newest.blocks {
		return resumeBlocks(dir, newest, log)
	}
	if newest.compressed { // the files after it were removed
		last, err := endOf(dir, files)
		return resumePoint{chain: last}, err
	}
	p := resumePoint{chain: chainBefore(newest), name: newest.name}
	p.size, err = scanFile(dir, newest, &p.chain, nil)
	if broken, ok := errors.AsType[*BreakError](err); ok && (broken.Reason == errTorn || broken.Reason == errHole) {
		err = cut(dir, newest, p.size, log)
	}
	if err != nil {
		return resumePoint{}, err
	}
	if p.chain.hashUnknown {
		p.chain, err = endOf(dir, files[:len(files)-1])
	}
	if err == nil && p.size == 0 && p.chain.seq+1 != newest.first {
		err = &BreakError{File: newest.name, Reason: errFirst}
	}
	return p, err
}

// chainBefore returns as much of the chain state before a file as its name reveals.
func chainBefore(f logFile) chain { return chain{seq: f.first - 1, hashUnknown: f.first != 1} }

// endOf returns the chain state after the last of files.
func endOf(dir string, files []logFile) (chain, error) {
	if len(files) == 0 {
		return chain{}, nil
	}
	last := files[len(files)-1]
	c := chainBefore(last)
	if _, err := scanFile(dir, last, &c, nil); err != nil {
		return chain{}, err
	}
	if c.hashUnknown {
		return chain{}, &BreakError{File: last.name, Reason: errEmpty}
	}
	return c, nil
}

// cut copies everything after the first good bytes of a file to the file of the same name with
// tornSuffix, syncs that, and then truncates the original.
func cut(dir string, f logFile, good int64, log *slog.Logger) error {
	path := filepath.Join(dir, f.name)
	in, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return fmt.Errorf("truncating audit file: %w", err)
	}
	defer in.Close()
	out, err := os.OpenFile(path+tornSuffix, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return fmt.Errorf("saving torn audit line: %w", err)
	}
	kept, err := out.Seek(0, io.SeekEnd)
	if err != nil {
		return errors.Join(fmt.Errorf("saving torn audit line: %w", err), out.Close())
	}
	n, err := io.Copy(out, io.NewSectionReader(in, good, 1<<62))
	if err != nil { // do not leave the next attempt with less disk space
		err = errors.Join(err, out.Truncate(kept))
	}
	if err = errors.Join(err, out.Sync(), out.Close(), syncDir(dir)); err != nil {
		return fmt.Errorf("saving torn audit line: %w", err)
	}
	if err := errors.Join(in.Truncate(good), in.Sync()); err != nil {
		return fmt.Errorf("truncating audit file: %w", err)
	}
	log.Warn("audit: moved aside incomplete data that a crash left after the last complete record",
		"file", f.name, "bytes", n, "offset", good, "kept", f.name+tornSuffix)
	return nil
}
