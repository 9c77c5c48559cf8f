package valuecmd

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// memoryFile returns the path of a read-only file that is on no disk and stays open across exec. Unlike
// /dev/fd/N, the path also works in children that inherit no descriptors.
func memoryFile(content string) (string, error) {
	fd, err := unix.MemfdCreate("kmsd", unix.MFD_CLOEXEC|unix.MFD_ALLOW_SEALING)
	if err != nil {
		return "", err
	}
	f := os.NewFile(uintptr(fd), "memory")
	defer f.Close()
	_, written := f.WriteAt([]byte(content), 0)
	_, sealed := unix.FcntlInt(f.Fd(), unix.F_ADD_SEALS, unix.F_SEAL_WRITE|unix.F_SEAL_GROW|unix.F_SEAL_SHRINK)
	const firstDescriptor = 100 // shell scripts reuse the low ones
	inherited, duplicated := unix.FcntlInt(f.Fd(), unix.F_DUPFD, firstDescriptor)
	process, err := os.Readlink("/proc/self")
	return fmt.Sprintf("/proc/%s/fd/%d", process, inherited), errors.Join(written, sealed, duplicated, err, f.Chmod(0o400))
}
