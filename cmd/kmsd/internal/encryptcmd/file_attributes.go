package encryptcmd

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// maxAttributeSize is Linux's limit for an extended attribute, and for the list of their names.
const maxAttributeSize = 64 << 10

// copyAttributes gives dst the owner, the extended attributes and the mode of src.
func copyAttributes(dst, src *os.File) error {
	info, err := src.Stat()
	if err != nil {
		return err
	}
	owner := info.Sys().(*syscall.Stat_t)
	if err := dst.Chown(int(owner.Uid), int(owner.Gid)); err != nil {
		return fmt.Errorf("cannot keep its owner and group (%w): run the command as root", errors.Unwrap(err))
	}
	if err := copyExtendedAttributes(int(dst.Fd()), int(src.Fd())); err != nil {
		return fmt.Errorf("cannot keep its extended attributes: %w", err)
	}
	return dst.Chmod(info.Mode())
}

// copyExtendedAttributes includes Linux's access control lists and SELinux labels.
func copyExtendedAttributes(dst, src int) error {
	buf := make([]byte, maxAttributeSize)
	n, err := unix.Flistxattr(src, buf)
	if errors.Is(err, unix.ENOTSUP) {
		return nil
	}
	if err != nil {
		return err
	}
	names := strings.FieldsFunc(string(buf[:n]), func(r rune) bool { return r == 0 })
	// The directory's default ACL must not add access. Removing it fails where there is none.
	_ = unix.Fremovexattr(dst, "system.posix_acl_access")
	// Setting user.* needs write permission, which the list in system.* may take away.
	slices.Sort(names)
	for _, name := range slices.Backward(names) {
		if name == "security.ima" || name == "security.evm" { // digests of the old content
			continue
		}
		n, err := unix.Fgetxattr(src, name, buf)
		if err == nil {
			err = unix.Fsetxattr(dst, name, buf[:n], 0)
		}
		if err != nil {
			return fmt.Errorf("%q: %w", name, err)
		}
	}
	return nil
}
