package volume_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/internal/volume"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

const gib = 1 << 30

// A disk is a fake volume. It starts with 100 GiB free of 200.
type disk struct {
	file string
	free atomic.Int64
	size uint64
}

func newDisk(t *testing.T) *disk {
	d := &disk{file: filepath.Join(t.TempDir(), "room.json"), size: 200 * gib}
	d.free.Store(100 * gib)
	return d
}

func (d *disk) watch() *volume.Watch {
	return volume.New(volume.Config{
		Dir: "/", File: d.file, Now: time.Now, Logger: slog.New(slog.DiscardHandler),
		Measure: func(string) volume.Room { return volume.Room{Free: uint64(d.free.Load()), Size: d.size} },
	})
}

// live simulates a number of hours, changing the free space in each.
func (d *disk) live(t *testing.T, w *volume.Watch, hours int, change func(hour int) int64) {
	t.Helper()
	for hour := range hours {
		<-time.After(time.Hour)
		d.free.Add(change(hour))
		synctest.Wait()
	}
}

// The expected prediction is the free space divided by the daily growth.
func TestFull(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	steadily := func(int) int64 { return -gib }
	for name, tt := range map[string]struct {
		hours  int
		change func(hour int) int64
		in     time.Duration // 0: not within 60 days
	}{
		"half a day is not enough": {12, steadily, 0},
		"steadily":                 {50, steadily, 50 * time.Hour},
		"nothing changes":          {50, func(int) int64 { return 0 }, 0},
		"it empties":               {50, func(int) int64 { return gib / 4 }, 0},
		"by night":                 {96, func(hour int) int64 { return -gib / 2 * int64(hour/12%2) }, 304 * time.Hour},
		"as much goes as comes": {160, func(hour int) int64 {
			if hour%24 == 23 {
				return 23 * gib / 8
			}
			return -gib / 8
		}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newDisk(t)
			synctest.Test(t, func(t *testing.T) {
				w := d.watch()
				ctx, end := context.WithCancel(t.Context())
				go w.Run(ctx)
				d.live(t, w, tt.hours, tt.change)
				<-time.After(10 * time.Second)
				synctest.Wait()
				in, ok := w.Full()
				end()
				if soon := ok && in < 60*24*time.Hour; soon != (tt.in > 0) || (in-tt.in).Abs() > tt.in/10 && soon {
					t.Errorf("full in %v, %t; want %v", in, ok, tt.in)
				}
			})
		})
	}
}

// The history survives a restart. It is reset if the volume is resized or the file is malformed.
func TestNotesLast(t *testing.T) {
	t.Parallel()
	d := newDisk(t)
	synctest.Test(t, func(t *testing.T) {
		for range 30 { // a process each hour
			d.watch()
			<-time.After(time.Hour)
			d.free.Add(-gib)
		}
		if in, ok := d.watch().Full(); !ok || in.Round(time.Hour) != 70*time.Hour {
			t.Errorf("after restarts: full in %v, %t; want 70 hours", in, ok)
		}
		d.size += gib
		if in, ok := d.watch().Full(); ok {
			t.Errorf("of another size: full in %v", in)
		}
		d.size -= gib
		for _, text := range []string{"", "{", `{"time":1}`, `[{"time":"x"}]`} {
			if err := os.WriteFile(d.file, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			if in, ok := d.watch().Full(); ok {
				t.Errorf("with the file %q: full in %v", text, in)
			}
		}
		if err := errors.Join(os.Remove(d.file), os.Mkdir(d.file, 0o700)); err != nil {
			t.Fatal(err)
		}
		if space := d.watch().Room(); space.Size != d.size {
			t.Errorf("with a directory in the file's place: %+v", space)
		}
		d.free.Store(0)
		if in, ok := d.watch().Full(); !ok || in != 0 {
			t.Errorf("without room: full in %v, %t", in, ok)
		}
	})
}

// A Watch keeps measuring after any bit flip or truncation of its file, and ignores a sample with
// more free space than the volume's size.
func TestDamagedNotes(t *testing.T) {
	t.Parallel()
	d := newDisk(t)
	synctest.Test(t, func(t *testing.T) {
		samples := func(free int64) []byte {
			return fmt.Appendf(nil, `[{"time":%d,"free":%d,"size":%d},{"time":%d,"free":%d,"size":%[3]d}]`,
				time.Now().Add(-30*time.Hour).Unix(), free, d.size, time.Now().Unix(), 100*gib)
		}
		watch := func(text []byte) *volume.Watch {
			if err := os.WriteFile(d.file, text, 0o600); err != nil {
				t.Fatal(err)
			}
			return d.watch()
		}
		if _, ok := watch(samples(130 * gib)).Full(); !ok {
			t.Error("sound notes give no forecast")
		}
		if in, ok := watch(samples(900 * gib)).Full(); ok {
			t.Errorf("with more free room than the volume has: full in %v", in)
		}
		for i := range samples(130 * gib) {
			flipped := samples(130 * gib)
			flipped[i] ^= 1 << (i % 8)
			for _, text := range [][]byte{flipped, samples(130 * gib)[:i]} {
				w := watch(text)
				if in, _ := w.Full(); in < 0 || w.Room().Free != 100*gib {
					t.Errorf("with %q: full in %v, room %+v", text, in, w.Room())
				}
			}
		}
	})
}

func TestBelow(t *testing.T) {
	t.Parallel()
	for space, want := range map[volume.Room]bool{
		{}:                       false, // not known
		{Free: 0, Size: 1000}:    true,
		{Free: 99, Size: 1000}:   true,
		{Free: 100, Size: 1000}:  false,
		{Free: 1000, Size: 1000}: false,
	} {
		if got := space.Below(10); got != want {
			t.Errorf("%+v: below 10 %%: %t, want %t", space, got, want)
		}
	}
}

func TestMeasure(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if space := volume.Measure(dir); space.Size == 0 || space.Free > space.Size {
		t.Errorf("got %+v", space)
	}
	if space := volume.Measure(filepath.Join(dir, "absent")); space != (volume.Room{}) {
		t.Errorf("of a directory that is not there: %+v", space)
	}
	if !volume.Same(dir, filepath.Dir(dir)) || volume.Same(dir, filepath.Join(dir, "absent")) {
		t.Error("the volumes of a directory, its parent and one that is not there are confused")
	}
}

func TestLowOnInodes(t *testing.T) {
	t.Parallel()
	for room, want := range map[volume.Room]bool{
		{}:                                false, // the file system has no limit
		{Inodes: 1000}:                    true,
		{Inodes: 1000, FreeInodes: 99}:    true,
		{Inodes: 1000, FreeInodes: 100}:   false,
		{Inodes: 1e9, FreeInodes: 9999}:   true,
		{Inodes: 1e9, FreeInodes: 10_000}: false,
	} {
		if got := room.LowOnInodes(); got != want {
			t.Errorf("%+v: got %t", room, got)
		}
	}
}
