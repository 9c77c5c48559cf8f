package server

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/server/doctor"
)

// copyPrivate replaces a directory with a copy of another.
func copyPrivate(t *testing.T, from, to string) {
	t.Helper()
	err := os.RemoveAll(to)
	if err == nil {
		err = os.CopyFS(to, os.DirFS(from))
	}
	if err == nil {
		err = filepath.WalkDir(to, func(path string, _ os.DirEntry, _ error) error { return os.Chmod(path, 0o700) })
	}
	if err != nil {
		t.Fatal(err)
	}
}

// The node's disk is restored to before a backup, and its log then outgrows that backup's.
func TestBackupOfLostWritesIsKept(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, image := backupSettings(t, t.TempDir()), t.TempDir()
		initCluster(t, c)
		n := openBackupNode(t, c)
		n.pass(time.Minute)
		time.Sleep(time.Minute)
		copyPrivate(t, c.Data, image)
		n.createKey()
		n.pass(5 * time.Minute)
		_, extra := n.wantFiles("before the restore", 1, 1)
		n.want("before the restore", 0, "only on the nodes")
		lost := filepath.Join(c.Backup.Dir, extra[0])
		if err := n.Stop(t.Context()); err != nil {
			t.Fatal(err)
		}

		copyPrivate(t, image, c.Data)
		n = openBackupNode(t, c)
		n.pass(backupCheckInterval)
		n.want("after the restore", 0, extra[0])
		for range 10 {
			n.createKey()
			n.pass(5 * time.Minute)
		}
		n.want("after backup.keep", 0, extra[0], "only on the nodes")
		if _, err := os.Stat(lost); err != nil {
			t.Fatal(err)
		}
		var failures []doctor.Result
		for _, r := range n.statusResults(t.Context()) {
			if r.Level == doctor.Failed && r.Check == "backups" {
				failures = append(failures, r)
			}
		}
		fix := "kmsd backup compare " + safetext.ShellQuote(lost) + " --recovery-identity RECOVERY-FILE --endpoint URL"
		if len(failures) != 1 || failures[0].Text != doctor.WarnBackupAhead.Title || !strings.Contains(failures[0].Fix, fix) {
			t.Errorf("doctor's failures: %+v", failures)
		}

		if err := os.Remove(lost); err != nil {
			t.Fatal(err)
		}
		n.pass(strayListInterval + backupCheckInterval)
		n.want("after the file was deleted", 0, "only on the nodes")
	})
}

// The image is older than the first backup, so the restored cluster begins another series.
func TestBackupOfLostSeriesIsReported(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, image := backupSettings(t, t.TempDir()), t.TempDir()
		initCluster(t, c)
		copyPrivate(t, c.Data, image)
		n := openBackupNode(t, c)
		n.createKey()
		n.pass(time.Minute)
		regular, _ := n.wantFiles("before the restore", 1, 0)
		if err := n.Stop(t.Context()); err != nil {
			t.Fatal(err)
		}

		copyPrivate(t, image, c.Data)
		n = openBackupNode(t, c)
		n.pass(backupCheckInterval)
		want := []string{filepath.Join(c.Backup.Dir, regular[0])}
		if stray := n.strayBackups(); !slices.Equal(stray, want) {
			t.Errorf("the node reports %v, want %v", stray, want)
		}
		n.wantFiles("after the restore", 1, 0)
	})
}

// A cluster is restored twice. Only the backups whose writes it lacks are reported.
func TestOriginOfEarlierRestoreIsNotReported(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		c := backupSettings(t, dir)
		recovery := initCluster(t, c)
		n := openBackupNode(t, c)
		n.pass(21 * time.Minute)
		n.createKey()
		n.pass(6 * time.Minute)
		regular, extra := n.wantFiles("before the restores", 2, 1)
		// A fork's backup has the same time and index as the cluster's first.
		names := backupNamesOf(n.cluster.State())
		fork, _ := names.parse(regular[1])
		fork.position.Mark++
		want := []string{filepath.Join(dir, extra[0]), filepath.Join(dir, names.name(fork))}
		if err := os.WriteFile(want[1], nil, 0o600); err != nil {
			t.Fatal(err)
		}

		for _, when := range []string{"after one restore", "after two restores"} {
			regular, _ = n.files()
			if err := n.Stop(t.Context()); err != nil {
				t.Fatal(err)
			}
			time.Sleep(30 * time.Minute)
			c = backupSettings(t, dir)
			initFromBackup(t, c, readBackup(t, filepath.Join(dir, regular[0])), recovery)
			n = openBackupNode(t, c)
			for range 10 { // the log outgrows that of the lost backup
				n.createKey()
				n.cluster.Mark(t.Context(), n.cluster.State())
			}
			n.pass(backupCheckInterval)
			if stray := n.strayBackups(); !slices.Equal(stray, want) {
				t.Errorf("%s, the node reports %v, want %v", when, stray, want)
			}
		}
	})
}
