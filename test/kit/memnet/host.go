package memnet

import (
	"testing"
	"time"

	"github.com/kmsd/kmsd/internal/volume"
	"github.com/kmsd/kmsd/test/kit/testhost"
)

// A Clock is a cluster.Clock that follows package time. A node in a bubble needs one, because the
// system's boot clock ignores virtual time.
type Clock struct{ booted time.Time }

// NewClock returns the clock of a machine that booted an hour ago.
func NewClock() Clock { return Clock{time.Now().Add(-time.Hour)} }

// Boot returns the time since the machine booted.
func (c Clock) Boot() time.Duration { return time.Since(c.booted) }

// Wall returns the current time.
func (Clock) Wall() time.Time { return time.Now() }

// EmptyDisk is a cluster.Host.DiskSpace that ignores how full the machine's volumes are.
func EmptyDisk() (free, total uint64) { return 100 << 30, 100 << 30 }

// minFreeMemory is the space that the packages of a run need together, with many threads. Docker's
// /dev/shm has only 64 MB.
const minFreeMemory = 512 << 20

// TempDir is like testhost.ScratchDir, but uses an in-memory file system, where fsync costs nothing, if
// there is one with enough room.
func TempDir(t testing.TB) string {
	t.Helper()
	return tempDirIn(t, "/dev/shm", volume.Measure("/dev/shm").Free)
}

func tempDirIn(t testing.TB, memory string, free uint64) string {
	t.Helper()
	if free < minFreeMemory {
		return testhost.ScratchDir(t)
	}
	dir, err := testhost.TempDirIn(t, memory)
	if err != nil {
		return testhost.ScratchDir(t)
	}
	return dir
}
