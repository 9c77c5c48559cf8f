package machine

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/internal/sys/durable"
	"github.com/kmsd/kmsd/internal/sys/harden"
)

// OwnerOf returns the owner of path if this process runs as root and that is another user, and otherwise nil.
func OwnerOf(path string) *User { return ownerBy(os.Stat(path)) }

// NodeOwner is OwnerOf for the user who last ran the node in dataDir. That user cannot pass for root by
// removing the node's file, or by replacing it with a link.
func NodeOwner(dataDir string) *User {
	info, err := os.Lstat(cluster.NodeFile(dataDir))
	if err != nil {
		return OwnerOf(dataDir)
	}
	return ownerBy(info, nil)
}

func ownerBy(info fs.FileInfo, err error) *User {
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

// Become makes a process that runs as root continue as u, unless u is nil. It then has the node's
// permissions, and neither it nor an HSM's library can leave files that belong to root.
func (u *User) Become() error {
	if u == nil {
		return nil
	}
	defer harden.Memory() // a change of IDs resets the dumpable flag
	if err := errors.Join(syscall.Setgroups(u.groups), syscall.Setgid(u.gid), syscall.Setuid(u.uid)); err != nil {
		return fmt.Errorf("switching to the user %s: %w", u.Name, err)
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
