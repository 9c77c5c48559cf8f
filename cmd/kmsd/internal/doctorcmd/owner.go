package doctorcmd

import (
	"errors"
	"fmt"
	"os"
	"os/user"
	"strconv"
	"syscall"

	"github.com/kmsd/kmsd/internal/sys/harden"
)

// becomeOwner makes a process that runs as root continue as the owner of the data directory. The checks
// then have the node's permissions, and neither they nor an HSM's library can leave files that belong
// to root.
func becomeOwner(dir string) error {
	info, err := os.Stat(dir)
	if os.Geteuid() != 0 || err != nil {
		return nil
	}
	owner := info.Sys().(*syscall.Stat_t)
	if owner.Uid == 0 {
		return nil
	}
	defer harden.Memory() // a change of IDs resets the dumpable flag
	gid, groups := groupsOf(int(owner.Uid), int(owner.Gid))
	if err := errors.Join(syscall.Setgroups(groups), syscall.Setgid(gid), syscall.Setuid(int(owner.Uid))); err != nil {
		return fmt.Errorf("switching to the owner of %s: %w", dir, err)
	}
	return nil
}

// groupsOf returns a user's primary and supplementary groups, or only dirGroup for a user without an
// account.
func groupsOf(uid, dirGroup int) (primary int, all []int) {
	account, err := user.LookupId(strconv.Itoa(uid))
	if err != nil {
		return dirGroup, nil
	}
	if primary, err = strconv.Atoi(account.Gid); err != nil {
		return dirGroup, nil
	}
	ids, _ := account.GroupIds() // without them, a check fails that would otherwise pass
	for _, id := range ids {
		if gid, err := strconv.Atoi(id); err == nil {
			all = append(all, gid)
		}
	}
	return primary, all
}

// giveToCaller gives a new file to the user who has run sudo, who could otherwise not read it.
func giveToCaller(f *os.File, getenv func(string) string) {
	uid, uidErr := strconv.Atoi(getenv("SUDO_UID"))
	gid, gidErr := strconv.Atoi(getenv("SUDO_GID"))
	if os.Geteuid() == 0 && uidErr == nil && gidErr == nil {
		_ = f.Chown(uid, gid) // some file systems refuse, and root can still read the file
	}
}
