package durable

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// SyncDir makes the creation, renaming and removal of files in dir durable. Callers that create
// files without this package call it afterward.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return fmt.Errorf("opening a directory to sync it: %w", err)
	}
	defer d.Close()
	if err := syncEntries(d); err != nil {
		return fmt.Errorf("syncing directory %s: %w", dir, err)
	}
	dirSynced.HitFile(dir)
	return nil
}

// MkdirAll creates dir and any missing parents. Each is durable before the next is created inside
// it. An existing directory keeps its mode.
func MkdirAll(dir string) error {
	dir = filepath.Clean(dir)
	info, err := os.Stat(dir)
	switch {
	case err == nil && info.IsDir():
		return syncExisting(dir)
	case err == nil:
		return &fs.PathError{Op: "mkdir", Path: dir, Err: syscall.ENOTDIR}
	case !errors.Is(err, fs.ErrNotExist):
		return err
	}
	parent := filepath.Dir(dir)
	if err := MkdirAll(parent); err != nil {
		return err
	}
	if err := os.Mkdir(dir, DirMode); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	dirMade.HitFile(dir)
	return SyncDir(parent)
}

// syncExisting makes the entry of an existing directory durable, because the process that created
// it may have died before syncing. The directories above were synced before this one was created.
// A parent that this user cannot read, or whose file system is read-only, has no new entry.
func syncExisting(dir string) error {
	err := SyncDir(filepath.Dir(dir))
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS) || errors.Is(err, syscall.EINVAL) {
		return nil
	}
	return err
}

// Rename moves a file or directory to a new path on the same file system. Its content must already
// be durable. A file at the new path is replaced, and a directory can replace an empty directory.
func Rename(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	fileMoved.HitFile(to)
	// Sync the new entry first. If the second sync is lost, both names exist, which is better than
	// neither.
	if err := SyncDir(filepath.Dir(to)); err != nil {
		return err
	}
	if filepath.Dir(from) == filepath.Dir(to) {
		return nil
	}
	return SyncDir(filepath.Dir(from))
}
