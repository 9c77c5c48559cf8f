package durable

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// lockName is the lock file in a locked directory. It is never removed, because a process that
// locks the old file and one that creates a new file would both hold a lock.
const lockName = "lock"

// ErrLocked is returned by LockDir when another process, or this one, holds the
// lock.
var ErrLocked = errors.New("the directory is in use by another process")

// Lock is an exclusive lock on a directory.
type Lock struct{ f *os.File }

// LockDir locks dir exclusively (flock on its file "lock"), or fails immediately with ErrLocked.
// The kernel releases the lock when the process exits for any reason. The lock is advisory and
// local: it does not exclude another machine that mounts the same network file system.
func LockDir(dir string) (*Lock, error) {
	f, err := os.OpenFile(filepath.Join(dir, lockName), os.O_RDWR|os.O_CREATE|noFollow, FileMode)
	if err != nil {
		return nil, err
	}
	if err := tryLock(f); err != nil {
		_ = f.Close() // nothing was written
		if errors.Is(err, errLockHeld) {
			return nil, fmt.Errorf("%s: %w", dir, ErrLocked)
		}
		return nil, fmt.Errorf("locking %s: %w", dir, err)
	}
	return &Lock{f: f}, nil
}

// Release unlocks the directory. The Lock must not be used afterward.
func (l *Lock) Release() error { return UnlockAndClose(l.f) }

// UnlockAndClose releases a file's flock and closes the file. Closing is not enough while another
// goroutine starts a program, because the child shares the lock until it calls exec.
func UnlockAndClose(f *os.File) error {
	return errors.Join(unlock(f), f.Close())
}
