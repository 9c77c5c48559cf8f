package doctor

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/audit/store"
	"github.com/kmsd/kmsd/internal/sys/durable"
	"github.com/kmsd/kmsd/internal/volume"
	"github.com/kmsd/kmsd/wire/admin"
)

func wantResult(t *testing.T, got Result, level, text string) {
	t.Helper()
	if got.Level != level || !strings.Contains(got.Text, text) || (got.Fix == "") != (level == OK) {
		t.Errorf("got %+v, want %s with %q", got, level, text)
	}
}

// A slowDisk takes first for its first sync, and usual for the others.
type slowDisk struct {
	io.Writer
	first, usual time.Duration
	err          error
}

func (d *slowDisk) Sync() error {
	time.Sleep(d.first)
	d.first = d.usual
	return d.err
}

func TestSlowDisks(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const ms = time.Millisecond
		for _, c := range []struct {
			first, usual time.Duration
			level, text  string
		}{
			{100 * ms, 2 * ms, OK, "takes 2.0 ms (at most 100.0 ms)"},
			{25 * ms, 25 * ms, Warning, "writes are slow"},
			{300 * ms, 2 * ms, Warning, "can cause an election"},
			{time.Second, time.Second, Failed, "writes cause elections"},
		} {
			began := time.Now()
			samples, err := timeSyncs(&slowDisk{Writer: io.Discard, first: c.first, usual: c.usual})
			if err != nil || time.Since(began) > 2*time.Second {
				t.Fatalf("got %v after %v", err, time.Since(began))
			}
			wantResult(t, judgeSyncs("the directory", "/data", samples), c.level, c.text)
		}
		if _, err := timeSyncs(&slowDisk{Writer: io.Discard, err: syscall.EIO}); !errors.Is(err, syscall.EIO) {
			t.Errorf("a failed sync gives %v", err)
		}
	})
}

// The files' formats are those of proc_swaps(5), cgroups(7) and the kernel's sysfs-block-dm.
func TestSwapUse(t *testing.T) {
	t.Parallel()
	const heading = "Filename\tType\tSize\tUsed\tPriority\n"
	const mapped, file = heading + "/dev/dm-1 partition 1 0 -2\n", heading + "/swapfile file 1 0 -2\n"
	for name, c := range map[string]struct {
		level string
		files map[string]string
	}{
		"no table":       {Skipped, nil},
		"off":            {OK, map[string]string{"proc/swaps": heading}},
		"file":           {Warning, map[string]string{"proc/swaps": file}},
		"zram":           {OK, map[string]string{"proc/swaps": heading + "/dev/zram0 partition 1 0 5\n"}},
		"zram and file":  {Warning, map[string]string{"proc/swaps": file + "/dev/zram0 partition 1 0 5\n"}},
		"zram writeback": {Warning, map[string]string{"proc/swaps": heading + "/dev/zram0 partition 1 0 5\n", "sys/block/zram0/backing_dev": "/dev/sda2\n"}},
		"dm-crypt":       {OK, map[string]string{"proc/swaps": mapped, "sys/block/dm-1/dm/uuid": "CRYPT-PLAIN-swap\n"}},
		"dm-integrity":   {Warning, map[string]string{"proc/swaps": mapped, "sys/block/dm-1/dm/uuid": "CRYPT-INTEGRITY-swap\n"}},
		"LVM":            {Warning, map[string]string{"proc/swaps": mapped, "sys/block/dm-1/slaves/sda2": ""}},
		"LVM on LUKS":    {OK, map[string]string{"proc/swaps": mapped, "sys/block/dm-1/slaves/dm-0": "", "sys/block/dm-0/dm/uuid": "CRYPT-LUKS2-x\n"}},
		"slice":          {OK, map[string]string{"proc/swaps": file, "proc/self/cgroup": "0::/a/b\n", "sys/fs/cgroup/a/memory.swap.max": "0\n"}},
		"container":      {OK, map[string]string{"proc/swaps": file, "proc/self/cgroup": "0::/\n", "sys/fs/cgroup/memory.swap.max": "0\n"}},
		"no limit":       {Warning, map[string]string{"proc/swaps": file, "proc/self/cgroup": "0::/a\n", "sys/fs/cgroup/a/memory.swap.max": "max\n"}},
	} {
		root := fstest.MapFS{}
		for path, text := range c.files {
			root[path] = &fstest.MapFile{Data: []byte(text)}
		}
		t.Run(name, func(t *testing.T) { wantResult(t, SwapUse(root), c.level, "") })
	}
}

func FuzzSwapUse(f *testing.F) {
	f.Add("Filename\n/dev/dm-1 partition\n", "1:memory:/\n0::/../a\n")
	f.Fuzz(func(t *testing.T, swaps, cgroup string) {
		got := SwapUse(fstest.MapFS{"proc/swaps": {Data: []byte(swaps)}, "proc/self/cgroup": {Data: []byte(cgroup)}})
		if got.Level != OK && got.Level != Warning {
			t.Errorf("got %+v", got)
		}
	})
}

// writeDay writes the sparse file of a log that has received 12 GiB in a day, which compress to 1 GiB.
func writeDay(t *testing.T, dir string, now time.Time) {
	t.Helper()
	name := filepath.Join(dir, fmt.Sprintf("audit-%020d-%s.jsonl", 1, now.Add(-24*time.Hour).Format("20060102T150405Z")))
	if err := errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(name, nil, 0o600), os.Truncate(name, 12<<30)); err != nil {
		t.Fatal(err)
	}
}

func TestAuditSpace(t *testing.T) {
	t.Parallel()
	const gib, day = 1 << 30, 24 * time.Hour
	dir, now := t.TempDir(), time.Date(2026, 3, 4, 0, 0, 0, 0, time.UTC)
	writeDay(t, dir, now)
	writeDay(t, filepath.Join(dir, "nodes", "other"), now)
	for _, c := range []struct {
		keep   store.Retention
		usable uint64 // GiB above the 2 GiB that a node needs
		want   [][2]string
	}{
		{store.Retention{}, 9, [][2]string{{Warning, "no size limit"}, {Failed, "grow by 2048 MiB a day, which fills the volume within 5 days"}}},
		{store.Retention{Age: 400 * day}, 59, [][2]string{{Warning, "no size limit"}, {Warning, "within 30 days"}}},
		{store.Retention{Age: 30 * day}, 59, [][2]string{{Warning, "no size limit"}, {OK, "more than a year"}}},
		{store.Retention{}, 500, [][2]string{{Warning, "no size limit"}, {OK, "more than a year"}}}, // the copy is kept for 90 days
		{store.Retention{Bytes: 20 * gib}, 59, [][2]string{{OK, "more than a year"}}},
		{store.Retention{Bytes: 20 * gib}, 20, [][2]string{{Warning, "grow to 60 GiB, but only 44 GiB"}, {OK, "more than a year"}}},
	} {
		got := AuditSpace(dir, c.keep, volume.Room{Free: (c.usable + 2) * gib, Size: 1000 * gib}, now)
		if len(got) != len(c.want) {
			t.Fatalf("%+v: got %+v", c, got)
		}
		for i, want := range c.want {
			wantResult(t, got[i], want[0], want[1])
		}
	}
	wantResult(t, FreeSpace("the directory", dir, volume.Room{}), Skipped, "no size")
}

func TestErrorsStayOutOfText(t *testing.T) {
	t.Parallel()
	for _, warning := range []string{"backups have been failing since 12:00:00Z: open /planted", "the first line of /planted is a comment: change it"} {
		got := FromStatus(admin.Fix{Warning: warning, Command: ShowLog})
		if strings.Contains(got.Text, "planted") || !strings.Contains(got.Detail, "planted") {
			t.Errorf("got %+v", got)
		}
	}
	if got := Node.Fail("text", errors.New("dialing https://user:planted@host"), ShowLog); strings.Contains(got.Detail, "planted") {
		t.Errorf("got %+v", got)
	}
}

func TestAbandonedSyncFileIsRemoved(t *testing.T) {
	if _, temporary := durable.Unfinished(syncFile); !temporary {
		t.Errorf("a file %s would keep kmsd setup from using the data directory", syncFile)
	}
}

func TestSlowDiskIsCopiedBeforeAMount(t *testing.T) {
	t.Parallel()
	fix := judgeSyncs("the directory", "/data", []time.Duration{slowSync}).Fix
	if !strings.HasPrefix(fix, "findmnt ") || !strings.Contains(fix, "stop the node, copy") {
		t.Errorf("the fix is %s", fix)
	}
}
