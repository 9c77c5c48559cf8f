package durable

import (
	"errors"

	"golang.org/x/sys/unix"
)

// Allocate extends an empty file to size and reserves the disk space for it. The content is
// unspecified.
func (f *File) Allocate(size int64) error {
	err := unix.Fallocate(int(f.tmp.Fd()), 0, 0, size)
	if errors.Is(err, unix.EOPNOTSUPP) {
		return f.fill(size)
	}
	return err
}
