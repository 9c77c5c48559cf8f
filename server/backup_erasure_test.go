package server

import (
	"testing"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/wire/admin"
)

// The cluster makes daily backups, and retains them for 30 days. The key was destroyed on day 0.
func TestKeyHeldByBackups(t *testing.T) {
	t.Parallel()
	day := func(n int) time.Time { return time.Date(2026, 1, 1+n, 12, 0, 0, 0, time.UTC) }
	for name, c := range map[string]struct {
		lastBackups []int
		now         int
		ownKey      string
		held        string
		until       int
	}{
		"no backups":            {now: 1, held: admin.Unknown},
		"none since":            {lastBackups: []int{-2, -1, 0}, held: admin.Yes, until: 30},
		"the date stays":        {lastBackups: []int{18, 19, 20}, now: 20, held: admin.Yes, until: 30},
		"expired":               {lastBackups: []int{29, 30, 31}, now: 31, held: admin.No},
		"stalled":               {lastBackups: []int{3, 4, 5}, now: 7, held: admin.Unknown},
		"stalled past the date": {lastBackups: []int{3, 4, 5}, now: 40, held: admin.Unknown},
		"stalled after it":      {lastBackups: []int{31, 32, 33}, now: 40, held: admin.No},
		"two more must follow":  {lastBackups: []int{-2, -1, 40}, now: 40, held: admin.Yes, until: 42},
		"new ones do not count": {lastBackups: []int{29, 30, 31}, now: 31, ownKey: "key", held: admin.Unknown},
	} {
		meta := &fsm.Cluster{Files: &fsm.BackupFiles{OwnKey: c.ownKey}}
		for _, made := range c.lastBackups {
			meta.KeptBackup = &fsm.KeptBackup{Made: day(made).UnixMilli(), Keep: (30 * 24 * time.Hour).Milliseconds()}
			meta.RegularBackups = append(meta.RegularBackups, fsm.RegularBackup{Backup: fsm.BackupMark{Made: meta.KeptBackup.Made}})
		}
		got := keyHeldByBackups(day(0), meta, 24*time.Hour, day(c.now))
		late := got.Until.Sub(day(c.until))
		if got.Held != c.held || got.Until.IsZero() != (c.until == 0) || (c.until != 0 && (late < 0 || late > 2*time.Hour)) {
			t.Errorf("%s: got %+v, want %s until day %d", name, got, c.held, c.until)
		}
	}
}

func TestBackupThatOutlivesItsDateIsNoticed(t *testing.T) {
	t.Parallel()
	const (
		before = "kmsd-37c413d6-3543c0d9-20270103T121713Z-8-67dd2d0229de61a7.backup"
		after  = "kmsd-37c413d6-3543c0d9-20270105T121743Z-extra-16-3918cf84420a17a7.backup"
	)
	destroyed := time.Date(2027, 1, 4, 12, 0, 0, 0, time.UTC)
	for name, c := range map[string]struct {
		listed *[]string
		want   bool
	}{
		"never listed": {nil, true},
		"not deleted":  {&[]string{before, after}, true},
		"deleted":      {&[]string{after, "notes.txt"}, false},
	} {
		if got := mayHaveBackupFrom(destroyed, backupNames{prefix: "kmsd-37c413d6-"}, c.listed); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
