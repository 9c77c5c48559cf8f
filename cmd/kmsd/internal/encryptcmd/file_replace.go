package encryptcmd

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/sys/durable"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// writebackSize is how much is written before the kernel is asked to start sending it to the disk.
const writebackSize = 8 << 20

// replacement is an owner-only file that takes its path when it is complete and synced. Where the
// system allows, it has no name until then, so that not even a killed process leaves a part of it.
type replacement struct {
	file *os.File
	path string // for messages
	// dir is opened once, so that the owner of a part of the path cannot redirect the later steps.
	// It is nil if it may be written but not read. name and tempName are relative to dirFD.
	dir              *os.File
	dirFD            int
	name, tempName   string
	named            bool // whether the file is at tempName
	written, flushed int64
	// precondition, if not nil, is checked just before the file takes its path.
	precondition func() error
	// finish, if not nil, runs before the file is synced.
	finish   func() error
	keepMode bool
}

func newReplacement(path string) (*replacement, error) {
	return newReplacementWith(createUnnamed, path)
}

// newReplacementWith falls back to a file with a temporary name if unnamed fails.
func newReplacementWith(unnamed func(dirFD int, dir string) (*os.File, error), path string) (*replacement, error) {
	dir, name := filepath.Split(path) // not filepath.Dir, which would resolve ".." before symbolic links
	r := &replacement{path: path, dirFD: unix.AT_FDCWD}
	var err error
	if r.dir, err = os.Open(dir + "."); err == nil {
		r.dirFD, dir = int(r.dir.Fd()), ""
	} else if !errors.Is(err, fs.ErrPermission) {
		return nil, r.failure(err)
	}
	r.name, r.tempName = dir+name, dir+".kmsd-"+rand.Text()+".tmp"
	if r.file, err = unnamed(r.dirFD, dir+"."); err != nil {
		r.file, err = createAt(r.dirFD, r.tempName, unix.O_CREAT|unix.O_EXCL)
		r.named = err == nil
	}
	if err != nil {
		r.close()
		return nil, r.failure(err)
	}
	return r, nil
}

func createAt(dirFD int, name string, flags int) (*os.File, error) {
	for {
		fd, err := unix.Openat(dirFD, name, flags|unix.O_WRONLY|unix.O_CLOEXEC, uint32(durable.FileMode))
		if err == nil {
			return os.NewFile(uintptr(fd), name), nil
		}
		if err != unix.EINTR {
			return nil, err
		}
	}
}

// replaces reports whether committing would remove the only name of an open file.
func (r *replacement) replaces(file *os.File) bool {
	var named, opened unix.Stat_t
	if unix.Fstatat(r.dirFD, r.name, &named, unix.AT_SYMLINK_NOFOLLOW) != nil || unix.Fstat(int(file.Fd()), &opened) != nil {
		return false
	}
	return named.Dev == opened.Dev && named.Ino == opened.Ino && named.Nlink <= 1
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
	if r.finish != nil {
		if err := r.finish(); err != nil {
			return err
		}
	}
	if err := r.file.Sync(); err != nil {
		return r.failure(err)
	}
	// Ctrl-C also kills the program that feeds the input, which then looks complete.
	if ctx.Err() != nil {
		return cli.ErrInterrupted
	}
	if r.precondition != nil {
		if err := r.precondition(); err != nil {
			return err
		}
	}
	if !r.named {
		if err := linkUnnamed(r.file, r.dirFD, r.tempName); err != nil {
			return r.failure(err)
		}
		r.named = true
	}
	if err := unix.Renameat(r.dirFD, r.tempName, r.dirFD, r.name); err == unix.EBUSY {
		return fmt.Errorf("%w: a mounted file cannot be replaced, so redirect standard output to it, or mount its directory", r.failure(err))
	} else if err != nil {
		return r.failure(err)
	}
	r.named = false
	if r.dir == nil { // it cannot be synced
		return nil
	}
	if err := r.dir.Sync(); err != nil {
		return fmt.Errorf("%s is complete, but may not survive a crash: %w", safetext.Line(r.path), err)
	}
	return nil
}

func (r *replacement) close() {
	_ = r.file.Close() // it is synced or unwanted
	if r.named {
		_ = unix.Unlinkat(r.dirFD, r.tempName, 0) // the command is already failing
	}
	_ = r.dir.Close() // it was only read, or is nil
}

// failure reports an error under the name that the user knows.
func (r *replacement) failure(err error) error {
	if cause := errors.Unwrap(err); cause != nil {
		err = cause
	}
	return fmt.Errorf("writing %s: %w", safetext.Line(r.path), err)
}
