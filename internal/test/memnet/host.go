package memnet

import (
	"os"
	"testing"
	"time"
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

// TempDir is like t.TempDir, but uses an in-memory file system if there is one, where fsync costs
// nothing.
func TempDir(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp("/dev/shm", "kmsd-test-")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	return dir
}
