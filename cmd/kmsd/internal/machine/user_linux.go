package machine

import (
	"errors"
	"os"
	"syscall"

	"github.com/kmsd/kmsd/internal/sys/harden"
)

// become changes the real and effective IDs of all threads. Root remains only as the saved ID, which
// the programs that the process starts do not inherit.
func (u *User) become() (restore func() error, err error) {
	gid := os.Getgid()
	groups, err := os.Getgroups()
	if err != nil {
		return nil, err
	}
	defer harden.Memory() // a change of IDs resets the dumpable flag
	if err := errors.Join(syscall.Setgroups(u.groups), syscall.Setresgid(u.gid, u.gid, -1), syscall.Setresuid(u.uid, u.uid, 0)); err != nil {
		return nil, err
	}
	return func() error {
		defer harden.Memory()
		return errors.Join(syscall.Setresuid(0, 0, 0), syscall.Setresgid(gid, gid, -1), syscall.Setgroups(groups))
	}, nil
}

// AsRoot runs f as root. The process must be root, or within a call of Do that root has made.
func (u *User) AsRoot(f func() error) error {
	before := os.Geteuid()
	if err := syscall.Setresuid(0, 0, 0); err != nil {
		return err
	}
	harden.Memory() // a change of IDs resets the dumpable flag
	defer harden.Memory()
	err := f()
	return errors.Join(err, syscall.Setresuid(before, before, 0))
}
