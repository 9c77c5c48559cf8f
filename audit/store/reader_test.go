package store_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/audit/store"
	"github.com/kmsd/kmsd/internal/volume"
)

// reads returns everything that a reader yields until io.EOF: event IDs of records, and gaps as
// "3>7".
func reads(t testing.TB, r *store.Reader) (got []string) {
	t.Helper()
	for {
		line, seq, err := r.Next()
		var gap *store.GapError
		switch {
		case err == io.EOF:
			return got
		case errors.As(err, &gap):
			got = append(got, fmt.Sprintf("%d>%d", gap.After, gap.First))
		case err != nil:
			t.Fatalf("Next: %v", err)
		default:
			_, id, _ := bytes.Cut(line, []byte(`"eventID":"event-`))
			id, _, _ = bytes.Cut(id, []byte(`"`))
			got = append(got, fmt.Sprintf("%d:%s", seq, id))
		}
	}
}

// wantRead compares what a reader has with texts such as "1:0 2:1", separated by spaces.
func wantRead(t testing.TB, r *store.Reader, want string) {
	t.Helper()
	if got := strings.Join(reads(t, r), " "); got != want {
		t.Errorf("the reader has %q, want %q", got, want)
	}
}

// numbered returns the records from to to in the format of wantRead.
func numbered(from, to int) string {
	var all []string
	for i := from; i < to; i++ {
		all = append(all, fmt.Sprintf("%d:%d", i+1, i))
	}
	return strings.Join(all, " ")
}

// A reader has each record as soon as it is written, over many files, some compressed meanwhile.
func TestReaderFollowsLog(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		l := open(t, quiet(dir, true))
		r, late := store.NewReader(dir, 0), store.NewReader(dir, 5)
		wantRead(t, r, "")
		for i := range 12 {
			appendRecords(t, l, i, i+1)
			wantRead(t, r, numbered(i, i+1))
		}
		<-time.After(oneLook)
		synctest.Wait()
		if _, packed, _ := names(t, dir); len(packed) == 0 {
			t.Error("no file was compressed")
		}
		wantRead(t, late, numbered(5, 12))
		wantRead(t, store.NewReader(dir, 4), numbered(4, 12))
		wantRead(t, store.NewReader(dir, 12), "")
		if err := errors.Join(r.Close(), late.Close()); err != nil {
			t.Error(err)
		}
		appendRecords(t, l, 12, 13)
		wantRead(t, r, numbered(12, 13)) // it opens the file again
		_ = r.Close()
	})
}

// A gap caused by a crash or by changes to the files is reported once, and the reader continues.
func TestReaderGoesOnBehindGaps(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		change func(t *testing.T, dir string, paths []string) // of a log that was read to record 12
		read   string                                         // by the same reader
		resume string                                         // by a reader that resumes from its mark
	}{
		"unfinished line": {func(t *testing.T, _ string, paths []string) {
			write(t, paths[5], append(read(t, paths[5]), `{"eventVersion":`...))
		}, "", ""},
		"the last record is lost": {func(t *testing.T, _ string, paths []string) {
			cutLines(t, paths[5], 1)
		}, "12>11 11:10", "12>11 11:10"},
		"another record took its place": {func(t *testing.T, dir string, paths []string) {
			cutLines(t, paths[5], 1)
			l := open(t, quiet(dir, false))
			appendRecords(t, l, 20, 22)
			closeLog(t, l)
		}, "13:21", "12>9 9:8 10:9 11:10 12:20 13:21"},
		"started again": {func(t *testing.T, dir string, paths []string) {
			for _, path := range paths {
				if err := os.Remove(path); err != nil {
					t.Fatal(err)
				}
			}
			cfg := quiet(dir, false)
			cfg.Now = func() time.Time { return time.Now().Add(time.Hour) }
			l := open(t, cfg)
			appendRecords(t, l, 0, 2)
			closeLog(t, l)
		}, "12>1 1:0 2:1", "12>1 1:0 2:1"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := newLog(t, 12, twoAFile)
			r := store.NewReader(dir, 10)
			defer r.Close()
			line, _, err := r.Next()
			for err == nil {
				line, _, err = r.Next()
			}
			if err != io.EOF || line != nil {
				t.Fatalf("Next: %q, %v", line, err)
			}
			last := store.NewReader(dir, 11)
			defer last.Close()
			if _, _, err := last.Next(); err != nil {
				t.Fatal(err)
			}
			mark := last.Mark()
			tt.change(t, dir, files(t, dir))
			wantRead(t, r, tt.read)
			resumed := store.ResumeReader(dir, mark)
			defer resumed.Close()
			wantRead(t, resumed, tt.resume)
			wantRead(t, r, "")
		})
	}
}

// cutLines removes the last n lines of a file.
func cutLines(t *testing.T, path string, n int) {
	t.Helper()
	lines := bytes.SplitAfter(read(t, path), []byte("\n"))
	if err := os.Truncate(path, int64(len(bytes.Join(lines[:len(lines)-1-n], nil)))); err != nil {
		t.Fatal(err)
	}
}

// Damage in the middle costs the lines that it touches.
func TestReaderPassesOverDamage(t *testing.T) {
	t.Parallel()
	dir := packed(t)
	_, packed, _ := names(t, dir)
	write(t, filepath.Join(dir, packed[1]), []byte("no gzip"))
	newest := files(t, dir)[1]
	write(t, newest, bytes.Replace(read(t, newest), []byte(`"kmsd":`), []byte(`"xmsd":`), 1))
	r := store.NewReader(dir, 0)
	defer r.Close()
	wantRead(t, r, "1:0 2:1 2>5 5:4 6:5 7:6 8:7 9:8 10:9 10>12 12:11")
}

// Wait returns for the next record, and when the log is closed.
func TestWait(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		l := open(t, quiet(dir, false))
		heard := make(chan error)
		wait := func(after uint64) { heard <- l.Wait(t.Context(), after) }
		go wait(0)
		synctest.Wait()
		appendRecords(t, l, 0, 1)
		if err := <-heard; err != nil {
			t.Error(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := l.Wait(ctx, 0); err != nil {
			t.Error(err)
		}
		if err := l.Wait(ctx, 1); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Wait without a record: %v", err)
		}
		go wait(1)
		synctest.Wait()
		closeLog(t, l)
		if err := <-heard; !errors.Is(err, store.ErrClosed) {
			t.Errorf("Wait at the end: %v", err)
		}
	})
}

// The log keeps what is held, until its volume is nearly full.
func TestHold(t *testing.T) {
	t.Parallel()
	onSmallAndLargeVolumes(t, testHold)
}

func testHold(t *testing.T, room func(free uint64) volume.Room) {
	dir := newLog(t, 12, twoAFile)
	synctest.Test(t, func(t *testing.T) {
		var free atomic.Uint64
		free.Store(11)
		cfg := keeping(dir, store.Retention{Bytes: 1})
		cfg.SetRoom(func() volume.Room { return room(free.Load()) })
		l := open(t, cfg)
		slow, quick := l.Hold("slow"), l.Hold("quick")
		begins := func(want uint64) {
			t.Helper()
			<-time.After(oneLook)
			synctest.Wait()
			if sum, err := store.Verify(dir); err != nil || sum.First != want {
				t.Errorf("the log begins with record %d, want %d: %v", sum.First, want, err)
			}
		}
		quick.Done(12)
		begins(1)
		slow.Done(3)
		begins(3)
		l.Hold("slow").Done(4)
		begins(5)
		free.Store(9)
		begins(11) // the retention records have started another file
		if text := string(content(t, dir)); !strings.HasSuffix(text, "\n") || !strings.Contains(text, `"unread":{"slow":6}`) || strings.Count(text, `"unread"`) != 1 {
			t.Errorf("no record tells that 5 to 10 were not read: %s", text[strings.LastIndex(text, "DeleteAuditRecords"):])
		}
		free.Store(11)
		appendRecords(t, l, 12, 16)
		begins(11)
		slow.Enforce()
		free.Store(9)
		begins(11)
		slow.Release()
		quick.Release()
		<-time.After(oneLook)
		synctest.Wait()
		if sum, err := store.Verify(dir); err != nil || sum.First == 11 {
			t.Errorf("nothing is deleted although nothing is held: %v", err)
		}
		closeLog(t, l)
	})
}

func BenchmarkReader(b *testing.B) {
	const records = 10_000
	dir := newLog(b, records, 0)
	b.ReportAllocs()
	b.SetBytes(int64(len(content(b, dir)) / records))
	r := store.NewReader(dir, 0)
	defer r.Close()
	for b.Loop() {
		_, _, err := r.Next()
		if err == io.EOF {
			err = r.Close()
			r = store.NewReader(dir, 0)
		}
		if err != nil {
			b.Fatal(err)
		}
	}
}
