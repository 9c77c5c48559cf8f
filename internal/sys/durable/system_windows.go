package durable

import (
	"errors"
	"io/fs"
	"os"
	"time"

	"golang.org/x/sys/windows"
)

const (
	// othersPermissions is empty, because a file inherits its folder's access list, which its mode does not show.
	othersPermissions fs.FileMode = 0
	// errLockHeld is the error of tryLock for a file that is locked already.
	errLockHeld = windows.ERROR_LOCK_VIOLATION
	noFollow    = 0

	inUseTimeout  = 2 * time.Second
	inUseInterval = 20 * time.Millisecond
)

func tryLock(f *os.File) error {
	const flags = windows.LOCKFILE_EXCLUSIVE_LOCK | windows.LOCKFILE_FAIL_IMMEDIATELY
	return windows.LockFileEx(windows.Handle(f.Fd()), flags, 0, 1, 0, new(windows.Overlapped))
}

func unlock(f *os.File) error {
	return windows.UnlockFileEx(windows.Handle(f.Fd()), 0, 1, 0, new(windows.Overlapped))
}

// syncEntries does nothing, because Windows does not sync a directory that is open for reading.
func syncEntries(*os.File) error { return nil }

// retryWhileInUse repeats f for a short time while another process, such as a reader or a virus scanner, has its
// file open. Windows reports that as either of two errors.
func retryWhileInUse(f func() error) error {
	deadline := time.Now().Add(inUseTimeout)
	for {
		err := f()
		isInUse := errors.Is(err, windows.ERROR_SHARING_VIOLATION) || errors.Is(err, windows.ERROR_ACCESS_DENIED)
		if !isInUse || time.Now().After(deadline) {
			return err
		}
		time.Sleep(inUseInterval)
	}
}

// KeepOwner does nothing, because the file gets its rights from its folder.
func (*File) KeepOwner() {}
