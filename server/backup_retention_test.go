package server

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// The cluster retains its backups for 30 days. A secret destroyed on the first day, by log entry
// 100, remains in a backup for as long as an earlier backup exists.
func TestHeldByBackups(t *testing.T) {
	t.Parallel()
	first := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	day := func(n int) time.Time { return first.AddDate(0, 0, n) }
	destroyed := &fsm.Erasure{Time: first.UnixMilli()}
	destroyed.ModIndex = 100
	// newest describes daily backups, whose log indexes are 10 apart.
	newest := func(made time.Time, index uint64) *fsm.Cluster {
		c := &fsm.Cluster{KeptBackup: &fsm.KeptBackup{Made: made.UnixMilli(), Keep: (30 * 24 * time.Hour).Milliseconds(), Index: index}}
		c.ClusterVersion = fsm.NewestVersion
		for ago := 2; ago >= 0; ago-- {
			mark := fsm.BackupMark{Made: made.AddDate(0, 0, -ago).UnixMilli(), Index: index - uint64(10*ago)}
			c.RegularBackups = append(c.RegularBackups, fsm.RegularBackup{Backup: mark})
		}
		return c
	}
	for name, c := range map[string]struct {
		destroyed *fsm.Erasure
		newest    *fsm.Cluster
		now       time.Time
		held      bool
		until     time.Time // excluding the hour that its removal may take
	}{
		"nothing was destroyed":              {nil, newest(day(1), 101), day(2), false, time.Time{}},
		"the cluster makes no backups":       {destroyed, &fsm.Cluster{}, day(2), false, time.Time{}},
		"a newer one was made":               {destroyed, newest(day(1), 101), day(2), true, day(30)},
		"all of before are gone":             {destroyed, newest(day(30), 900), day(31), false, time.Time{}},
		"two more must follow":               {destroyed, newest(day(40), 101), day(40), true, day(42)},
		"none since":                         {destroyed, newest(day(-1), 99), day(2), true, day(29)},
		"none since, and the last one stays": {destroyed, newest(day(-1), 99), day(31), true, time.Time{}},
	} {
		got := heldByBackups(c.destroyed, c.newest, 24*time.Hour, c.now)
		if (got != nil) != c.held {
			t.Errorf("%s: got %+v", name, got)
			continue
		}
		if c.until.IsZero() {
			if got != nil && !got.Until.IsZero() {
				t.Errorf("%s: until %v", name, got.Until)
			}
		} else if late := got.Until.Sub(c.until); late < 0 || late > time.Hour {
			t.Errorf("%s: until %v, want %v", name, got.Until, c.until)
		}
	}
}

func TestRetentionAcrossAJump(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const jump = 1000 * 24 * time.Hour
		c := backupSettings(t, t.TempDir())
		c.Backup.Keep = 30 * 24 * time.Hour
		initCluster(t, c)
		n := openBackupNode(t, c)
		n.pass(90 * time.Minute)
		n.wantFiles("before the jump", 5, 0)
		before := n.clock.Wall()
		n.clock.ahead.Add(int64(jump))
		n.pass(time.Minute)
		files, _ := n.wantFiles("after the jump", 5, 0)
		n.want("after the jump", 0)
		if got := n.retentionTime(); got.Sub(before) > time.Hour {
			t.Errorf("audit files expire by %v", got)
		}

		if err := os.Truncate(filepath.Join(c.Backup.Dir, files[1]), 100); err != nil {
			t.Fatal(err)
		}
		n.propose(fsm.AcceptTime{})
		n.pass(backupCheckInterval)
		if left, _ := n.wantFiles("after kmsd resume", 4, 0); !slices.Equal(left[1:], files[:3]) {
			t.Errorf("of %q, %q are left", files, left)
		}
		n.want("after kmsd resume", 0, "is damaged")
		n.pass(90 * time.Minute)
		if left, _ := n.wantFiles("after four more backups", 6, 0); left[5] != files[0] {
			t.Errorf("the last backup before the jump, %s, is not among %q", files[0], left)
		}

		n.clock.ahead.Add(-int64(jump))
		if got := n.lastBackup(); got > float64(n.clock.Wall().Unix()) {
			t.Errorf("the last backup is dated %v", time.Unix(int64(got), 0))
		}
		n.pass(2 * time.Hour)
		n.want("after the correction", 0, "5 backups dated in the future")
		if age := n.clock.Wall().Sub(time.Unix(int64(n.lastBackup()), 0)); age < 0 || age > c.Backup.Every {
			t.Errorf("the last backup is %v old", age)
		}
	})
}

func TestBackupsOfUncertainDateAreRetained(t *testing.T) {
	t.Parallel()
	const jump = int64(1000 * 24 * time.Hour)
	for name, test := range map[string]struct{ during, after int64 }{
		"the clocks were behind": {-jump, 0},
		"the clocks were ahead":  {jump, 0},
		"the jump was right":     {jump, jump},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := backupSettings(t, t.TempDir())
			c.Backup.Every, c.Backup.Keep = time.Minute, 30*24*time.Hour
			initCluster(t, c)
			n := openBackupNode(t, c)
			n.pass(time.Minute)
			list := func() []string {
				files, _ := filepath.Glob(filepath.Join(c.Backup.Dir, "*.backup"))
				return slices.DeleteFunc(files, func(file string) bool { return strings.Contains(file, "-extra-") })
			}
			accept := func(ahead int64) []string {
				n.clock.ahead.Store(ahead)
				n.propose(fsm.AcceptTime{})
				n.pass(4 * time.Minute)
				return list()
			}
			before := list()
			n.clock.ahead.Store(test.during)
			time.Sleep(2 * time.Minute) // after a jump, backups fall due by the running time
			n.propose(fsm.PruneAudit{})
			n.pass(2 * time.Minute)
			made := slices.DeleteFunc(list(), func(file string) bool { return slices.Contains(before, file) })[0]
			if !slices.Contains(accept(test.after), made) {
				t.Errorf("%s: %s is deleted at once", name, made)
			}
			if slices.Contains(accept(test.after+int64(c.Backup.Keep+time.Hour)), made) {
				t.Errorf("%s: %s does not expire", name, made)
			}
		})
	}
}

// A former leader with a directory of its own deletes its backups as the new leader makes others.
func TestRetentionCountsBackupsOfOtherNodes(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	now := s.Now().Truncate(time.Second)
	token := fsm.JoinToken{ID: "token", PublicKey: [32]byte{1}, Created: now.UnixMilli(), Expires: now.Add(time.Hour).UnixMilli(), Uses: 1}
	s.Apply(t, fsm.TokenCreate{Token: token})
	s.Apply(t, fsm.NodeAdmit{TokenID: token.ID, Node: fsm.NodeRecord{ID: "leader", SPKI: [32]byte{2}, Address: "kms2:9500", Version: fsm.NewestVersion}})
	own := []backupEntry{{at: now.Add(-48 * time.Hour)}}
	left := func(inStore ...backupEntry) int {
		r := backupRound{cfg: &config.Backup{Keep: time.Hour}, state: s.Machine.Snapshot(), node: "former", now: now, own: append(inStore, own...)}
		old, err := r.withoutNewest(t.Context(), slices.Clone(own))
		if err != nil {
			t.Fatal(err)
		}
		return len(own) - len(old)
	}
	for i, want := range []int{1, 1, 0} {
		mark := fsm.BackupMark{Made: now.UnixMilli() + int64(i)*1000, Index: s.Machine.Index()}
		s.Apply(t, fsm.RecordCoverage{Backup: mark, Keep: 1, RegularBy: "leader"})
		if got := left(); got != want {
			t.Errorf("with %d newer backups, %d are left, want %d", i+1, got, want)
		}
	}
	if left(backupEntry{at: now}) != 1 {
		t.Error("backups that are missing from a shared directory were counted")
	}
}

func TestJumpDoesNotAgeABackupOfSlowClocks(t *testing.T) {
	t.Parallel()
	made := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	r := &backupRound{now: made.Add(time.Minute), latest: made.AddDate(3, 0, 0)}
	if age := r.age(backupEntry{at: made.AddDate(0, -2, 0), orAt: made}); age != time.Minute {
		t.Errorf("the backup is %v old", age)
	}
}
