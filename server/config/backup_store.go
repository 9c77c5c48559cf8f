package config

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/kmsd/kmsd/internal/awss3"
	"github.com/kmsd/kmsd/internal/sys/durable"
)

// BackupStore holds automatic backups, and possibly other files.
type BackupStore interface {
	// List returns the names of the files whose names begin with prefix.
	List(ctx context.Context, prefix string) ([]string, error)
	// Create starts writing a new file.
	Create(ctx context.Context, name string) (BackupFile, error)
	// Open starts reading a file. The error matches fs.ErrPermission if the store is write-only.
	Open(ctx context.Context, name string) (io.ReadCloser, error)
	// Stat returns a file's size in bytes, and a stamp that changes when the file is written.
	// The error matches fs.ErrNotExist if the file is missing.
	Stat(ctx context.Context, name string) (size int64, stamp string, err error)
	// KeyID names the key under which the store has encrypted a file. It returns "" if none is known.
	KeyID(ctx context.Context, name string) (string, error)
	// Remove removes a file.
	Remove(ctx context.Context, name string) error
	// Clear removes partial files that crashes have left behind. It considers the names that begin
	// with prefix, and removes those for which old reports that they are no longer being written.
	Clear(ctx context.Context, prefix string, old func(name string) bool) error
}

// BackupFile is a backup that is being written. It appears under its name when Commit has made it
// durable. Abort discards it, and does nothing after Commit.
type BackupFile interface {
	io.Writer
	Commit() error
	Abort()
	// KeyID is like BackupStore.KeyID after Commit, and needs no read access.
	KeyID() string
}

// Store opens the store that backup.dir names, without contacting it.
func (c *Backup) Store(ctx context.Context) (BackupStore, error) {
	if !c.remote() {
		return backupDir(c.Dir), nil
	}
	s, err := c.env.OpenBucket(ctx, c.Dir)
	return bucket{s, c.env}, err
}

// remote reports whether backups go to a service instead of into a directory.
func (c *Backup) remote() bool { return strings.HasPrefix(c.Dir, awss3.Scheme) }

// Check tests whether the store would accept backups.
func (c *Backup) Check(ctx context.Context) error {
	if c.Dir == "" {
		return nil
	}
	if !c.remote() {
		return backupDir(c.Dir).check(ctx)
	}
	s, err := c.env.OpenBucket(ctx, c.Dir)
	if err != nil {
		return err
	}
	return c.env.AsService(func() error { return s.Check(ctx) })
}

// bucket is a store in S3 or an S3-compatible service.
type bucket struct {
	*awss3.Store
	env *Environment
}

// List implements BackupStore. Of the methods, only this one is also called by commands.
func (b bucket) List(ctx context.Context, prefix string) (names []string, err error) {
	err = b.env.AsService(func() (err error) {
		names, err = b.Store.List(ctx, prefix)
		return err
	})
	return names, err
}

// Create implements BackupStore.
func (b bucket) Create(ctx context.Context, name string) (BackupFile, error) {
	return b.Store.Create(ctx, name), nil
}

// Open implements BackupStore.
func (b bucket) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	content, _, err := b.Get(ctx, name)
	return content, err
}

// backupDir is a store in a directory. A node never creates the directory, because a missing one
// may be a volume that is not mounted.
type backupDir string

// check tests that the directory can be listed and that a file can be created in it.
func (d backupDir) check(ctx context.Context) error {
	if _, err := d.List(ctx, ""); err != nil {
		return err
	}
	f, err := d.Create(ctx, "kmsd-check")
	if err == nil {
		f.Abort()
	}
	return err
}

// List implements BackupStore.
func (d backupDir) List(_ context.Context, prefix string) (names []string, err error) {
	entries, err := os.ReadDir(string(d))
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), prefix) && e.Type().IsRegular() {
			names = append(names, e.Name())
		}
	}
	return names, err
}

// Create implements BackupStore.
func (d backupDir) Create(_ context.Context, name string) (BackupFile, error) {
	f, err := durable.Create(filepath.Join(string(d), name))
	return newFile{f}, err
}

// Open implements BackupStore.
func (d backupDir) Open(_ context.Context, name string) (io.ReadCloser, error) {
	return os.Open(filepath.Join(string(d), name))
}

// Stat implements BackupStore.
func (d backupDir) Stat(_ context.Context, name string) (size int64, stamp string, err error) {
	info, err := os.Stat(filepath.Join(string(d), name))
	if err != nil {
		return 0, "", err
	}
	return info.Size(), info.ModTime().String(), nil
}

// KeyID implements BackupStore.
func (backupDir) KeyID(context.Context, string) (string, error) { return "", nil }

// Remove implements BackupStore.
func (d backupDir) Remove(_ context.Context, name string) error {
	return durable.Remove(filepath.Join(string(d), name))
}

// Clear implements BackupStore.
func (d backupDir) Clear(_ context.Context, prefix string, old func(name string) bool) error {
	entries, err := os.ReadDir(string(d))
	for _, e := range entries {
		final, temporary := durable.Unfinished(e.Name())
		if temporary && e.Type().IsRegular() && strings.HasPrefix(final, prefix) && old(final) {
			err = errors.Join(err, durable.Remove(filepath.Join(string(d), e.Name())))
		}
	}
	return err
}

// newFile is a file whose Commit never overwrites an existing one.
type newFile struct{ *durable.File }

// Commit implements BackupFile.
func (f newFile) Commit() error { return f.CommitNew() }

// KeyID implements BackupFile.
func (newFile) KeyID() string { return "" }
