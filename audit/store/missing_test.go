package store_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/audit/store"
)

// tracked configures a log with a state, and two records per file.
func tracked(t *testing.T) store.Config {
	cfg := quiet(filepath.Join(t.TempDir(), "audit"), false)
	cfg.StateDir = filepath.Join(t.TempDir(), "state")
	cfg.SyncInterval = time.Second
	return cfg
}

func noError(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func wantMissing(t *testing.T, l *store.Log, want string) {
	t.Helper()
	got := ""
	for _, m := range l.Missing() {
		got += fmt.Sprintf("[%d-%d]", m.First, m.Last)
	}
	if got != want {
		t.Errorf("the log reports the missing records %q, want %q", got, want)
	}
}

// runLog opens a log, checks what is missing, appends records and closes it.
func runLog(t *testing.T, cfg store.Config, missing string, from, to int) {
	t.Helper()
	l := open(t, cfg)
	wantMissing(t, l, missing)
	if breaks := l.Breaks(); len(breaks) > 0 {
		t.Errorf("the log has the breaks %q", breaks)
	}
	appendRecords(t, l, from, to)
	closeLog(t, l)
}

// copyOf copies a directory as it is now.
func copyOf(t *testing.T, dir string) string {
	to := t.TempDir()
	noError(t, os.CopyFS(to, os.DirFS(dir)))
	return to
}

// displacements are what logrotate and cleaners do to a file.
var displacements = map[string]func(path string) error{
	"rename": func(path string) error { return os.Rename(path, path+".1") },
	"create": func(path string) error {
		return errors.Join(os.Rename(path, path+".1"), os.WriteFile(path, nil, 0o600))
	},
	"compress":     func(path string) error { return errors.Join(os.Remove(path), os.WriteFile(path, nil, 0)) },
	"copytruncate": func(path string) error { return os.Truncate(path, 0) },
	"directory":    func(path string) error { return os.RemoveAll(filepath.Dir(path)) },
}

// forEachDisplacement runs a test in virtual time. displace affects all files of the log.
func forEachDisplacement(t *testing.T, test func(t *testing.T, cfg store.Config, displace func())) {
	for name, displace := range displacements {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cfg := tracked(t)
				test(t, cfg, func() {
					synctest.Wait()
					for _, path := range files(t, cfg.Dir) {
						noError(t, displace(path))
					}
				})
			})
		})
	}
}

// The first record after each displacement is written before the log has noticed it.
func TestLogContinuesAfterDisplacement(t *testing.T) {
	t.Parallel()
	forEachDisplacement(t, func(t *testing.T, cfg store.Config, displace func()) {
		cfg.MaxFileBytes = 0
		l := open(t, cfg)
		r := store.NewReader(cfg.Dir, 0)
		defer r.Close()
		for n := 0; n < 9; n += 3 {
			appendRecords(t, l, n, n+2)
			wantRead(t, r, numbered(n, n+2))
			displace()
			appendRecords(t, l, n+2, n+3)
			wantRead(t, r, numbered(n+2, n+3))
			time.Sleep(20 * time.Millisecond)
		}
		time.Sleep(2 * time.Second)
		wantMissing(t, l, "[1-9]")
		if other, err := store.Open(cfg); err == nil {
			closeLog(t, other)
			t.Error("the directory is no longer locked")
		}
	})
}

// The second displacement hits an empty file.
func TestIdleLogNoticesDisplacement(t *testing.T) {
	t.Parallel()
	forEachDisplacement(t, func(t *testing.T, cfg store.Config, displace func()) {
		l := open(t, cfg)
		r := store.NewReader(cfg.Dir, 0)
		defer r.Close()
		appendRecords(t, l, 0, 5)
		wantRead(t, r, numbered(0, 5))
		time.Sleep(oneLook)
		for range 2 {
			displace()
			time.Sleep(oneLook)
			wantMissing(t, l, "[1-5]")
			wantRead(t, r, "")
		}
		appendRecords(t, l, 5, 6)
		wantRead(t, r, "6:5")
	})
}

func TestLossIsReportedUntilAccepted(t *testing.T) {
	t.Parallel()
	forEachDisplacement(t, func(t *testing.T, cfg store.Config, displace func()) {
		cfg.OwnEvent = ownEvent
		runLog(t, cfg, "", 0, 5)
		displace()
		runLog(t, cfg, "[1-5]", 0, 0)
		runLog(t, cfg, "[1-5]", 5, 6)
		l := open(t, cfg)
		time.Sleep(2 * oneLook)
		wantMissing(t, l, "[1-5]")
		noError(t, os.Remove(filepath.Join(cfg.StateDir, store.MissingFile)))
		time.Sleep(oneLook)
		wantMissing(t, l, "")
		closeLog(t, l)
		runLog(t, cfg, "", 0, 0)
		r := store.NewReader(cfg.Dir, 0)
		defer r.Close()
		wantRead(t, r, "0>6 6:5 7:of-the-log")
		if !bytes.Contains(content(t, cfg.Dir), []byte(`{"firstSeq":1,"lastSeq":5}`)) {
			t.Error("no record names the missing ones")
		}
	})
}

func TestMissingClosedFilesAreReported(t *testing.T) {
	t.Parallel()
	cfg := tracked(t)
	runLog(t, cfg, "", 0, 9)
	paths := files(t, cfg.Dir)
	noError(t, os.Remove(paths[0]), os.Truncate(paths[2], 100))
	runLog(t, cfg, "[1-2][5-6]", 0, 0)
}

func TestPartlyRestoredFileNarrowsTheLoss(t *testing.T) {
	t.Parallel()
	cfg := tracked(t)
	cfg.MaxFileBytes = 0
	runLog(t, cfg, "", 0, 5)
	path := files(t, cfg.Dir)[0]
	whole := read(t, path)
	noError(t, os.Truncate(path, 0))
	runLog(t, cfg, "[1-5]", 5, 6)
	restores := 0
	cfg.OnRestore = func() error {
		restores++
		return nil
	}
	write(t, path, whole)
	cutLines(t, path, 2)
	runLog(t, cfg, "[4-5]", 0, 0)
	runLog(t, cfg, "[4-5]", 0, 0)
	if restores != 1 {
		t.Errorf("OnRestore was called %d times, want 1", restores)
	}
	write(t, path, whole)
	runLog(t, cfg, "", 0, 0)
}

// The records that were written without the volume fit into its gap.
func TestUnmountedVolume(t *testing.T) {
	t.Parallel()
	mounted := tracked(t)
	unmounted := mounted
	unmounted.Dir = t.TempDir()
	runLog(t, mounted, "", 0, 3)
	runLog(t, unmounted, "[1-3]", 3, 6)
	runLog(t, mounted, "[4-6]", 6, 7)
	if _, err := store.Verify(mounted.Dir); err == nil {
		t.Error("Verify accepts the gap")
	}
	noError(t, os.CopyFS(mounted.Dir, os.DirFS(unmounted.Dir)))
	mounted.OnRestore = func() error { return os.ErrPermission }
	runLog(t, mounted, "[4-6]", 0, 0)
	mounted.OnRestore = nil
	runLog(t, mounted, "", 0, 0)
	verify(t, mounted.Dir, 7)
}

func TestPowerFailureMayLoseOnlyUnsyncedRecords(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cfg := tracked(t)
		cfg.MaxFileBytes = 0
		l := open(t, cfg)
		appendRecords(t, l, 0, 3)
		time.Sleep(1500 * time.Millisecond)
		appendRecords(t, l, 3, 5)
		afterLosing := func(lines int) store.Config {
			after := cfg
			after.Dir = copyOf(t, cfg.Dir)
			after.StateDir = copyOf(t, cfg.StateDir)
			cutLines(t, files(t, after.Dir)[0], lines)
			return after
		}
		after := afterLosing(2)
		runLog(t, after, "", 5, 6)
		verify(t, after.Dir, 4)
		runLog(t, afterLosing(3), "[1-3]", 5, 6)
	})
}

// An old state comes from a restored disk.
func TestRetentionIsNoLoss(t *testing.T) {
	t.Parallel()
	for _, keep := range []store.Retention{{}, {Bytes: 1}, {Bytes: 9000}} {
		synctest.Test(t, func(t *testing.T) {
			cfg := quiet(t.TempDir(), true)
			cfg.StateDir = t.TempDir()
			cfg.Retention, cfg.OwnEvent = keep, ownEvent
			runLog(t, cfg, "", 0, 5)
			old := cfg
			old.StateDir = copyOf(t, cfg.StateDir)
			l := open(t, cfg)
			appendRecords(t, l, 5, 40)
			time.Sleep(3 * oneLook)
			wantMissing(t, l, "")
			closeLog(t, l)
			if oldest, _, _ := store.Extent(cfg.Dir); (oldest > 5) != (keep.Bytes > 0) {
				t.Errorf("with %+v, the log starts at record %d", keep, oldest)
			}
			runLog(t, cfg, "", 0, 0)
			runLog(t, old, "", 0, 0)
		})
	}
}

// A build before 746d23d8 has no such state. It appends, compresses and deletes files.
func TestRollbackIsNoLoss(t *testing.T) {
	t.Parallel()
	for _, keep := range []store.Retention{{}, {Bytes: 1}, {Bytes: 6000}} {
		for _, appended := range []int{0, 1, 4, 12} {
			synctest.Test(t, func(t *testing.T) {
				cfg := quiet(t.TempDir(), true)
				older := cfg
				older.Retention = keep
				older.OwnEvent = ownEvent
				cfg.StateDir = t.TempDir()
				runLog(t, cfg, "", 0, 11)
				l := open(t, older)
				time.Sleep(oneLook)
				appendRecords(t, l, 11, 11+appended)
				time.Sleep(2 * oneLook)
				closeLog(t, l)
				runLog(t, cfg, "", 30, 31)
				runLog(t, cfg, "", 0, 0)
			})
		}
	}
}

func TestDamagedStateIsIgnored(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"head", "files"} {
		cfg := tracked(t)
		runLog(t, cfg, "", 0, 5)
		path := filepath.Join(cfg.StateDir, name)
		write(t, path, bytes.Replace(read(t, path), []byte(`"size":`), []byte(`"size":9`), 1))
		runLog(t, cfg, "", 5, 6)
		verify(t, cfg.Dir, 6)
		noError(t, os.RemoveAll(cfg.Dir))
		runLog(t, cfg, "[1-6]", 0, 0)
	}
}

func TestLogRefusesRecordsWithoutItsDataDirectory(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cfg := tracked(t)
		l := open(t, cfg)
		noError(t, os.RemoveAll(cfg.Dir), os.RemoveAll(cfg.StateDir))
		time.Sleep(oneLook)
		for _, err := range []error{l.Reopen(t.Context()), l.Append(t.Context(), record(0))} {
			if !errors.Is(err, store.ErrUnhealthy) {
				t.Errorf("got %v, want ErrUnhealthy", err)
			}
		}
	})
}

// The state of a killed process lacks its last records, whose numbers must not be used again.
func TestUnmountedVolumeAfterCrash(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cfg := tracked(t)
		cfg.MaxFileBytes = 0
		l := open(t, cfg)
		appendRecords(t, l, 0, 3)
		killed := func(dir string) store.Config {
			after := cfg
			after.Dir = dir
			after.StateDir = copyOf(t, cfg.StateDir)
			return after
		}
		mounted := killed(copyOf(t, cfg.Dir))
		runLog(t, mounted, "", 3, 4)
		verify(t, mounted.Dir, 4)

		unmounted := killed(t.TempDir())
		runLog(t, unmounted, "[1-1000000]", 0, 0)
		runLog(t, unmounted, "[1-1000000]", 3, 4)
		noError(t, os.CopyFS(unmounted.Dir, os.DirFS(cfg.Dir)))
		runLog(t, unmounted, "", 0, 0)
		r := store.NewReader(unmounted.Dir, 0)
		defer r.Close()
		wantRead(t, r, "1:0 2:1 3:2 3>1000001 1000001:3")
	})
}
