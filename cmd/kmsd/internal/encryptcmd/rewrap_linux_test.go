package encryptcmd_test

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestRewrapDoesNotInheritAnACL(t *testing.T) {
	f := newFileFixture(t)
	path := f.write("file", f.encrypt("hello"))
	// Version 2, then the tag, permissions and ID of each entry.
	const acl = "\x02\x00\x00\x00" +
		"\x01\x00\x07\x00\xff\xff\xff\xff" + // user::rwx
		"\x02\x00\x06\x00\xd2\x04\x00\x00" + // user:1234:rw-
		"\x04\x00\x04\x00\xff\xff\xff\xff" + // group::r--
		"\x10\x00\x06\x00\xff\xff\xff\xff" + // mask::rw-
		"\x20\x00\x00\x00\xff\xff\xff\xff" // other::---
	f.must(unix.Setxattr(f.dir, "system.posix_acl_default", []byte(acl), 0))
	f.run("", "rewrap", "--key", "alias/new", path)
	if _, err := unix.Getxattr(path, "system.posix_acl_access", nil); err != unix.ENODATA {
		t.Errorf("reading the file's ACL: got %v, want none", err)
	}
}
