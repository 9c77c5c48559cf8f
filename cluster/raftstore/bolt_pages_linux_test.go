package raftstore

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"runtime"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
	"golang.org/x/sys/unix"
)

// residentBytes returns how much of the file's mapping is resident (proc(5): smaps).
func residentBytes(t *testing.T, db *DB) int {
	t.Helper()
	text, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(text), strings.TrimPrefix(fmt.Sprintf("%p-", db.bolt.mapping()), "0x"))
	_, rest, _ = strings.Cut(rest, "Rss:")
	var kib int
	if _, err := fmt.Sscan(rest, &kib); err != nil || db.bolt.mapping() == nil {
		t.Fatalf("the mapping was not found: %v", err)
	}
	return kib << 10
}

func TestTheLogDoesNotStayResident(t *testing.T) {
	t.Parallel()
	const size = 32 << 20
	dir, data := t.TempDir(), bytes.Repeat([]byte("data"), 2000)
	logs := make([]*raft.Log, size/len(data))
	for i := range logs {
		logs[i] = &raft.Log{Index: uint64(i + 1), Term: 1, Data: data}
	}
	db, err := Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(db.StoreLogs(logs), db.Close()); err != nil {
		t.Fatal(err)
	}
	if db, err = Open(dir); err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if got := residentBytes(t, db); got > size/2 {
		t.Errorf("%d bytes are resident after Open", got)
	}
	for _, want := range logs {
		var got raft.Log
		if err := db.GetLog(want.Index, &got); err != nil || !bytes.Equal(got.Data, data) {
			t.Fatalf("entry %d differs: %v", want.Index, err)
		}
	}
	if got := residentBytes(t, db); got > size/2 {
		t.Errorf("%d bytes are resident after all entries were read", got)
	}
}

// openCold returns a log that is not in the page cache, unless the file system has no other place for it.
func openCold(t *testing.T, entries, size int) *DB {
	t.Helper()
	logs := make([]*raft.Log, entries)
	for i := range logs {
		logs[i] = &raft.Log{Index: uint64(i + 1), Term: 1, Data: make([]byte, size)}
	}
	db, err := Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	file, err := os.Open(db.Path())
	if err := errors.Join(err, db.StoreLogs(logs)); err != nil {
		t.Fatal(err)
	}
	db.bolt.releasePages()
	if err := errors.Join(unix.Fadvise(int(file.Fd()), 0, 0, unix.FADV_DONTNEED), file.Close()); err != nil {
		t.Fatal(err)
	}
	return db
}

// diskWaits returns how often a function has waited for a page of a mapped file.
func diskWaits(t *testing.T, do func() error) int {
	t.Helper()
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var before, after unix.Rusage
	if err := errors.Join(unix.Getrusage(unix.RUSAGE_THREAD, &before), do(), unix.Getrusage(unix.RUSAGE_THREAD, &after)); err != nil {
		t.Fatal(err)
	}
	return int(after.Majflt - before.Majflt)
}

func TestColdLogIsNotReadPageByPage(t *testing.T) {
	t.Parallel()
	const total = 4 << 20
	for _, size := range []int{1500, 64 << 10} {
		db := openCold(t, total/size, size)
		waits := diskWaits(t, func() (err error) {
			for index := 1; index <= total/size && err == nil; index++ {
				err = db.GetLog(uint64(index), new(raft.Log))
			}
			return err
		})
		if pages := total / pageSize; waits > pages/3 {
			t.Errorf("entries of %d bytes: reading %d pages has waited for the disk %d times", size, pages, waits)
		}
	}
}

func TestPreparedStepNeedsFewReads(t *testing.T) {
	t.Parallel()
	for _, size := range []int{1500, 64 << 10} {
		const entries = 200
		db := openCold(t, entries+10, size)
		end := db.PrepareStep(1, entries)
		if waits := diskWaits(t, func() error { return db.DeleteRange(1, end) }); waits > entries/5 {
			t.Errorf("entries of %d bytes: deleting %d has waited for the disk %d times", size, end, waits)
		}
	}
}
