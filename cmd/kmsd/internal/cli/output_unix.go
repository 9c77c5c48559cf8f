//go:build unix

package cli

import (
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"syscall"
)

// otherAccess has the permissions of the users who neither own a file nor are in its group.
const otherAccess fs.FileMode = 0o007

// An outputFile is the part of os.File that ProtectOutput needs.
type outputFile interface {
	Stat() (fs.FileInfo, error)
	Chmod(fs.FileMode) error
}

// ProtectOutput must be called before a new credential is printed. If standard output is a regular file of the
// caller, it removes the access of others. It only warns if the file stays readable, because the output is usually the
// credential's only copy.
func (s *Streams) ProtectOutput() {
	f, ok := s.Raw.(outputFile)
	if !ok {
		return
	}
	info, err := f.Stat()
	if err != nil || !info.Mode().IsRegular() || info.Mode()&otherAccess == 0 {
		return
	}
	if s.isCallers(info) {
		_ = f.Chmod(info.Mode() &^ otherAccess) // some file systems ignore it without an error, so only the result counts
	}
	if info, err = f.Stat(); err == nil && info.Mode()&0o004 != 0 {
		fmt.Fprintln(s.Err, "Warning: every user can read the file that gets this command's credentials. To end that, run: chmod o= FILE")
	}
}

// isCallers reports whether a file belongs to this process's user, or to the one who has run sudo.
func (s *Streams) isCallers(info fs.FileInfo) bool {
	owner := int(info.Sys().(*syscall.Stat_t).Uid)
	return owner == os.Geteuid() || strconv.Itoa(owner) == s.Getenv("SUDO_UID")
}
