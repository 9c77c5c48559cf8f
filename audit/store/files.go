package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kmsd/kmsd/internal/sys/durable"
)

// A file is what the log needs of an open file.
type file interface {
	Write([]byte) (int, error)
	Sync() error
	Close() error
}

// openAppend opens path for appending. If create is set, it creates the file with mode 0600 and
// fails if the file exists.
func openAppend(path string, create bool) (file, error) {
	flags := os.O_WRONLY | os.O_APPEND
	if create {
		flags |= os.O_CREATE | os.O_EXCL
	}
	f, err := os.OpenFile(path, flags, 0o600)
	if err != nil {
		return nil, err
	}
	return osFile{f}, nil
}

type osFile struct{ *os.File }

func (f osFile) Sync() error { return durable.Sync(f.File) }

// errRemoved means that the current file of a copy was displaced.
var errRemoved = errors.New("the file was moved, truncated or deleted while it was in use")

// statOpen describes an open file, or returns nil.
func statOpen(f file) fs.FileInfo {
	s, ok := f.(interface{ Stat() (fs.FileInfo, error) })
	if !ok {
		return nil
	}
	info, _ := s.Stat()
	return info
}

// persist rewrites the first size bytes of a file unchanged, and syncs the file and its directory.
// After a failed fsync, in this process or an earlier one, the kernel marks pages as clean although
// they never reached the disk. Another fsync would succeed, and the records would be lost in the
// next power failure.
func persist(dir, name string, size int64) error {
	f, err := os.OpenFile(filepath.Join(dir, name), os.O_RDWR, 0)
	if err != nil {
		return err
	}
	buf := make([]byte, min(size, 1<<20))
	for at := int64(0); at < size && err == nil; at += int64(len(buf)) {
		buf = buf[:min(size-at, int64(len(buf)))]
		if _, err = f.ReadAt(buf, at); err == nil {
			_, err = f.WriteAt(buf, at)
		}
	}
	if err = errors.Join(err, durable.Sync(f), f.Close()); err != nil {
		return fmt.Errorf("rewriting audit records: %w", err)
	}
	return syncDir(dir)
}

// A logFile names one file of a log: audit-<first sequence number, 20 digits>-<UTC time of
// creation>.jsonl, followed by .gz once the file is compressed, or by .zst for a Mirror's file of
// blocks. Names sort in chain order.
type logFile struct {
	name       string
	first      uint64 // sequence number of the file's first line
	created    time.Time
	compressed bool // with gzip, or in blocks
	blocks     bool
}

const (
	namePrefix   = "audit-"
	nameSuffix   = ".jsonl"
	gzipSuffix   = ".gz"
	blocksSuffix = ".zst"
	nameTime     = "20060102T150405Z"
	seqDigits    = 20
)

func newLogFile(first uint64, created time.Time) logFile {
	return logFile{
		name:    fmt.Sprintf("%s%0*d-%s%s", namePrefix, seqDigits, first, created.UTC().Format(nameTime), nameSuffix),
		first:   first,
		created: created,
	}
}

// plain returns the name that the file had before it was compressed.
func (f logFile) plain() string {
	return strings.TrimSuffix(strings.TrimSuffix(f.name, gzipSuffix), blocksSuffix)
}

// parseLogFile reads a name that newLogFile made, or that of the compressed file.
func parseLogFile(name string) (logFile, bool) {
	plain, blocks := strings.CutSuffix(name, blocksSuffix)
	compressed := blocks
	if !blocks {
		plain, compressed = strings.CutSuffix(name, gzipSuffix)
	}
	middle, ok := strings.CutPrefix(plain, namePrefix)
	if !ok {
		return logFile{}, false
	}
	middle, ok = strings.CutSuffix(middle, nameSuffix)
	if !ok {
		return logFile{}, false
	}
	digits, date, ok := strings.Cut(middle, "-")
	if !ok || len(digits) != seqDigits {
		return logFile{}, false
	}
	first, err := strconv.ParseUint(digits, 10, 64)
	if err != nil {
		return logFile{}, false
	}
	created, err := time.Parse(nameTime, date)
	if err != nil {
		return logFile{}, false
	}
	return logFile{name, first, created, compressed, blocks}, true
}

// syncDir makes the names inside dir durable.
func syncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(durable.Sync(d), d.Close())
}

// lockDir locks the directory exclusively, because two writers would break the chain. The lock is
// released by durable.UnlockAndClose, or when the process exits.
func lockDir(dir string) (*os.File, error) {
	d, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	if err := unix.Flock(int(d.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		return nil, errors.Join(fmt.Errorf("locking audit directory %s (is another process using it?): %w", dir, err), d.Close())
	}
	return d, nil
}
