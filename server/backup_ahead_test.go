package server

import (
	"testing"
	"time"

	"github.com/kmsd/kmsd/fsm"
)

// A backup that is mistaken for an origin is not reported, although it has lost writes.
func TestEarlierOriginMatchesByIndexAndTime(t *testing.T) {
	t.Parallel()
	newestFounding := &fsm.Mark{Index: 30, Time: 300_500}
	marks := []*fsm.Mark{
		{Index: 10, Time: 100_500},
		{Index: 20, Time: 200_500},
		newestFounding,
		{Index: 40, Time: 400_500},
	}
	for _, c := range []struct {
		name   string
		index  uint64
		second int64
		want   bool
	}{
		{"directly before the mark", 19, 150, true},
		{"one entry between it and the mark", 18, 150, true},
		{"two entries between it and the mark", 17, 150, false},
		{"in the second of the previous mark", 18, 100, true},
		{"older than the previous mark", 18, 99, false},
		{"in the second of the mark", 18, 200, true},
		{"newer than the mark", 18, 201, false},
		{"before the first mark", 8, 50, false},
		{"after the newest founding", 38, 350, false},
		{"after the last mark", 48, 450, false},
	} {
		b := backupEntry{at: time.Unix(c.second, 0), position: fsm.Position{Index: c.index}}
		if got := b.isEarlierOrigin(marks, newestFounding); got != c.want {
			t.Errorf("%s: isEarlierOrigin = %v, want %v", c.name, got, c.want)
		}
	}
}
