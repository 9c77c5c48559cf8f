package simdisk

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
)

const pageSize = 4096

// An inode is a file or a directory. Its descriptor keeps the content readable after the last name is
// gone, because a power failure can bring the name back.
type inode struct {
	fd    int
	isDir bool

	names      map[string]*inode // a directory's entries on the medium
	namesEpoch int               // of the sync that wrote names

	epoch    int     // counts the syncs that have begun
	unsynced []batch // oldest first
	// lost has the medium's content for pages whose sync failed. Linux marks such pages as clean, so
	// later syncs skip them unless they are written again.
	lost pages
}

// pages maps offsets to the contents of pages. Missing bytes at the end are zeros.
type pages map[int64][]byte

// A batch undoes the changes to a file between the beginnings of two syncs.
type batch struct {
	epoch int
	size  int64
	old   pages
}

func (f *inode) path() string { return descriptorPath(f.fd) }

func descriptorPath(fd int) string { return "/proc/self/fd/" + strconv.Itoa(fd) }

// name returns the last element of the file's path.
func (f *inode) name() string { return filepath.Base(must(os.Readlink(f.path()))) }

// lookup returns the inode at a path, or nil.
func (d *Disk) lookup(path string) *inode {
	var st syscall.Stat_t
	if syscall.Stat(path, &st) != nil {
		return nil
	}
	return d.track(path, &st)
}

// byDescriptor returns an open file's inode and size. The inode is nil for a bad descriptor.
func (d *Disk) byDescriptor(fd int) (*inode, int64) {
	var st syscall.Stat_t
	if syscall.Fstat(fd, &st) != nil {
		return nil, 0
	}
	return d.track(descriptorPath(fd), &st), st.Size
}

func (d *Disk) track(path string, st *syscall.Stat_t) *inode {
	if f := d.inodes[st.Ino]; f != nil {
		return f
	}
	f, mode := &inode{isDir: st.Mode&syscall.S_IFMT == syscall.S_IFDIR}, syscall.O_RDWR
	if f.isDir {
		mode = syscall.O_RDONLY
	}
	f.fd = must(syscall.Open(path, mode, 0))
	d.inodes[st.Ino] = f
	return f
}

// list returns the current entries of a directory, or nil for a file.
func (d *Disk) list(dir *inode) map[string]*inode {
	if !dir.isDir {
		return nil
	}
	names := map[string]*inode{}
	entries, _ := os.ReadDir(dir.path()) // a removed directory is empty
	for _, e := range entries {
		names[e.Name()] = d.lookup(dir.path() + "/" + e.Name())
	}
	return names
}

// dirty saves what is needed to undo a change of the bytes from from to end.
func (f *inode) dirty(from, end, size int64) {
	if n := len(f.unsynced); n == 0 || f.unsynced[n-1].epoch != f.epoch {
		f.unsynced = append(f.unsynced, batch{f.epoch, size, pages{}})
	}
	old := f.unsynced[len(f.unsynced)-1].old
	for at := from - from%pageSize; at < end; at += pageSize {
		if page, ok := f.lost[at]; ok {
			old[at] = page
			delete(f.lost, at)
		} else if _, ok := old[at]; !ok {
			old[at] = f.read(at, min(pageSize, size-at))
		}
	}
}

func (f *inode) read(at, size int64) []byte {
	if size <= 0 {
		return nil
	}
	b := make([]byte, size)
	return b[:must(syscall.Pread(f.fd, b, at))]
}

func (f *inode) size() int64 {
	var st syscall.Stat_t
	check(syscall.Fstat(f.fd, &st))
	return st.Size
}

// beginSync returns the last epoch that the sync covers.
func (f *inode) beginSync() int {
	f.epoch++
	return f.epoch - 1
}

// endSync records a successful sync. names are a directory's entries at its beginning.
func (f *inode) endSync(last int, names map[string]*inode) {
	if f.isDir && last >= f.namesEpoch {
		f.names, f.namesEpoch = names, last
	}
	f.unsynced = slices.DeleteFunc(f.unsynced, func(b batch) bool { return b.epoch <= last })
}

// failSync records a failed sync, which has written none of a file's pages.
func (f *inode) failSync(last int) {
	if f.lost == nil {
		f.lost = pages{}
	}
	for _, b := range slices.Backward(f.unsynced) {
		if b.epoch <= last {
			maps.Copy(f.lost, b.old)
		}
	}
	f.unsynced = slices.DeleteFunc(f.unsynced, func(b batch) bool { return b.epoch <= last })
	for _, b := range f.unsynced { // these pages were written again meanwhile
		for at := range b.old {
			if page, ok := f.lost[at]; ok {
				b.old[at] = page
				delete(f.lost, at)
			}
		}
	}
}

func check(err error) {
	if err != nil {
		panic("simdisk: " + err.Error())
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}
