package clientcmd

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/kmsd/kmsd/internal/durable"
	"github.com/kmsd/kmsd/internal/safetext"
)

// writebackSize is how much is written before the kernel is asked to start sending it to the disk.
const writebackSize = 8 << 20

// replacement is an owner-only file that takes its path when it is complete and synced. Where the
// system allows, it has no name until then, so that not even a killed process leaves a part of it.
type replacement struct {
	file             *os.File
	path, tempPath   string
	named            bool // whether the file is at tempPath
	written, flushed int64
	// precondition, if not nil, is checked just before the file takes its path.
	precondition func() error
}

func newReplacement(path string) (*replacement, error) {
	return newReplacementWith(createUnnamed, path)
}

// newReplacementWith falls back to a file with a temporary name if unnamed fails.
func newReplacementWith(unnamed func(dir string) (*os.File, error), path string) (*replacement, error) {
	dir, _ := filepath.Split(path) // not filepath.Dir, which would resolve ".." before symbolic links
	r := &replacement{path: path, tempPath: dir + ".kmsd-" + rand.Text() + ".tmp"}
	var err error
	if r.file, err = unnamed(dir + "."); err != nil {
		r.file, err = os.OpenFile(r.tempPath, os.O_WRONLY|os.O_CREATE|os.O_EXCL, durable.FileMode)
		r.named = true
	}
	if err != nil {
		return nil, r.failure(err)
	}
	return r, nil
}

func (r *replacement) Write(p []byte) (int, error) {
	n, err := r.file.Write(p)
	if err != nil {
		return n, r.failure(err)
	}
	r.written += int64(n)
	if pending := r.written - r.flushed; pending >= writebackSize {
		startWriteback(r.file, r.flushed, pending)
		r.flushed = r.written
	}
	return n, nil
}

func (r *replacement) commit(ctx context.Context) error {
	if err := r.file.Sync(); err != nil {
		return r.failure(err)
	}
	// Ctrl-C also kills the program that feeds the input, which then looks complete.
	if ctx.Err() != nil {
		return errInterrupted
	}
	if r.precondition != nil {
		if err := r.precondition(); err != nil {
			return err
		}
	}
	if !r.named {
		if err := linkUnnamed(r.file, r.tempPath); err != nil {
			return r.failure(err)
		}
		r.named = true
	}
	if err := os.Rename(r.tempPath, r.path); err != nil {
		return r.failure(err)
	}
	r.named = false
	// A directory that may be written but not read cannot be synced.
	dir, _ := filepath.Split(r.path)
	if err := durable.SyncDir(dir + "."); err != nil && !errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("%s is complete, but may not survive a crash: %w", safetext.Line(r.path), err)
	}
	return nil
}

func (r *replacement) close() {
	_ = r.file.Close() // it is synced or unwanted
	if r.named {
		_ = os.Remove(r.tempPath) // the command is already failing
	}
}

// failure reports an error under the name that the user knows.
func (r *replacement) failure(err error) error {
	if cause := errors.Unwrap(err); cause != nil {
		err = cause
	}
	return fmt.Errorf("writing %s: %w", safetext.Line(r.path), err)
}
