package store_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kmsd/kmsd/audit/store"
)

// longAgo is before the start of virtual time.
var longAgo = time.Date(1999, 1, 1, 0, 0, 0, 0, time.UTC)

// cache makes a directory look unchanged for a long time, and has its listing and sizes cached.
// It needs virtual time, which is far from the directory's change time.
func cache(t *testing.T, dir string) {
	t.Helper()
	noError(t, os.Chtimes(dir, longAgo, longAgo))
	_, err := store.ForecastSize(dir, store.Retention{}, time.Now())
	noError(t, err)
	if !store.HasCachedListing(dir) {
		t.Fatal("the listing is not cached")
	}
}

// look lets an open log maintain its files.
func look(after time.Duration) {
	synctest.Sleep(after)
}

// compressedLog returns an open log with 20 records in 10 files, of which 8 are compressed, and their paths.
func compressedLog(t *testing.T, cfg store.Config) (*store.Log, []string) {
	t.Helper()
	cfg.Room = quiet(cfg.Dir, true).Room
	l := open(t, cfg)
	appendRecords(t, l, 0, 20)
	look(oneLook)
	paths, _ := filepath.Glob(filepath.Join(cfg.Dir, "audit-*.gz"))
	if len(paths) != 8 {
		t.Fatalf("%d files are compressed, want 8", len(paths))
	}
	cache(t, cfg.Dir)
	look(oneLook)
	return l, paths
}

func TestRecentlyChangedDirectoryIsNotCached(t *testing.T) {
	t.Parallel()
	for _, timeIsRestored := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			dir := t.TempDir()
			noError(t, os.Chtimes(dir, time.Now(), time.Now()))
			if timeIsRestored {
				time.Sleep(time.Until(changeTime(t, dir)))
			}
			for _, want := range []bool{false, false, true} {
				_, _, err := store.Extent(dir)
				if got := store.HasCachedListing(dir); got != want || err != nil {
					t.Errorf("at %v, cached is %v, %v", time.Now(), got, err)
				}
				time.Sleep(500 * time.Millisecond)
			}
		})
	}
}

// Replication, delivery and the index all use a Reader.
func TestCachedListingHidesNothingFromReaders(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		l := open(t, quiet(dir, false))
		appendRecords(t, l, 0, 6)
		cache(t, dir)
		following := store.NewReader(dir, 0)
		defer following.Close()
		wantRead(t, following, numbered(0, 6))

		appendRecords(t, l, 6, 10)
		wantRead(t, following, numbered(6, 10))

		paths := files(t, dir)
		cache(t, dir)
		noError(t, os.Remove(paths[0]))
		if oldest, newest, err := store.Extent(dir); oldest != 3 || newest != 9 {
			t.Errorf("the files start at %d to %d, %v, want 3 to 9", oldest, newest, err)
		}

		cache(t, dir)
		noError(t, os.Truncate(paths[2], 0))
		again := store.NewReader(dir, 0)
		defer again.Close()
		wantRead(t, again, "0>3 "+numbered(2, 4)+" 4>7 "+numbered(6, 10))
	})
}

func TestCachedListingHidesNothingFromVerification(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for name, change := range map[string]func(path string) error{
			"removed": os.Remove,
			"damaged": func(path string) error { return os.Truncate(path, 100) },
			"new": func(path string) error {
				return os.Link(path, filepath.Join(filepath.Dir(path), "audit-00000000000000000099-20300101T000000Z.jsonl"))
			},
		} {
			dir := newLog(t, 10, twoAFile)
			cache(t, dir)
			verify(t, dir, 10)
			noError(t, change(files(t, dir)[2]), os.Chtimes(dir, longAgo, longAgo))
			wantBroken(t, dir, name)
			if bad, _ := store.CheckFiles(t.Context(), dir); name != "removed" && len(bad) != 1 {
				t.Errorf("%s: CheckFiles reports %v", name, bad)
			}
		}
	})
}

// A program such as rsync restores the directory's modification time.
func TestCachedListingNoticesAChangeWithTheOldTime(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		dir := newLog(t, 10, twoAFile)
		cache(t, dir)
		cached := changeTime(t, dir)
		noError(t, os.Remove(files(t, dir)[0]), os.Chtimes(dir, longAgo, longAgo))
		for changeTime(t, dir).Equal(cached) { // until the file system's clock ticks
			noError(t, os.Chtimes(dir, longAgo, longAgo))
		}
		if oldest, _, err := store.Extent(dir); oldest != 3 {
			t.Errorf("the files start at %d, %v, want 3", oldest, err)
		}
	})
}

func changeTime(t *testing.T, path string) time.Time {
	t.Helper()
	var info unix.Stat_t
	noError(t, unix.Stat(path, &info))
	return time.Unix(info.Ctim.Unix())
}

func TestCachedListingHidesNoMissingFile(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cfg := tracked(t)
		l, compressed := compressedLog(t, cfg)
		noError(t, os.Truncate(files(t, cfg.Dir)[0], 100))
		look(oneLook)
		wantMissing(t, l, "[17-18]")

		noError(t, os.Truncate(compressed[3], 10))
		if bad, _ := store.CheckFiles(t.Context(), cfg.Dir); len(bad) != 2 {
			t.Errorf("CheckFiles reports %v, want both truncated files", bad)
		}
		reader := store.NewReader(cfg.Dir, 4)
		defer reader.Close()
		wantRead(t, reader, numbered(4, 6)+" 6>9 "+numbered(8, 16)+" 16>19 "+numbered(18, 20)) // the cached size hides nothing
		look(time.Hour + oneLook)
		wantMissing(t, l, "[7-8][17-18]")

		noError(t, os.Remove(compressed[1]))
		look(oneLook)
		wantMissing(t, l, "[3-4][7-8][17-18]")
	})
}

// limitedCopy returns an open copy with six files, which is less than a file below its size limit.
func limitedCopy(t *testing.T, all [][]byte) (*store.Mirror, string) {
	t.Helper()
	dir := blockCopy(t, 1, all[:12]...)
	stored, err := store.ForecastSize(dir, store.Retention{}, time.Now())
	noError(t, err)
	cfg := quiet(dir, false)
	cfg.MaxFileBytes = 1
	cfg.Retention.Bytes = int64(stored.Size) + 100
	m := openMirror(t, cfg)
	cache(t, dir)
	look(oneLook)
	return m, dir
}

func TestCachedListingHidesNothingFromRetention(t *testing.T) {
	t.Parallel()
	all := lines(t, newLog(t, 14, 0))
	grow := func(path string) error { return os.Truncate(path, int64(len(read(t, path))+200)) }
	for name, tt := range map[string]struct {
		change func(t *testing.T, m *store.Mirror, paths []string)
		oldest uint64
	}{
		"unchanged":  {func(*testing.T, *store.Mirror, []string) {}, 1},
		"new file":   {func(t *testing.T, m *store.Mirror, _ []string) { mirrorBlocks(t, m, 2, all[12:]...) }, 3},
		"grown file": {func(t *testing.T, _ *store.Mirror, paths []string) { noError(t, grow(paths[5])) }, 3},
		"grown and removed": {func(t *testing.T, _ *store.Mirror, paths []string) {
			noError(t, grow(paths[5]), os.Remove(paths[2]))
		}, 1},
		"grown and truncated": {func(t *testing.T, _ *store.Mirror, paths []string) {
			noError(t, grow(paths[5]), os.Truncate(paths[2], 1))
		}, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			m, dir := limitedCopy(t, all)
			tt.change(t, m, blockFiles(t, dir))
			look(oneLook)
			if got := filepath.Base(blockFiles(t, dir)[0])[:26]; got != fmt.Sprintf("audit-%020d", tt.oldest) {
				t.Errorf("%s: the oldest file is %s, want that of line %d", name, got, tt.oldest)
			}
		})
	}
}

func TestUnconfirmedEnds(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		dir := blockCopy(t, 2500, lines(t, newLog(t, 60, 0))...)
		paths := blockFiles(t, dir)
		starts, err := store.FileStarts(dir)
		noError(t, err)
		cache(t, dir)
		if got := slices.Collect(store.UnconfirmedEnds(t.Context(), dir)); got != nil || len(paths) < 7 {
			t.Fatalf("%d intact files have the unconfirmed ends %v", len(paths), got)
		}
		truncated, damaged := read(t, paths[0]), read(t, paths[1])
		damaged[len(damaged)-1]++
		write(t, paths[0], truncated[:len(truncated)-1])
		write(t, paths[1], damaged)
		write(t, paths[2], nil)
		noError(t, os.Remove(paths[5]))
		want := []uint64{starts[1] - 1, starts[2] - 1, starts[3] - 1, starts[6] - 1}
		if got := slices.Collect(store.UnconfirmedEnds(t.Context(), dir)); !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	})
}

// largeDirectory returns the paths of 1,100 compressed files of one byte each.
func largeDirectory(t *testing.T, dir string) (paths []string) {
	for i := range 1100 {
		paths = append(paths, filepath.Join(dir, fmt.Sprintf("audit-%020d-19990101T000000Z.jsonl.gz", i+1)))
		write(t, paths[i], []byte("x"))
	}
	return paths
}

func TestRoundAfterAChangeCachesALargeListing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		largeDirectory(t, dir)
		noError(t, os.Chtimes(dir, time.Now(), time.Now()))
		noError(t, store.ListForMaintenance(dir))
		if !store.HasCachedListing(dir) {
			t.Error("the listing is not cached, so every step would read the directory")
		}
	})
}

func TestLargeDirectorysSizesAreReadOnceAnHour(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		paths := largeDirectory(t, dir)
		wantSizeAfterRemoving := func(path string, want float64) {
			t.Helper()
			noError(t, os.Remove(path), os.Chtimes(dir, time.Now(), time.Now()))
			time.Sleep(25 * time.Minute)
			if got, err := store.ForecastSize(dir, store.Retention{}, time.Now()); got.Size != want || err != nil {
				t.Errorf("the size is %v, %v, want %v", got.Size, err, want)
			}
		}
		cache(t, dir)
		noError(t, os.Truncate(paths[500], 0), os.Truncate(paths[1098], 101))
		wantSizeAfterRemoving(paths[0], 1199)
		wantSizeAfterRemoving(paths[1], 1198)
		wantSizeAfterRemoving(paths[2], 1196)
	})
}
