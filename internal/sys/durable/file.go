package durable

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/kmsd/kmsd/internal/sys/bounded"
	"github.com/kmsd/kmsd/internal/sys/failpoint"
)

// The failpoints at which a test can kill the process.
var (
	fileSynced  = failpoint.New("file synced")
	fileInPlace = failpoint.New("file in place")
	fileMoved   = failpoint.New("file moved")
	fileRemoved = failpoint.New("file removed")
	dirMade     = failpoint.New("directory made")
	dirSynced   = failpoint.New("directory synced")
)

// tempMark is part of the name of every temporary file: ".<name>.tmp-<random>".
const tempMark = ".tmp-"

// File is a file under construction. It has a temporary name beside its final
// one until Commit or CommitNew. It belongs to one goroutine.
type File struct {
	tmp   *os.File
	paced Paced
	path  string
}

// Create starts a new file for path. Nothing is visible there before Commit. The caller must finish
// with Commit, CommitNew or Abort. Deferring Abort is always safe.
func Create(path string) (*File, error) {
	tmp, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+tempMark+"*")
	if err != nil {
		return nil, fmt.Errorf("creating a temporary file: %w", err)
	}
	return &File{tmp: tmp, paced: Paced{To: tmp, Sync: func() error { return Sync(tmp) }}, path: path}, nil
}

// Reserve creates an empty temporary file next to path and returns its name. It is for callers that
// write a file by name, sync it, and move it to path with Rename. RemoveTemporary deletes the file
// if a crash leaves it behind.
func Reserve(path string) (string, error) {
	f, err := Create(path)
	if err != nil {
		return "", err
	}
	return f.tmp.Name(), f.tmp.Close()
}

// Name returns the temporary name under which what was written can be read.
func (f *File) Name() string { return f.tmp.Name() }

// SetAccess replaces the default, which gives only this user access.
func (f *File) SetAccess(uid, gid int, mode fs.FileMode) error {
	if err := f.tmp.Chown(uid, gid); err != nil {
		return err
	}
	return f.tmp.Chmod(mode)
}

// Write appends p.
func (f *File) Write(p []byte) (int, error) { return f.paced.Write(p) }

// fill writes random data, which no file system can compress.
func (f *File) fill(size int64) error {
	_, err := io.CopyN(f, rand.Reader, size)
	return err
}

// Commit makes the file durable and moves it to its path, replacing any existing file. If the final
// directory sync fails, the new content may be visible but not yet durable.
func (f *File) Commit() error { return f.commit(os.Rename) }

// CommitNew is like Commit, but if the path exists, it leaves the existing file untouched and
// returns an error that matches fs.ErrExist.
func (f *File) CommitNew() error { return f.commit(os.Link) }

func (f *File) commit(publish func(from, to string) error) error {
	defer f.Abort()
	if err := Sync(f.tmp); err != nil {
		return fmt.Errorf("syncing %s: %w", f.path, err)
	}
	fileSynced.HitFile(f.path)
	if err := f.tmp.Close(); err != nil {
		return fmt.Errorf("closing %s: %w", f.path, err)
	}
	if err := retryWhileInUse(func() error { return publish(f.tmp.Name(), f.path) }); err != nil {
		return fmt.Errorf("publishing %s: %w", f.path, err)
	}
	fileInPlace.HitFile(f.path)
	return SyncDir(filepath.Dir(f.path))
}

// Abort drops the temporary file. After Commit it has nothing to do.
func (f *File) Abort() {
	// Errors are ignored: nothing depends on the temporary file, and RemoveTemporary deletes
	// leftovers.
	_ = f.tmp.Close()
	_ = os.Remove(f.tmp.Name())
}

// WriteFile replaces the file at path, or creates it, with data.
func WriteFile(path string, data []byte) error {
	return writeFile(path, data, (*File).Commit)
}

// CreateFile writes data to a new file at path. If the path exists, it leaves the existing file
// untouched and returns an error that matches fs.ErrExist.
func CreateFile(path string, data []byte) error {
	return writeFile(path, data, (*File).CommitNew)
}

func writeFile(path string, data []byte, commit func(*File) error) error {
	f, err := Create(path)
	if err != nil {
		return err
	}
	defer f.Abort()
	if _, err := f.Write(data); err != nil {
		return fmt.Errorf("writing %s: %w", path, err)
	}
	return commit(f)
}

// Remove deletes the file or empty directory at path. A missing path is not an error.
func Remove(path string) error {
	err := retryWhileInUse(func() error { return os.Remove(path) })
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	fileRemoved.HitFile(path)
	return SyncDir(filepath.Dir(path))
}

// RemoveTemporary deletes the temporary files that a crash left in dir. Only the
// process that holds the lock of the data directory may call it, before it
// writes anything.
func RemoveTemporary(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if _, temporary := Unfinished(e.Name()); !temporary || !e.Type().IsRegular() {
			continue
		}
		if err := os.Remove(filepath.Join(dir, e.Name())); err != nil {
			return err
		}
	}
	return nil
}

// Unfinished reports whether name is that of a temporary file, and returns the file's intended
// final name.
func Unfinished(name string) (final string, temporary bool) {
	final, hidden := strings.CutPrefix(name, ".")
	at := strings.LastIndex(final, tempMark)
	if !hidden || at < 0 {
		return "", false
	}
	return final[:at], true
}

// ErrNotPrivate is returned if a file is not a regular file, or if anyone but its owner can read or
// write it.
var ErrNotPrivate = errors.New("not a regular file that only its owner may read and write (mode 0600)")

// ReadPrivate returns the content of the file at path, at most limit bytes. It
// fails with ErrNotPrivate when the group or others have any permission on it,
// before it reads anything.
func ReadPrivate(path string, limit int64) ([]byte, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() { // opening a pipe would wait for a writer
		return nil, fmt.Errorf("%s: %w", path, ErrNotPrivate)
	}
	var f *os.File
	err = retryWhileInUse(func() (err error) {
		f, err = os.Open(path)
		return err
	})
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if info, err = f.Stat(); err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() || info.Mode().Perm()&othersPermissions != 0 {
		return nil, fmt.Errorf("%s: %w", path, ErrNotPrivate)
	}
	data, err := bounded.ReadAll(f, int(limit))
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", path, err)
	}
	return data, nil
}
