package store_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/audit/store"
)

// ownEvent is the Config.OwnEvent of these tests.
func ownEvent() *audit.Record {
	return &audit.Record{EventID: "event-of-the-log", Region: "us-east-1", Time: 1714564800000, RecipientAccount: "111111111111"}
}

// keeping is like quiet, with retention limits.
func keeping(dir string, keep store.Retention) store.Config {
	cfg := quiet(dir, false)
	cfg.Retention, cfg.OwnEvent = keep, ownEvent
	return cfg
}

// shrunk returns a log of twelve records in six files of which the oldest four were deleted,
// and all the files that it ever had.
func shrunk(t *testing.T) (dir string, all map[string][]byte) {
	t.Helper()
	dir, all = newLog(t, 12, twoAFile), map[string][]byte{}
	for _, path := range files(t, dir) {
		all[path] = read(t, path)
	}
	tended(t, keeping(dir, store.Retention{Bytes: 1}))
	return dir, all
}

func TestOldestFilesAreDeleted(t *testing.T) {
	t.Parallel()
	whole := newLog(t, 12, twoAFile)
	size := func(n int) (sum int64) { // of the newest n files
		for _, path := range files(t, whole)[6-n:] {
			sum += int64(len(read(t, path)))
		}
		return sum
	}
	for name, tt := range map[string]struct {
		keep  store.Retention
		after time.Duration
		first uint64
	}{
		"no bound":           {store.Retention{}, 0, 1},
		"young enough":       {store.Retention{Age: time.Hour}, 0, 1},
		"too old":            {store.Retention{Age: time.Hour}, time.Hour, 9},
		"small enough":       {store.Retention{Bytes: size(6)}, 0, 1},
		"too much":           {store.Retention{Bytes: size(2)}, 0, 9},
		"the newest remain":  {store.Retention{Bytes: 1}, 0, 9},
		"one of both bounds": {store.Retention{Age: time.Hour, Bytes: size(6)}, time.Hour, 9},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			synctest.Test(t, func(t *testing.T) {
				l := open(t, keeping(dir, tt.keep))
				appendRecords(t, l, 0, 12)
				<-time.After(tt.after + oneLook)
				synctest.Wait()
				closeLog(t, l)
			})
			told := 0
			if tt.first > 1 {
				told = 1
			}
			if sum := verify(t, dir, 12+told); sum.First != tt.first {
				t.Errorf("the log begins with record %d, want %d", sum.First, tt.first)
			}
			l := open(t, keeping(dir, store.Retention{})) // the log still accepts records
			appendRecords(t, l, 12, 14)
			closeLog(t, l)
			verify(t, dir, 14+told)
		})
	}
}

// Files are compressed before any are deleted because of the size limit.
func TestCompressedBeforeDeleted(t *testing.T) {
	t.Parallel()
	dir := newLog(t, 12, twoAFile)
	var sum int64
	for _, path := range files(t, dir) {
		sum += int64(len(read(t, path)))
	}
	tended(t, keeping(dir, store.Retention{Bytes: sum - 1}))
	if sum := verify(t, dir, 12); sum.First != 1 {
		t.Errorf("the log begins with record %d although there is room for all", sum.First)
	}
	if plain, packed, _ := names(t, dir); len(plain) != 2 || len(packed) != 4 {
		t.Errorf("the directory holds %v and %v", plain, packed)
	}
}

// The log records each deletion in CloudTrail's format, with its new first record and the hash of
// the previous one, which the first record also contains.
func TestDeletionIsRecorded(t *testing.T) {
	t.Parallel()
	dir, _ := shrunk(t)
	lines := bytes.Split(bytes.TrimSpace(content(t, dir)), []byte("\n"))
	var first struct{ Kmsd struct{ Prev string } }
	if err := json.Unmarshal(lines[0], &first); err != nil {
		t.Fatal(err)
	}
	want := `{"eventVersion":"1.11","userIdentity":{"accountId":"111111111111","invokedBy":"AWS Internal"},"eventTime":"2024-05-01T12:00:00Z",` +
		`"eventSource":"kmsd.local","eventName":"DeleteAuditRecords","awsRegion":"us-east-1","sourceIPAddress":"AWS Internal","userAgent":"AWS Internal",` +
		`"requestParameters":null,"responseElements":null,"eventID":"event-of-the-log","readOnly":false,"eventType":"AwsServiceEvent","managementEvent":true,` +
		`"recipientAccountId":"111111111111","eventCategory":"Management","serviceEventDetails":{"firstSeq":9,"firstPrev":"` + first.Kmsd.Prev + `"},"kmsd":{"seq":13,`
	if last := string(lines[len(lines)-1]); !strings.HasPrefix(last, want) {
		t.Errorf("the last record is\n%s\nwant\n%s…", last, want)
	}
}

// A crash leaves the newest of the files that were to be deleted, and the log still verifies. Any
// other missing file is detected.
func TestBeginningIsProved(t *testing.T) {
	t.Parallel()
	dir, all := shrunk(t)
	paths := slices.Sorted(func(yield func(string) bool) {
		for path := range all {
			if !yield(path) {
				return
			}
		}
	})
	for i := 3; i >= 0; i-- {
		write(t, paths[i], all[paths[i]])
		if sum := verify(t, dir, 13); sum.First != uint64(2*i+1) {
			t.Errorf("with the files from %d on the log begins with record %d", i, sum.First)
		}
	}
	if err := os.Remove(paths[2]); err != nil {
		t.Fatal(err)
	}
	wantBreak(t, dir, paths[3], 0)
	for _, path := range paths[:5] { // the fifth was never to be deleted
		if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
			t.Fatal(err)
		}
	}
	wantBreak(t, dir, paths[5], 0)
}

// The retention record must agree with the log's actual start.
func TestVerifyFindsAnotherBeginning(t *testing.T) {
	t.Parallel()
	dir, _ := shrunk(t)
	paths := files(t, dir)
	lines := bytes.SplitAfter(read(t, paths[0]), []byte("\n"))
	lines[0] = bytes.Replace(lines[0], []byte("event-8"), []byte("event-7"), 1)
	write(t, paths[0], bytes.Join(lines, nil))
	wantBreak(t, dir, paths[0], 2)

	dir, _ = shrunk(t)
	paths = files(t, dir)
	first := read(t, paths[0])
	at := bytes.Index(first, []byte(`"prev":"`)) + len(`"prev":"`)
	first[at] = "01"[first[at]&1^1] // the first line names a different predecessor
	write(t, paths[0], first)
	if _, err := store.Verify(dir); err == nil {
		t.Error("Verify takes a log whose first record follows another one than was deleted")
	}
}

// Callers choose names in their records, but cannot forge a retention record with them.
func TestCallersTellNoBeginning(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	l := open(t, quiet(dir, false))
	appendRecords(t, l, 0, 4)
	r := record(4)
	r.RequestParameters = audit.Params{}
	r.RequestParameters.Map("encryptionContext", map[string]string{
		"eventName": "DeleteAuditRecords", "eventSource": "kmsd.local", "eventType": "AwsServiceEvent", "firstSeq": "3",
	})
	if err := l.Append(t.Context(), r); err != nil {
		t.Fatal(err)
	}
	closeLog(t, l)
	verify(t, dir, 5)
	paths := files(t, dir)
	if err := os.Remove(paths[0]); err != nil {
		t.Fatal(err)
	}
	wantBreak(t, dir, paths[1], 0)
}

// Nothing is deleted before the retention record is on disk.
func TestNothingIsDeletedUntold(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*store.Config, *disk){
		"no event yet":  func(cfg *store.Config, _ *disk) { cfg.OwnEvent = func() *audit.Record { return nil } },
		"write fails":   func(_ *store.Config, d *disk) { d.fail(fault{call: "write", err: syscall.ENOSPC}) },
		"fsync fails":   func(_ *store.Config, d *disk) { d.fail(fault{call: "sync", err: syscall.EIO}) },
		"record is big": func(cfg *store.Config, _ *disk) { cfg.OwnEvent = bigEvent },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir, disk := newLog(t, 12, twoAFile), newDisk()
			cfg := keeping(dir, store.Retention{Bytes: 1})
			cfg.SetOpen(disk.open)
			synctest.Test(t, func(t *testing.T) {
				l := open(t, cfg)
				change(&cfg, disk)
				if name == "no event yet" || name == "record is big" {
					closeLog(t, l)
					l = open(t, cfg)
				}
				<-time.After(oneLook)
				synctest.Wait()
				_ = l.Close() // the disk fails
			})
			if plain, packed, _ := names(t, dir); len(packed) != 4 {
				t.Errorf("the directory holds %v and %v", plain, packed)
			}
		})
	}
}

func bigEvent() *audit.Record {
	r := ownEvent()
	r.EventID = strings.Repeat("x", 1<<20)
	return r
}

// The retention record is not repeated while the files cannot be removed.
func TestBeginningIsToldOnce(t *testing.T) {
	t.Parallel()
	dir := newLog(t, 12, twoAFile)
	// A directory that is not empty cannot be removed like a file.
	stone := files(t, dir)[0] + ".torn"
	if err := os.MkdirAll(filepath.Join(stone, "x"), 0o700); err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		l := open(t, keeping(dir, store.Retention{Bytes: 1}))
		<-time.After(time.Hour)
		synctest.Wait()
		closeLog(t, l)
	})
	// The first retention record starts a file, so one more file expires, which a second record
	// reports.
	if sum := verify(t, dir, 14); sum.First != 1 {
		t.Errorf("the log begins with record %d", sum.First)
	}
}

// A file's torn lines are deleted with it.
func TestTornLinesAreDeletedWithTheirFile(t *testing.T) {
	t.Parallel()
	dir := newLog(t, 12, twoAFile)
	write(t, filepath.Join(dir, filepath.Base(files(t, dir)[0])+".torn"), []byte("half a line"))
	tended(t, keeping(dir, store.Retention{Bytes: 1}))
	if plain, packed, others := names(t, dir); len(plain) != 3 || len(packed)+len(others) != 0 {
		t.Errorf("the directory holds %v, %v and %v", plain, packed, others)
	}
}
