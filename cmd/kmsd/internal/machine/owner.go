package machine

import (
	"errors"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"

	"github.com/kmsd/kmsd/internal/sys/durable"
	"github.com/kmsd/kmsd/internal/sys/harden"
)

// OwnerOf returns the owner of path if this process runs as root and that is another user, and otherwise nil.
func OwnerOf(path string) *User {
	info, err := os.Stat(path)
	if os.Geteuid() != 0 || err != nil {
		return nil
	}
	stat := info.Sys().(*syscall.Stat_t)
	if stat.Uid == 0 {
		return nil
	}
	id := strconv.Itoa(int(stat.Uid))
	if account, err := user.LookupId(id); err == nil {
		if owner, err := newUser(account); err == nil {
			return owner
		}
	}
	return &User{Name: id, uid: int(stat.Uid), gid: int(stat.Gid), home: "/"}
}

// BecomeOwner makes a process that runs as root continue as the owner of a node's file. It then has the
// node's permissions, and neither it nor an HSM's library can leave files that belong to root.
func BecomeOwner(path string) error {
	owner := OwnerOf(path)
	if owner == nil {
		return nil
	}
	defer harden.Memory() // a change of IDs resets the dumpable flag
	if err := errors.Join(syscall.Setgroups(owner.groups), syscall.Setgid(owner.gid), syscall.Setuid(owner.uid)); err != nil {
		return fmt.Errorf("switching to the owner of %s: %w", path, err)
	}
	return nil
}

// KeepOwner gives a file that root is creating to the owner of a data directory, if that user also owns
// the file's directory. Root then leaves no file there that the service cannot read.
func KeepOwner(f *durable.File, dataDir string) {
	owner, dirOwner := OwnerOf(dataDir), OwnerOf(filepath.Dir(f.Name()))
	if owner != nil && dirOwner != nil && owner.uid == dirOwner.uid {
		_ = f.SetAccess(owner.uid, owner.gid, 0o600) // some file systems refuse, and root can still read the file
	}
}
