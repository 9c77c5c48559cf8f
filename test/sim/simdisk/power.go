package simdisk

import (
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"syscall"
)

const sectorSize = 512

// PowerFailure turns the files into what the machine finds after it has lost power. Each directory is
// as it is now, or as it was at its last sync. Each page that was not synced is old, new or torn, and
// each file has one of the lengths since its last sync. No process may use the disk meanwhile.
func (d *Disk) PowerFailure() {
	d.finishMove()
	d.rebuild(d.root, d.survivors(d.lookup(d.root)))
	d.Flush()
}

// Flush makes everything durable, and frees what the disk remembers of removed files.
func (d *Disk) Flush() {
	for _, f := range d.inodes {
		check(syscall.Close(f.fd))
	}
	d.mount()
}

// A tree is a file or a directory that survives a power failure.
type tree struct {
	*inode
	children map[string]tree
}

// survivors chooses what remains below f, and damages the files.
func (d *Disk) survivors(f *inode) tree {
	t := tree{f, map[string]tree{}}
	if !f.isDir {
		f.dropUnsynced()
		return t
	}
	names := f.names
	if rand.N(2) == 0 {
		names = d.list(f)
	}
	for _, name := range slices.Sorted(maps.Keys(names)) {
		t.children[name] = d.survivors(names[name])
	}
	return t
}

// rebuild makes path equal to t.
func (d *Disk) rebuild(path string, t tree) {
	if d.lookup(path) != t.inode {
		check(os.RemoveAll(path))
		if t.isDir {
			check(os.Mkdir(path, 0o700))
		} else {
			check(os.WriteFile(path, t.read(0, t.size()), 0o600))
		}
	}
	if !t.isDir {
		return
	}
	for _, e := range must(os.ReadDir(path)) {
		if _, ok := t.children[e.Name()]; !ok {
			check(os.RemoveAll(filepath.Join(path, e.Name())))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(t.children)) {
		d.rebuild(filepath.Join(path, name), t.children[name])
	}
}

func (f *inode) dropUnsynced() {
	if len(f.unsynced) == 0 && len(f.lost) == 0 {
		return
	}
	loss := []float64{0, 0.5, 0.5, 1, 1}[rand.N(5)]
	size := f.size()
	for _, b := range slices.Backward(f.unsynced) {
		size = f.undo(b, size, loss)
	}
	for at, page := range f.lost {
		f.restore(at, page, 0)
	}
	check(syscall.Ftruncate(f.fd, size))
	f.unsynced, f.lost = nil, nil
}

// undo takes back each change of a batch with the probability loss, and returns the file's length.
func (f *inode) undo(b batch, size int64, loss float64) int64 {
	for _, at := range slices.Sorted(maps.Keys(b.old)) {
		switch {
		case at+pageSize > size && b.size > size: // part of a truncation, which only the length decides
			f.restore(at, b.old[at], 0)
		case rand.Float64() >= loss:
		case loss < 1 && rand.N(2) == 0:
			f.restore(at, b.old[at], sectorSize*rand.N(pageSize/sectorSize))
		default:
			f.restore(at, b.old[at], 0)
		}
	}
	switch {
	case rand.Float64() >= loss:
		return size
	case loss < 1 && size > b.size:
		return b.size + rand.N(size-b.size)
	}
	return b.size
}

// restore puts back a page's old content, except for the first keep bytes.
func (f *inode) restore(at int64, old []byte, keep int) {
	page := make([]byte, pageSize)
	copy(page, old)
	must(syscall.Pwrite(f.fd, page[keep:], at+int64(keep)))
}
