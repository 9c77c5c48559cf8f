package encryptcmd

import (
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// createUnnamed creates a file in dir that disappears when it is closed, unless linkUnnamed names it.
// That needs /proc and a file system with O_TMPFILE.
func createUnnamed(dirFD int, dir string) (*os.File, error) {
	file, err := createAt(dirFD, dir, unix.O_TMPFILE)
	if err != nil {
		return nil, err
	}
	if _, err := os.Stat(procPath(file)); err != nil {
		_ = file.Close() // it is empty
		return nil, err
	}
	return file, nil
}

func linkUnnamed(file *os.File, dirFD int, name string) error {
	return unix.Linkat(unix.AT_FDCWD, procPath(file), dirFD, name, unix.AT_SYMLINK_FOLLOW)
}

func procPath(file *os.File) string { return "/proc/self/fd/" + strconv.Itoa(int(file.Fd())) }

// startWriteback starts writing a range to the disk, which leaves less for the final sync. That sync
// reports any error.
func startWriteback(file *os.File, offset, length int64) {
	if conn, err := file.SyscallConn(); err == nil {
		_ = conn.Control(func(fd uintptr) { _ = unix.SyncFileRange(int(fd), offset, length, unix.SYNC_FILE_RANGE_WRITE) })
	}
}
