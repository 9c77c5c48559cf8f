package server

import (
	"errors"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/internal/sys/sleep"
	teststore "github.com/kmsd/kmsd/test/kit/bucket"
)

// A lockedBucket is a bucket whose deletions are slow, and fail for some files.
type lockedBucket struct {
	*teststore.Store
	delay     time.Duration
	isLocked  func(name string) bool
	deletions int
}

func (b *lockedBucket) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method != http.MethodDelete {
		return b.Store.RoundTrip(r)
	}
	b.deletions++
	sleep.For(r.Context(), b.delay)
	if b.isLocked(path.Base(r.URL.Path)) {
		return nil, errors.New("the object is locked")
	}
	return b.Store.RoundTrip(r)
}

// runWithLockedBucket starts a node whose bucket refuses all deletions.
func runWithLockedBucket(t *testing.T, test func(*testing.T, *backupNode, *lockedBucket)) {
	t.Parallel()
	store := &lockedBucket{Store: teststore.Serve(t), isLocked: func(string) bool { return true }}
	synctest.Test(t, func(t *testing.T) {
		settings := backupSettings(t, "s3://"+teststore.Name+"/kmsd")
		settings.Backup.Within = time.Minute
		UseStore(settings, store.URL, store)
		initCluster(t, settings)
		n := openBackupNode(t, settings)
		n.pass(time.Minute)
		test(t, n, store)
	})
}

// addExpired stores extra backups that are older than backup.keep, and returns their names, oldest first.
func (b *lockedBucket) addExpired(n *backupNode, count int) (added []string) {
	names := backupNamesOf(n.cluster.State())
	for i := range count {
		at := n.clock.Wall().UTC().Add(-time.Hour - time.Duration(count-i)*time.Minute)
		name := names.name(backupEntry{series: names.series.ID, at: at, extra: 1})
		b.Put("kmsd/"+name, []byte("old"))
		added = append(added, name)
	}
	return added
}

// timeRound makes a backup, and returns for how long that kept the schedule from making the next one.
func (n *backupNode) timeRound() time.Duration {
	n.createKey()
	began := time.Now()
	n.pass(backupCheckInterval)
	return time.Since(began)
}

func TestRefusedDeletionsEndARoundEarly(t *testing.T) {
	for _, delay := range []time.Duration{time.Second, time.Hour} {
		t.Run(delay.String(), func(t *testing.T) {
			runWithLockedBucket(t, func(t *testing.T, n *backupNode, store *lockedBucket) {
				store.delay = delay
				store.addExpired(n, 60)
				if took := n.timeRound(); took > n.cfg.Backups.Within/2 || store.deletions > 10 {
					t.Fatalf("the round took %v for %d deletions", took, store.deletions)
				}
				n.want("with locked files", 0, "could not delete 60 expired backups")
				if text := fmt.Sprint(n.backupStatus().Warnings); strings.Count(text, "is locked") > 1 {
					t.Errorf("the status repeats the error: %s", text)
				}
			})
		})
	}
}

func TestBacklogIsDeletedOverSeveralRounds(t *testing.T) {
	runWithLockedBucket(t, func(t *testing.T, n *backupNode, store *lockedBucket) {
		store.delay = time.Second
		store.isLocked = func(string) bool { return false }
		backlog := store.addExpired(n, 60)
		if took := n.timeRound(); took > n.cfg.Backups.Within/2 {
			t.Errorf("the round took %v", took)
		}
		if store.Object("kmsd/"+backlog[0]) != nil {
			t.Error("the oldest file was not deleted first")
		}
		n.want("during the backlog", 0)
		n.pass(time.Minute)
		n.wantFiles("after the backlog", 1, 1)
	})
}

func TestLockedFilesDoNotKeepOthers(t *testing.T) {
	for _, count := range []int{3, 12} { // fewer and more than one round attempts
		t.Run(fmt.Sprint(count), func(t *testing.T) {
			runWithLockedBucket(t, func(t *testing.T, n *backupNode, store *lockedBucket) {
				n.cfg.Backups.Every = 24 * time.Hour
				locked := store.addExpired(n, count+10)[:count]
				store.isLocked = func(name string) bool { return slices.Contains(locked, name) }
				n.createKey()
				n.pass(90 * time.Minute)
				n.wantFiles("with some locked files", 1, count+1)
				n.want("with some locked files", 0, fmt.Sprintf("could not delete %d expired backups", count))
				locked = nil
				n.pass(maxBackupRetry)
				n.wantFiles("after the locks have ended", 1, 1)
				n.want("after the locks have ended", 0)
			})
		})
	}
}

// The backoff for deletions applies neither to regular backups nor to the retry of an upload.
func TestRefusedDeletionsPostponeNoBackup(t *testing.T) {
	runWithLockedBucket(t, func(t *testing.T, n *backupNode, store *lockedBucket) {
		n.cfg.Backups.Every = 2 * time.Minute
		store.addExpired(n, 1)
		n.createKey()
		n.pass(20 * time.Minute)
		n.wantFiles("after ten intervals", 11, 2)

		store.Break("PutObject", teststore.Refused)
		n.createKey()
		n.pass(backupCheckInterval)
		n.want("after a failed upload", 1, "AccessDenied")
		store.Break("PutObject", teststore.None)
		n.pass(firstBackupRetry)
		n.want("after the retry", 0, "could not delete")
	})
}

func TestRefusedDeletionsCauseNoRepeatedDownloads(t *testing.T) {
	runWithLockedBucket(t, func(t *testing.T, n *backupNode, store *lockedBucket) {
		n.pass(61 * time.Minute)
		n.want("with four regular backups", 0, "is locked")
		before := store.Asked("GetObject")
		n.pass(15 * time.Minute)
		if downloads := store.Asked("GetObject") - before; downloads > 0 {
			t.Errorf("%d downloads without a new backup", downloads)
		}
	})
}
