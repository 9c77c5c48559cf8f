package server

import (
	"slices"
	"testing"
	"time"

	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

func TestHourlyRetention(t *testing.T) {
	t.Parallel()
	const day, month = 24 * 60, 30 * 24 * time.Hour
	s := testkit.Start(t)
	s.Machine.Skip(100)
	at := func(minute int) time.Time { return time.Date(2026, 1, 1, 0, minute, 0, 0, time.UTC) }
	for name, test := range map[string]struct {
		made    []int // in minutes, like now and removed
		now     int
		keep    time.Duration
		paused  bool
		removed []int
	}{
		"the last of each hour stays":        {made: []int{10, 59, 60, 70, 130}, now: 130, keep: month, removed: []int{10, 60}},
		"a change follows a quiet week":      {made: []int{10, 7 * day}, now: 8*day - 1, keep: month},
		"that change is a day old":           {made: []int{10, 7 * day}, now: 8 * day, keep: month, removed: []int{10}},
		"a replaced backup is not the next":  {made: []int{10, 70, 110}, now: day + 100, keep: month, removed: []int{70}},
		"backup.keep ends an hourly backup":  {made: []int{10, 70, 130}, now: 130, keep: 2 * time.Hour, removed: []int{10}},
		"nothing ages while clocks are slow": {made: []int{5, 10, 70}, now: 8 * day, keep: month, paused: true, removed: []int{5}},
	} {
		r := backupRound{cfg: &config.Backup{Keep: test.keep}, state: s.Machine.Snapshot(), now: at(test.now), paused: test.paused}
		for i, minute := range slices.Backward(test.made) {
			r.own = append(r.own, backupEntry{at: at(minute), extra: uint64(i + 1)})
		}
		old, _ := r.expired(nil)
		var removed []int
		for _, b := range old {
			removed = append(removed, test.made[b.extra-1])
		}
		slices.Sort(removed)
		if !slices.Equal(removed, test.removed) {
			t.Errorf("%s: removes %v, want %v", name, removed, test.removed)
		}
	}
}
