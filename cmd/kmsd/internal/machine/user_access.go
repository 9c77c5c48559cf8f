package machine

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"
)

// CheckAccess returns an error if one of the paths exists, and u lacks this access to it, as in access(2).
func (u *User) CheckAccess(mode uint32, paths ...string) error {
	paths = slices.DeleteFunc(slices.Clone(paths), func(path string) bool { return !Exists(path) })
	return u.Do(func() error {
		for _, path := range paths {
			if err := unix.Access(path, mode); errors.Is(err, fs.ErrPermission) {
				return fmt.Errorf("%s: %w", path, err)
			}
		}
		return nil
	})
}

// WhyOnlyRoot is CheckAccess for a command that would otherwise stay root. It ignores the paths for which u
// can bring that about: its own files, and those that it reaches through its own links.
func (u *User) WhyOnlyRoot(mode uint32, paths ...string) error {
	isOwnLink := func(info fs.FileInfo) bool { return u.owns(info) && info.Mode()&fs.ModeSymlink != 0 }
	isOwn := func(path string) bool {
		info, err := os.Stat(path)
		return err != nil || u.owns(info) || slices.ContainsFunc(wayTo(path), isOwnLink)
	}
	return u.CheckAccess(mode, slices.DeleteFunc(slices.Clone(paths), isOwn)...)
}

// controls reports whether u may be able to change a file, or a directory on the way to it.
func (u *User) controls(path string) bool {
	resolved, err := filepath.EvalSymlinks(ExistingAncestor(path))
	return err != nil || slices.ContainsFunc(slices.Concat(wayTo(path), wayTo(resolved)), u.mayChange)
}

// wayTo describes a file and the directories above it, as far as they exist. It does not follow a link.
func wayTo(path string) (way []fs.FileInfo) {
	path, _ = filepath.Abs(path) // it fails only without a working directory
	for ; path != filepath.Dir(path); path = filepath.Dir(path) {
		if info, err := os.Lstat(path); err == nil {
			way = append(way, info)
		}
	}
	return way
}

func (u *User) owns(info fs.FileInfo) bool { return int(info.Sys().(*syscall.Stat_t).Uid) == u.uid }

func (u *User) mayChange(info fs.FileInfo) bool {
	group := int(info.Sys().(*syscall.Stat_t).Gid)
	inGroup := group == u.gid || slices.Contains(u.groups, group)
	isWritable := info.Mode()&0o002 != 0 || (inGroup && info.Mode()&0o020 != 0)
	// Writing to these replaces nothing: /tmp, /dev/null and a link are writable for everyone.
	isExempt := info.Mode()&(fs.ModeSticky|fs.ModeDevice|fs.ModeSymlink) != 0
	return u.owns(info) || (isWritable && !isExempt)
}
