package config

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// BackupTarget describes the storage behind backup.dir.
type BackupTarget struct {
	// OffNodes is set for a bucket and for a directory on a network file system.
	OffNodes bool
	Warnings []string
	// Abandoned warns of old backups that are not deleted automatically. Inspect does not set it.
	Abandoned []string
}

// Inspect determines what storage backup.dir is on. Unknown storage counts as the node's own disk. It
// blocks while a network file system hangs.
func (c *Backup) Inspect(dataDir string) BackupTarget {
	if c.Dir == "" || c.remote() {
		return BackupTarget{OffNodes: c.remote()}
	}
	dir, err := filepath.Abs(c.Dir)
	if err != nil {
		return BackupTarget{}
	}
	if _, _, inside, _ := resolveContainment(dataDir, dir); inside {
		return BackupTarget{Warnings: []string{"backup.dir is inside the data directory: if that directory is lost or wiped, the backups are lost too"}}
	}
	var stat unix.Stat_t
	mounts, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil || unix.Stat(dir, &stat) != nil {
		return BackupTarget{}
	}
	return BackupTarget{OffNodes: onNetwork(string(mounts), uint64(stat.Dev))}
}

// networkFileSystems are the types of Linux file systems that store their data on other machines.
var networkFileSystems = []string{
	"nfs", "nfs4", "cifs", "smb3", "ceph", "afs", "lustre", "beegfs", "gpfs",
	"fuse.sshfs", "fuse.glusterfs", "fuse.ceph-fuse", "fuse.juicefs",
}

// onNetwork reports whether a device is a network file system. Each line of mounts has the device
// in its third field, and the type after a field "-" (proc_pid_mountinfo(5)).
func onNetwork(mounts string, device uint64) bool {
	number := fmt.Sprintf("%d:%d", unix.Major(device), unix.Minor(device))
	for line := range strings.Lines(mounts) {
		mount, source, _ := strings.Cut(line, " - ")
		kind, _, _ := strings.Cut(source, " ")
		if fields := strings.Fields(mount); len(fields) > 2 && fields[2] == number {
			return slices.Contains(networkFileSystems, kind)
		}
	}
	return false
}
