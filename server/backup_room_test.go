package server

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/volume"
	"github.com/kmsd/kmsd/server/config"
)

// A fullStore has room for only a part of a new file while it has a number of files.
type fullStore struct {
	config.BackupStore
	capacity int
	errno    syscall.Errno
	free     int
}

func (s fullStore) Create(ctx context.Context, name string) (config.BackupFile, error) {
	files, listing := s.List(ctx, "")
	f, err := s.BackupStore.Create(ctx, name)
	if len(files) >= s.capacity {
		f = &failingFile{f, s.errno, s.free}
	}
	return f, errors.Join(listing, err)
}

type failingFile struct {
	config.BackupFile
	errno syscall.Errno
	free  int
}

func (f *failingFile) Write(p []byte) (int, error) {
	if len(p) > f.free {
		return f.free, &fs.PathError{Op: "write", Err: f.errno}
	}
	f.free -= len(p)
	return len(p), nil
}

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
	regular := r.own[slices.IndexFunc(r.own, backupEntry.isRegular)]
	r.store = fullStore{r.store, capacity, errno, int(r.sizeOf(n.t.Context(), regular))}
	made := backupEntry{series: r.names.series.ID, at: r.now, extra: r.state.Index()}
	return r.names.name(made), n.writeMakingRoom(n.t.Context(), r, made, false)
}

// rollBack replaces the state with a copy of itself, and returns the backup that follows.
func (n *backupNode) rollBack(id byte) string {
	restore := fsm.RestoreState{Restore: [16]byte{1, id}}
	for records := range n.cluster.State().Parts() {
		n.propose(fsm.StageState{Restore: restore.Restore, Part: restore.Parts, Records: records})
		restore.Parts++
	}
	n.propose(restore)
	n.pass(3 * time.Minute)
	return n.countedBackup().Name
}

// hideHistoryStart gives a backup a header without that field, as stored data may have.
func (n *backupNode) hideHistoryStart(name string) {
	path := filepath.Join(n.cfg.Backups.Dir, name)
	content, err := os.ReadFile(path)
	noError(n.t, err)
	content = bytes.Replace(content, []byte("historyStart"), []byte("unknownField"), 1)
	noError(n.t, os.WriteFile(path, content, 0o600))
}

func TestLastBackupBeforeEachRollbackStays(t *testing.T) {
	t.Parallel()
	for _, byOlderRelease := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			n, _ := startDailyBackups(t)
			before := n.makeHourlyBackups()
			between := n.rollBack(1)
			want := []string{n.rollBack(2), between, before[0], before[4]}
			n.wantFiles("after two rollbacks", 1, 7)
			if byOlderRelease {
				n.hideHistoryStart(between)
			}
			_, err := n.backUpIntoFullStore(0, syscall.EDQUOT)
			if _, got := n.files(); err == nil || !slices.Equal(got, want) {
				t.Errorf("there are %q, want %q: %v", got, want, err)
			}
		})
	}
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

func TestOnlyNeededFilesAreDeleted(t *testing.T) {
	t.Parallel()
	for missing, want := range map[uint64][]int{1: {0}, 15: {1, 0}, 50: {2}, 105: {2, 0}, 220: {3, 2, 1, 0}, 221: nil} {
		sizes, left := []uint64{10, 10, 100, 100}, missing
		var got []int
		for left > 0 {
			i := nextToDelete(sizes, left)
			if i < 0 {
				break
			}
			got = append(got, i)
			left -= min(left, sizes[i])
			sizes[i] = 0
		}
		if !slices.Equal(got, want) {
			t.Errorf("for %d bytes, the files %v are deleted, want %v", missing, got, want)
		}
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
		backUpWith(volume.Low.MaxBytes - 5*uint64(n.countedBackup().Size))
		n.wantFiles("when all hourly ones together are too small", 1, 5)
		backUpWith(volume.Low.MaxBytes + uint64(n.countedBackup().Size) - 1)
		if _, after := n.wantFiles("without room for one more", 1, 4); slices.Contains(after, before[3]) {
			t.Errorf("the oldest hourly backup is among %q", after)
		}
		backUpWith(volume.StopCopies.MaxBytes + uint64(n.countedBackup().Size) - 1)
		n.wantFiles("when audit copies would make way instead", 1, 3)
		n.want("after making room", 0, "deleted early", onOwnDisks)

		for range 40 {
			n.createKey()
		}
		for errno, space := range map[syscall.Errno]uint64{syscall.ENOSPC: 0, syscall.EDQUOT: volumeSize} {
			free.Store(space)
			if _, err := n.backUpIntoFullStore(0, errno); !errors.Is(err, errno) {
				t.Errorf("the write returned %v", err)
			}
			n.wantFiles("when the backup would not fit even without the hourly one", 1, 3)
		}
		free.Store(volumeSize)
		time.Sleep(20 * time.Second) // until the member has measured its disk again, and accepts writes
		n.pass(3 * time.Minute)
		backUpWith(volume.Low.MaxBytes - 20*uint64(n.countedBackup().Size))
		n.wantFiles("when the hourly one is too small to matter", 1, 3)
		backUpWith(volume.Critical.MaxBytes + uint64(n.countedBackup().Size) - 1)
		n.wantFiles("when the node would refuse writes", 1, 2)
		free.Store(volumeSize)
		n.clock.ahead.Add(int64(undoWindow))
		if got := n.backupRoomWarnings(); len(got) > 0 {
			t.Errorf("a day later, the warnings are %v", got)
		}
	})
}
