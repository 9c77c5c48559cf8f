package testhost

import (
	"os"
	"sync"
	"testing"

	"github.com/kmsd/kmsd/internal/sys/durable"
	"github.com/kmsd/kmsd/internal/volume"
)

// maxTempPath leaves room for a node's directories in the 103 bytes of a Unix socket's path.
const maxTempPath = 20

// nodeBytes is the disk space that the nodes of concurrent tests may fill.
const nodeBytes = 1 << 30

// TempRoot returns the system's temporary directory, or /tmp if its path is too long for sockets below it.
func TempRoot() string {
	if len(os.TempDir()) > maxTempPath {
		return "/tmp"
	}
	return os.TempDir()
}

// SocketDir is like t.TempDir, but its path is short enough for Unix sockets.
func SocketDir(t testing.TB) string {
	t.Helper()
	dir, err := TempDirIn(t, TempRoot())
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// NodeDir is SocketDir for nodes in other processes, which see the real free space. They keep no copies
// of audit logs on a nearly full disk, so the directory is then in memory.
func NodeDir(t testing.TB) string {
	t.Helper()
	for _, parent := range []string{TempRoot(), "/dev/shm"} {
		room := volume.Measure(parent)
		if room.Free < room.Needs(volume.StopCopies)+nodeBytes {
			continue
		}
		if dir, err := TempDirIn(t, parent); err == nil {
			return dir
		}
	}
	Lacks(t, "more free space in "+TempRoot())
	return ""
}

var (
	tempMu   sync.Mutex
	tempDirs = map[testing.TB][]func() error{} // guarded by tempMu: each function removes one
)

// TempDirIn is like t.TempDir, with another parent directory.
func TempDirIn(t testing.TB, parent string) (string, error) {
	dir, err := os.MkdirTemp(parent, "kmsd-test-")
	if err != nil {
		return "", err
	}
	removeLast(t, func() error { return os.RemoveAll(dir) })
	return dir, nil
}

// ScratchDir is SocketDir for nodes in this process, which then do not wait for the disk.
func ScratchDir(t testing.TB) string {
	t.Helper()
	dir, remove, err := durable.Scratch(TempRoot(), "kmsd-test-")
	if err != nil {
		t.Fatal(err)
	}
	removeLast(t, remove)
	return dir
}

// removeLast registers the removal of a directory. Cleanups run in reverse order, so a test's first call
// registers the removal of all its directories, including those of t.TempDir. A directory that a running
// cluster gets later thus outlives the cluster.
func removeLast(t testing.TB, remove func() error) {
	tempMu.Lock()
	defer tempMu.Unlock()
	if tempDirs[t] == nil {
		t.TempDir()
		t.Cleanup(func() { removeTempDirs(t) })
	}
	tempDirs[t] = append(tempDirs[t], remove)
}

func removeTempDirs(t testing.TB) {
	tempMu.Lock()
	removals := tempDirs[t]
	delete(tempDirs, t)
	tempMu.Unlock()
	for _, remove := range removals {
		if err := remove(); err != nil {
			t.Error(err)
		}
	}
}
