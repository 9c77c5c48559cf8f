//go:build bulk

package integration_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

// The limits of a small cloud volume. Linux applies them to reads and to writes separately.
const (
	diskIOPS      = 500
	diskBandwidth = 60_000_000 // bytes per second
)

// A limitedDisk is an ext4 volume, which is slow for the processes in its cgroup.
type limitedDisk struct {
	device string // major:minor
	cgroup string
	// earlierReads are those of the loop device's earlier uses.
	earlierReads int
}

// mountLimitedDisk creates a volume and mounts it at a new directory.
func mountLimitedDisk(t *testing.T, path string) limitedDisk {
	t.Helper()
	must(t, "making a mount point", 0, os.Mkdir(path, 0o700))
	printed(t, ".", "mkfs.ext4", "-q", "-m", "0", path+".img", "8G")
	printed(t, ".", "mount", "-o", "loop", path+".img", path)
	t.Cleanup(func() { _ = unix.Unmount(path, unix.MNT_DETACH) }) // removing the directory reports a failure
	var info unix.Stat_t
	must(t, "preparing a volume", 0, errors.Join(os.Chmod(path, 0o700), os.Remove(filepath.Join(path, "lost+found")), unix.Stat(path, &info)))

	d := limitedDisk{device: fmt.Sprintf("%d:%d", unix.Major(info.Dev), unix.Minor(info.Dev))}
	d.earlierReads = d.reads(t)
	parent, limits := d.cgroupLimits()
	var err error
	d.cgroup, err = os.MkdirTemp(parent, "kmsd-test-")
	must(t, "making a cgroup", d.cgroup, err)
	t.Cleanup(func() { must(t, "removing a cgroup", 0, os.Remove(d.cgroup)) })
	for name, limit := range limits {
		must(t, "limiting a disk", 0, os.WriteFile(filepath.Join(d.cgroup, name), []byte(d.device+" "+limit), 0))
	}
	return d
}

// cgroupLimits returns where to create the cgroup, and its settings by file name, for version 1 or 2 of cgroups.
func (limitedDisk) cgroupLimits() (parent string, limits map[string]string) {
	iops, bandwidth := strconv.Itoa(diskIOPS), strconv.Itoa(diskBandwidth)
	if _, err := os.Stat("/sys/fs/cgroup/blkio"); err != nil {
		return "/sys/fs/cgroup", map[string]string{"io.max": fmt.Sprintf("riops=%[1]s wiops=%[1]s rbps=%[2]s wbps=%[2]s", iops, bandwidth)}
	}
	return "/sys/fs/cgroup/blkio", map[string]string{
		"blkio.throttle.read_iops_device": iops, "blkio.throttle.write_iops_device": iops,
		"blkio.throttle.read_bps_device": bandwidth, "blkio.throttle.write_bps_device": bandwidth,
	}
}

// wrapper returns a command that runs its arguments in the disk's cgroup.
func (d limitedDisk) wrapper() []string {
	return []string{"/bin/sh", "-c", `echo $$ >"$0/cgroup.procs" && exec "$@"`, d.cgroup}
}

// reads returns how many read requests the volume has served.
func (d limitedDisk) reads(t *testing.T) (count int) {
	t.Helper()
	text, err := os.ReadFile("/sys/dev/block/" + d.device + "/stat")
	must(t, "reading a disk's statistics", text, err)
	_, err = fmt.Sscan(string(text), &count)
	must(t, "reading a disk's statistics", text, err)
	return count - d.earlierReads
}

// evictLog removes the running member's raft.db from the page cache, including the pages that it has mapped.
func (m *member) evictLog() error {
	pid, path := m.Cmd.Process.Pid, filepath.Join(m.data, "raft", "raft.db")
	process, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return err
	}
	defer unix.Close(process)
	mappings, err := os.ReadFile(fmt.Sprintf("/proc/%d/maps", pid))
	if err != nil {
		return err
	}
	for line := range strings.Lines(string(mappings)) {
		var start, end uintptr
		if _, err := fmt.Sscanf(line, "%x-%x", &start, &end); err == nil && strings.HasSuffix(line, " "+path+"\n") {
			iovec := [2]uintptr{start, end - start}
			// It fails if the mapping has moved meanwhile. The test counts the disk's reads.
			_, _, _ = unix.Syscall6(unix.SYS_PROCESS_MADVISE, uintptr(process), uintptr(unsafe.Pointer(&iovec)), 1, unix.MADV_PAGEOUT, 0, 0)
		}
	}
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	return unix.Fadvise(int(file.Fd()), 0, 0, unix.FADV_DONTNEED)
}
