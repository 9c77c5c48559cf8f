package node

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/node/config"
	"github.com/kmsd/kmsd/internal/volume"
)

// A fullStore fails all writes while it has a number of files.
type fullStore struct {
	config.BackupStore
	capacity int
	errno    syscall.Errno
}

func (s fullStore) Create(ctx context.Context, name string) (config.BackupFile, error) {
	files, listing := s.List(ctx, "")
	f, err := s.BackupStore.Create(ctx, name)
	if len(files) >= s.capacity {
		f = failingFile{f, s.errno}
	}
	return f, errors.Join(listing, err)
}

type failingFile struct {
	config.BackupFile
	errno syscall.Errno
}

func (f failingFile) Write([]byte) (int, error) { return 0, &fs.PathError{Op: "write", Err: f.errno} }

// makeHourlyBackups returns five extra backups: the newest, three hourly ones, and one with a deleted value.
func (n *backupNode) makeHourlyBackups() []string {
	n.propose(n.backUpParameter("deleted"))
	for range 3 {
		n.pass(time.Hour)
		n.createKey()
	}
	n.pass(3 * time.Minute)
	_, extra := n.wantFiles("after three hours", 1, 5)
	return extra
}

func (n *backupNode) backUpIntoFullStore(capacity int, errno syscall.Errno) (name string, err error) {
	r, err := n.beginRound(n.t.Context())
	noError(n.t, err)
	r.store = fullStore{r.store, capacity, errno}
	made := backupEntry{series: r.names.series.ID, at: r.now, extra: r.state.Index()}
	return r.names.name(made), n.writeMakingRoom(n.t.Context(), r, made, false)
}

func TestLastBackupBeforeEachRollbackStays(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, _ := startDailyBackups(t)
		before := n.makeHourlyBackups()
		want := []string{before[0], before[4]}
		for id := range byte(2) {
			restore := fsm.RestoreState{Restore: [16]byte{1, id}}
			for records := range n.cluster.State().Parts() {
				n.propose(fsm.StageState{Restore: restore.Restore, Part: restore.Parts, Records: records})
				restore.Parts++
			}
			n.propose(restore)
			n.pass(3 * time.Minute)
			want = slices.Insert(want, 0, n.countedBackup().Name)
		}
		n.wantFiles("after two rollbacks", 1, 7)
		_, err := n.backUpIntoFullStore(0, syscall.EDQUOT)
		if _, got := n.files(); err == nil || !slices.Equal(got, want) {
			t.Errorf("there are %q, want %q: %v", got, want, err)
		}
	})
}

func TestHourlyBackupsMakeWay(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		capacity   int
		errno      syscall.Errno
		isDamaged  bool
		hourlyLeft int
		isWritten  bool
	}{
		"enough room":           {capacity: 7, errno: syscall.ENOSPC, hourlyLeft: 3, isWritten: true},
		"a full volume":         {capacity: 6, errno: syscall.ENOSPC, hourlyLeft: 2, isWritten: true},
		"a lowered quota":       {capacity: 5, errno: syscall.EDQUOT, hourlyLeft: 1, isWritten: true},
		"too little room":       {capacity: 3, errno: syscall.ENOSPC, hourlyLeft: 0},
		"the newest is damaged": {capacity: 3, errno: syscall.ENOSPC, isDamaged: true, hourlyLeft: 1},
		"another error":         {capacity: 6, errno: syscall.EIO, hourlyLeft: 3},
	} {
		synctest.Test(t, func(t *testing.T) {
			n, _ := startDailyBackups(t)
			want := slices.Delete(n.makeHourlyBackups(), 1+test.hourlyLeft, 4)
			if test.isDamaged {
				n.propose(fsm.DiscountBackup{Name: want[0]})
			}
			made, err := n.backUpIntoFullStore(test.capacity, test.errno)
			if (err == nil) != test.isWritten {
				t.Errorf("%s: the write returned %v", name, err)
			}
			if test.isWritten {
				want = slices.Insert(want, 0, made)
			}
			if _, got := n.wantFiles(name, 1, len(want)); !slices.Equal(got, want) {
				t.Errorf("%s: there are %q, want %q", name, got, want)
			}
		})
	}
}

// The default backup.dir is usually on the volume of the data directory.
func TestHourlyBackupsLeaveRoomForTheNode(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const volumeSize = 100 << 30
		var free atomic.Uint64
		free.Store(volumeSize)
		c := backupSettings(t, "")
		c.Backup.Dir = c.Data + "-backups"
		c.Backup.Every, c.Backup.Keep = 24*time.Hour, 30*24*time.Hour
		noError(t, os.Mkdir(c.Backup.Dir, 0o700))
		initCluster(t, c)
		n := openBackupNodeOn(t, c, func() (uint64, uint64) { return free.Load(), volumeSize })
		n.pass(3 * time.Minute)
		before := n.makeHourlyBackups()
		backUpWith := func(space uint64) {
			free.Store(space)
			n.createKey()
			n.pass(3 * time.Minute)
		}

		backUpWith(volume.Low.MaxBytes + uint64(n.countedBackup().Size))
		n.wantFiles("with room for one more", 1, 5)
		backUpWith(volume.Low.MaxBytes / 2)
		n.wantFiles("when something else has filled the volume", 1, 5)
		backUpWith(volume.Low.MaxBytes + 1)
		if _, after := n.wantFiles("without room for one more", 1, 4); slices.Contains(after, before[3]) {
			t.Errorf("the oldest hourly backup is among %q", after)
		}
		backUpWith(volume.StopCopies.MaxBytes + 1)
		n.wantFiles("when audit copies would make way instead", 1, 3)
		n.want("after making room", 0, "deleted early", onOwnDisks)

		for range 20 {
			n.createKey()
		}
		free.Store(0)
		if _, err := n.backUpIntoFullStore(0, syscall.ENOSPC); !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("the write returned %v", err)
		}
		n.wantFiles("when the backup would not fit even without the hourly one", 1, 3)
		free.Store(volumeSize)
		n.clock.ahead.Add(int64(undoWindow))
		if got := n.backupRoomWarnings(); len(got) > 0 {
			t.Errorf("a day later, the warnings are %v", got)
		}
	})
}
