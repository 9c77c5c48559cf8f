package server

import (
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/server/config"
	teststore "github.com/kmsd/kmsd/test/kit/bucket"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

const onOwnDisks = "exist only on the nodes' own disks"

// Extra backups replace only each other, and neither postpone nor displace regular ones.
func TestExtraBackups(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		n := startBackupNode(t, dir)
		n.pass(4 * time.Minute)
		first, _ := n.wantFiles("without keys", 1, 0)
		n.want("without keys", 0)

		var previous string
		for keys := 1; keys <= 2; keys++ {
			n.createKey()
			n.want("with a new key", 1, onOwnDisks)
			n.pass(3 * time.Minute)
			n.want("three minutes later", 0, onOwnDisks)
			regular, extra := n.wantFiles("three minutes later", 1, 1)
			h := readBackup(t, filepath.Join(dir, extra[0])).Header
			if h.Keys != keys || regular[0] != first[0] || extra[0] == previous {
				t.Fatalf("with %d keys there are %q and %q: %+v", keys, regular, extra, h)
			}
			previous = extra[0]
		}
		n.pass(11 * time.Minute)
		if _, extra := n.wantFiles("after backup.every", 2, 1); extra[0] != previous {
			t.Errorf("%s was made without a new key", extra[0])
		}
		n.pass(10 * time.Minute)
		n.wantFiles("after backup.keep", 2, 1)
		n.pass(8 * time.Minute)
		n.wantFiles("when the extra backup is older than backup.keep", 2, 0)
	})
}

// With a bucket that works there is never a warning. When it fails, the last extra backup stays,
// and the warning comes after backup.within.
func TestBackupsOffNodes(t *testing.T) {
	t.Parallel()
	settings := backupSettings(t, "s3://"+teststore.Name+"/kmsd")
	store := serveStore(t, settings)
	initCluster(t, settings)
	n := openBackupNode(t, settings)
	n.clock.skipToFullHour()
	for range 21 {
		n.createKey()
		n.pass(20 * time.Second)
		var s admin.GetStatusResponse
		if n.addBackupStatus(&s); len(s.Warnings) > 0 || s.Unbacked.Keys > 9 {
			t.Fatalf("while keys are created: %+v, %q", s.Unbacked, s.Warnings)
		}
	}
	n.pass(3 * time.Minute)
	n.want("after the last key", 0)
	_, before := n.wantFiles("after the last key", 1, 1)

	setFault := func(fault teststore.Fault) {
		store.Break("CreateMultipartUpload", fault)
		store.Break("PutObject", fault)
	}
	setFault(teststore.Refused)
	n.createKey()
	n.want("with a new key", 1)
	n.pass(5 * time.Minute)
	n.want("after five minutes of failures", 1, "AccessDenied")
	n.pass(backupCheckInterval)
	n.want("after more than five minutes", 1, "the automatic backup of 1 key and 1 key material has been overdue", "AccessDenied")
	if _, extra := n.wantFiles("while the bucket fails", 1, 1); extra[0] != before[0] {
		t.Errorf("the extra backup is %s, want %s", extra[0], before[0])
	}
	setFault(teststore.None)
	n.pass(maxBackupRetry)
	n.want("when the bucket works again", 0)
}

// blockedWriter is a client that reads nothing until release is closed.
type blockedWriter struct{ began, release chan struct{} }

func (w blockedWriter) Write([]byte) (int, error) {
	select {
	case w.began <- struct{}{}:
	default:
	}
	<-w.release
	return 0, net.ErrClosed
}

// An export does not count as a backup, nor does a backup that fails. Automatic backups and those
// of callers do not block each other.
func TestExport(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := startBackupNode(t, t.TempDir())
		n.createKey()
		if err := n.Export(io.Discard, n.cluster.State()); err != nil || n.lastBackup() != 0 {
			t.Fatalf("after an export the last backup is of %v: %v", n.lastBackup(), err)
		}
		n.want("after an export", 1)

		w, done := blockedWriter{make(chan struct{}, 1), make(chan struct{})}, make(chan error, 2)
		go func() { done <- n.encodeBackup(w, n.cluster.State()) }() // as an automatic backup does
		<-w.began
		go func() { done <- n.Backup(w, n.cluster.State()) }()
		select {
		case <-w.began:
		case err := <-done:
			t.Fatalf("a backup beside an automatic one: %v", err)
		}
		n.pass(backupCheckInterval)
		n.wantFiles("beside a slow caller", 1, 0)
		close(w.release)
		if first, second := <-done, <-done; !errors.Is(first, net.ErrClosed) || !errors.Is(second, net.ErrClosed) {
			t.Errorf("the backups ended with %v and %v", first, second)
		}
		n.want("after the caller has failed", 0, onOwnDisks)
	})
}

func TestUnbackedMetrics(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := startBackupNode(t, "")
		n.createKey()
		families, err := n.cfg.Registry.Gather()
		if err != nil {
			t.Fatal(err)
		}
		got := map[string]float64{}
		for _, f := range families {
			got[f.GetName()] = f.GetMetric()[0].GetGauge().GetValue()
		}
		for _, name := range []string{"kmsd_cluster_unbacked_keys", "kmsd_cluster_unbacked_key_materials"} {
			if got[name] != 1 {
				t.Errorf("%s is %v, want 1", name, got[name])
			}
		}
	})
}

// A cluster and two that were made from one of its backups share a directory. Each makes its own
// backups and removes no other's. Only the first owns the files without a series.
func TestClustersShareBackupDir(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		c := backupSettings(t, dir)
		recovery := initCluster(t, c)
		original := openBackupNode(t, c)
		original.pass(backupCheckInterval)
		first, _ := original.wantFiles("at first", 1, 0)
		unnamed := filepath.Join(dir, "kmsd-"+original.cluster.ClusterID()[:8]+"-19990101T000000Z.backup")
		if err := os.WriteFile(unnamed, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		usual := []string{"has 1 backup older than backup.keep, up to " + filepath.Base(unnamed), "RETIRED recovery identity"}
		// The second is restored although the directory has newer backups, those of the first.
		outdated := append([]string{"has 2 backups from a history that ended"}, usual...)
		for _, warnings := range [][]string{usual, outdated} {
			other := backupSettings(t, dir)
			initFromBackup(t, other, readBackup(t, filepath.Join(dir, first[0])), recovery)
			restored := openBackupNode(t, other)
			restored.pass(backupCheckInterval)
			restored.wantFiles("in a restored cluster", 1, 0)
			restored.want("in a restored cluster", 0, warnings...)
			restored.pass(31 * time.Minute)
		}
		if entries, err := os.ReadDir(dir); err != nil || len(entries) != 6 {
			t.Fatalf("the directory has %v, want two backups of each new cluster, the original's and the unnamed one: %v", entries, err)
		}
		original.pass(41 * time.Minute)
		if _, err := os.Stat(unnamed); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("the original cluster has not removed its old backup: %v", err)
		}
		if entries, err := os.ReadDir(dir); err != nil || len(entries) != 7 {
			t.Errorf("the directory has %v, want two backups of each new cluster and three of the original: %v", entries, err)
		}
	})
}

// The successor of an extra backup is the one with the newer state, even if its leader's clock was
// behind.
func TestExtraBackupOfSlowClock(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 1, 1, 12, 30, 0, 0, time.UTC)
	s := testkit.Start(t)
	s.Machine.Skip(11)
	stale := backupEntry{at: now, extra: 10}
	r := backupRound{cfg: &config.Backup{Keep: time.Hour}, state: s.Machine.Snapshot(), now: now, own: []backupEntry{stale, {at: now.Add(-time.Minute), extra: 11}}}
	if old, _ := r.expired(nil); !slices.Equal(old, []backupEntry{stale}) {
		t.Errorf("removed are %+v, want %+v", old, stale)
	}
}

func TestBackupDirInsideDataDir(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := backupSettings(t, "")
		c.Backup.Dir = c.Data
		initCluster(t, c)
		running := openBackupNode(t, c)
		running.pass(backupCheckInterval)
		running.want("in a running node", 0, "backup.dir is inside the data directory")
	})
}

// An extra backup from before a restore, or from before the node's disk was rolled back, may have
// keys that its successors lack. It neither replaces them nor is replaced.
func TestExtraBackupsOfAnotherHistory(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	beforeRestore, restore := s.Machine.Index(), fsm.RestoreState{Restore: [16]byte{1}}
	for records := range s.Machine.Snapshot().Parts() {
		s.Apply(t, fsm.StageState{Restore: restore.Restore, Part: restore.Parts, Records: records})
		restore.Parts++
	}
	superseded := s.Apply(t, restore)
	s.NewKey(t)
	r := &backupRound{cfg: &config.Backup{Keep: time.Hour}, state: s.Machine.Snapshot(), now: s.Now()}
	for _, index := range []uint64{s.Machine.Index(), superseded, beforeRestore, s.Machine.Index() + 100} {
		r.own = append(r.own, backupEntry{at: r.now, extra: index})
	}
	if old, _ := r.expired(nil); len(old) != 1 || old[0].extra != superseded {
		t.Errorf("removes %+v, want only the one at index %d", old, superseded)
	}
}
