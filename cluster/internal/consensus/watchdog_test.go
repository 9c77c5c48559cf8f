package consensus

import (
	"testing"
	"time"
)

// stopsAfter returns how long Raft may be unresponsive before the node stops, or 0 if the node
// does not stop within most. progress returns Raft's progress in each second.
func stopsAfter(leads bool, most time.Duration, progress func(second uint64) uint64) time.Duration {
	var s stallTimer
	for t := probeRaftEvery; t <= most; t += probeRaftEvery {
		s.tick(progress(uint64(t / time.Second)))
		if s.stalled >= stallTimeout(leads) {
			return t
		}
	}
	return 0
}

// How long Raft may hang depends on whether another node could lead. Time in which Raft makes
// progress does not count.
func TestRaftStallTimeout(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name     string
		leads    bool
		progress func(second uint64) uint64
		ends     time.Duration // 0 if it does not stop
	}{
		{"leader", true, func(uint64) uint64 { return 7 }, 31 * time.Second},
		{"follower", false, func(uint64) uint64 { return 7 }, 601 * time.Second},
		{"slow progress", true, func(s uint64) uint64 { return s / 25 }, 0},
		{"a snapshot over a slow link", false, func(s uint64) uint64 { return s }, 0},
	} {
		if got := stopsAfter(tt.leads, time.Hour, tt.progress); got != tt.ends {
			t.Errorf("%s: exits after %v, want %v", tt.name, got, tt.ends)
		}
	}
}
