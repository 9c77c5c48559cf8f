//go:build !linux

package durable

// Allocate extends an empty file to size and reserves the disk space for it. The content is
// unspecified.
func (f *File) Allocate(size int64) error { return f.fill(size) }
