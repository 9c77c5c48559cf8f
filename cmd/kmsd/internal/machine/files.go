package machine

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/kmsd/kmsd/internal/sys/durable"
)

// unchanged is the user or group ID that chown leaves as it is.
const unchanged = -1

// Exists reports whether there is anything at path. If that is unknown, it reports true.
func Exists(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// ExistingAncestor returns path or, if it does not exist yet, the directory below which it will be created.
func ExistingAncestor(path string) string {
	path = filepath.Clean(path)
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) || path == filepath.Dir(path) {
		return path
	}
	return ExistingAncestor(filepath.Dir(path))
}

// CreatePublicFile creates a file that everyone can read. Like the other functions that create files, it
// creates missing directories, leaves an existing file alone, and never leaves a partial file.
func CreatePublicFile(path string, data []byte) error {
	return createFile(path, data, 0o644, unchanged, unchanged)
}

// CreateRootFile creates a file that only the current user can read.
func CreateRootFile(path string, data []byte) error {
	return createFile(path, data, 0o600, unchanged, unchanged)
}

// CreateReadable creates a file that u can read but not change.
func (u *User) CreateReadable(path string, data []byte) error {
	return createFile(path, data, 0o640, unchanged, u.gid)
}

// CreatePrivate creates a file that belongs to u.
func (u *User) CreatePrivate(path string, data []byte) error {
	return createFile(path, data, 0o600, u.uid, u.gid)
}

func createFile(path string, data []byte, mode fs.FileMode, uid, gid int) error {
	if Exists(path) {
		return nil
	}
	if err := makeDir(filepath.Dir(path), 0o755, unchanged, unchanged); err != nil {
		return err
	}
	f, err := durable.Create(path)
	if err != nil {
		return err
	}
	defer f.Abort()
	if _, err := f.Write(data); err != nil {
		return err
	}
	if err := setAccess(f.Name(), mode, uid, gid); err != nil {
		return err
	}
	return f.CommitNew()
}

// setAccess sets the mode and owner of path, which must not be a symbolic link.
func setAccess(path string, mode fs.FileMode, uid, gid int) error {
	f, err := os.OpenFile(path, os.O_RDONLY|unix.O_NOFOLLOW, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := f.Chown(uid, gid); err != nil {
		return err
	}
	return f.Chmod(mode)
}

// MakeDir creates a directory that belongs to u. It also gives u an empty directory that belongs to
// root alone, such as a new mount point, and leaves any other directory as it is.
func (u *User) MakeDir(dir string) error {
	var stat unix.Stat_t
	if err := unix.Lstat(dir, &stat); err != nil {
		return makeDir(dir, 0o700, u.uid, u.gid)
	}
	if isEmpty(dir) && stat.Uid == 0 && stat.Mode&0o022 == 0 {
		// A network file system may refuse this. The caller finds out when it writes as u.
		_ = setAccess(dir, 0o700, u.uid, u.gid)
	}
	return nil
}

// isEmpty reports whether dir is empty. It first calls RemoveLostAndFound.
func isEmpty(dir string) bool {
	if RemoveLostAndFound(dir) != nil {
		return false
	}
	entries, err := os.ReadDir(dir)
	return err == nil && len(entries) == 0
}

// RemoveLostAndFound empties a directory that has only the empty lost+found of a new file system, which
// fsck creates again if it needs one. It leaves any other directory as it is.
func RemoveLostAndFound(dir string) error {
	entries, _ := os.ReadDir(dir) // the caller reports a directory that it cannot use
	if len(entries) != 1 || entries[0].Name() != "lost+found" {
		return nil
	}
	path := filepath.Join(dir, entries[0].Name())
	err := unix.Rmdir(path)
	if errors.Is(err, unix.ENOTEMPTY) {
		return fmt.Errorf("%s is not empty, and may have files of an earlier node: move it off the volume, or delete it", path)
	}
	if err != nil {
		return &fs.PathError{Op: "remove", Path: path, Err: err}
	}
	return nil
}

// makeDir creates a directory under a temporary name, so that it never exists with another mode or owner.
func makeDir(dir string, mode fs.FileMode, uid, gid int) error {
	if Exists(dir) {
		return nil
	}
	if err := makeDir(filepath.Dir(dir), 0o755, unchanged, unchanged); err != nil {
		return err
	}
	temporary, err := os.MkdirTemp(filepath.Dir(dir), ".kmsd-")
	if err != nil {
		return err
	}
	defer os.Remove(temporary)
	if err := setAccess(temporary, mode, uid, gid); err != nil {
		return err
	}
	return durable.Rename(temporary, dir)
}

// Lock creates dir if it is missing, and keeps other processes from locking it until unlock is called.
func Lock(dir string) (unlock func() error, err error) {
	if err := makeDir(dir, 0o755, unchanged, unchanged); err != nil {
		return nil, err
	}
	f, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		return nil, errors.Join(fmt.Errorf("another kmsd setup may be running: locking %s: %w", dir, err), f.Close())
	}
	return func() error { return durable.UnlockAndClose(f) }, nil
}
