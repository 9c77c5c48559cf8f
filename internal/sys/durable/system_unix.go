//go:build unix

package durable

import (
	"errors"
	"io/fs"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

const (
	// othersPermissions are those that a private file must not have.
	othersPermissions fs.FileMode = 0o077
	// errLockHeld is the error of tryLock for a file that is locked already.
	errLockHeld = unix.EWOULDBLOCK
	// noFollow keeps root from creating the target of a link that a directory's owner has made.
	noFollow = unix.O_NOFOLLOW
)

func tryLock(f *os.File) error {
	for {
		err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
		if !errors.Is(err, unix.EINTR) {
			return err
		}
	}
}

func unlock(f *os.File) error { return unix.Flock(int(f.Fd()), unix.LOCK_UN) }

func syncEntries(dir *os.File) error { return Sync(dir) }

// retryWhileInUse calls f once, because an open file keeps nobody from opening, replacing or removing it.
func retryWhileInUse(f func() error) error { return f() }

// KeepOwner gives the file the owner of the one that it will replace, if this user may.
func (f *File) KeepOwner() {
	if old, err := os.Stat(f.path); err == nil {
		owner := old.Sys().(*syscall.Stat_t)
		_ = os.Lchown(f.Name(), int(owner.Uid), int(owner.Gid)) // only root can give a file away
	}
}
