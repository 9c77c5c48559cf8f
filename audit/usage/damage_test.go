package usage_test

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/audit/usage"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/test/kit/testusage"
	"github.com/kmsd/kmsd/wire/admin"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func readFile(t *testing.T, path string) []byte {
	t.Helper()
	text, err := os.ReadFile(path)
	must(t, err)
	return text
}

// earlierFile returns the totals that a node wrote before they had checksums: 66 requests with 60
// keys in December 2026, from a log of 67 records.
func earlierFile(t *testing.T) []byte {
	t.Helper()
	packed, err := gzip.NewReader(bytes.NewReader(readFile(t, "testdata/without-checksums.db.gz")))
	must(t, err)
	text, err := io.ReadAll(packed)
	must(t, err)
	return text
}

// soundFile returns totals of this release, with the same requests.
func soundFile(t *testing.T, s *testkit.Solo) []byte {
	t.Helper()
	path := filepath.Join(t.TempDir(), "usage.db")
	must(t, os.WriteFile(path, earlierFile(t), 0o600))
	c := testusage.Open(t, path, s.Machine.View, s.Now)
	testusage.All(t, c, s.Machine.View(), "2026-12")
	must(t, c.Close())
	return readFile(t, path)
}

func plain(list []admin.Usage) (n uint64) {
	for _, u := range list {
		n += u.Requests.Plain
	}
	return n
}

// Stored data in an earlier form keeps its totals, and its own log where the node has a new id.
func TestEarlierFile(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	path := filepath.Join(t.TempDir(), "usage.db")
	must(t, os.WriteFile(path, earlierFile(t), 0o600))
	for range 2 {
		c := testusage.OpenWith(t, usage.Config{Path: path, View: s.Machine.View, Now: s.Now, Self: "recovered"})
		list, missing := testusage.All(t, c, s.Machine.View(), "2026-12")
		if after := c.After(search.Log{Name: "recovered"}); len(list) != 60 || plain(list) != 66 || missing != nil || after != 67 {
			t.Errorf("got %d requests with %d keys up to line %d, missing %+v", plain(list), len(list), after, missing)
		}
		must(t, c.Close())
	}
}

// A damaged file is set aside, never over another one, and the report says so from then on.
func TestDamagedFile(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	path := filepath.Join(t.TempDir(), "usage.db")
	old := earlierFile(t)
	write := func(text []byte) func() error { return func() error { return os.WriteFile(path, text, 0o600) } }
	damages := []func() error{
		write(bytes.ReplaceAll(old, []byte("lives"), []byte("livus"))),
		write(bytes.ReplaceAll(old, []byte("lives"), []byte("|ives"))),
		write(old[:16<<10]), write(old[:100]), write(nil), write(bytes.Repeat([]byte("garbage"), 10_000)),
		func() error { return os.Mkdir(path, 0o700) },
		func() error { return syscall.Mkfifo(path, 0o600) },
	}
	for i, damage := range damages {
		must(t, errors.Join(os.RemoveAll(path), damage()))
		for range 2 {
			c := testusage.Open(t, path, s.Machine.View, s.Now)
			c.Add("a", call(1, 0))
			list, missing := testusage.All(t, c, s.Machine.View(), "2026-11")
			if plain(list) != 1 || len(missing) != 1 || missing[0].Reason != admin.MissingDamagedTotals {
				t.Errorf("damage %d: got %+v, missing %+v", i, list, missing)
			}
			if _, later := testusage.All(t, c, s.Machine.View(), "2026-12"); later != nil {
				t.Errorf("damage %d: a later month misses %+v", i, later)
			}
			must(t, c.Close())
		}
	}
	if aside, _ := filepath.Glob(path + ".damaged*"); len(aside) != len(damages) {
		t.Errorf("set aside: %q", aside)
	}
}

// A flipped bit is found or harmless. In a file without checksums it may change a number, and no more.
func TestFlippedBits(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	seed := sweep.Seed(t)
	random, path := rand.New(rand.NewPCG(seed, 0)), filepath.Join(t.TempDir(), "usage.db")
	for i, file := range [][]byte{earlierFile(t), soundFile(t, s)} {
		found := 0
		for range flips {
			at := random.IntN(len(file))
			if random.IntN(2) == 0 { // in the headers of a page
				at = at&^4095 + random.IntN(128)
			}
			text := slices.Clone(file)
			text[at] ^= 1 << random.IntN(8)
			must(t, os.WriteFile(path, text, 0o600))
			if usage.Damaged(path) {
				found++
				continue
			}
			c := testusage.Open(t, path, s.Machine.View, s.Now)
			c.Add("a", call(1, 0))
			list, _ := testusage.All(t, c, s.Machine.View(), "2026-12")
			must(t, c.Close())
			if i == 1 && (plain(list) != 66 || len(list) != 60) || usage.Damaged(path) {
				t.Fatalf("file %d, byte %d: got %d requests with %d keys, damaged later: %v", i, at, plain(list), len(list), usage.Damaged(path))
			}
		}
		t.Logf("file %d: %d of %d flips were damage", i, found, flips)
	}
	text := soundFile(t, s)
	must(t, os.WriteFile(path, bytes.ReplaceAll(text, []byte("kms1"), []byte("kms3")), 0o600))
	if !usage.Damaged(path) {
		t.Error("a changed value is not found")
	}
}

const flips = 60

// Damage while the node runs stops the counting, but not the node.
func TestDamageWhileOpen(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	file := soundFile(t, s)
	for _, keep := range []int{0, 8 << 10} {
		for _, rest := range [][]byte{nil, bytes.Repeat([]byte{0xa5}, len(file)-keep)} {
			path := filepath.Join(t.TempDir(), "usage.db")
			must(t, os.WriteFile(path, file, 0o600))
			c := testusage.Open(t, path, s.Machine.View, s.Now)
			must(t, os.WriteFile(path, append(readFile(t, path)[:keep], rest...), 0o600))
			for seq := range uint64(2) {
				c.Add("a", call(seq+1, 0))
				if page, err := c.Page(t.Context(), s.Machine.View(), usage.Query{Month: 2026*12 + 11}, testusage.Prices); err == nil {
					t.Errorf("got %+v", page)
				}
			}
			must(t, c.Close())
			if _, missing := testusage.All(t, testusage.Open(t, path, s.Machine.View, s.Now), s.Machine.View(), "2026-11"); len(missing) != 1 {
				t.Errorf("after the next start %+v is missing", missing)
			}
		}
	}
}

// Running out of file descriptors is not damage. The limit applies to the whole process, so the
// test does not run in parallel.
func TestErrorsThatAreNoDamage(t *testing.T) {
	s := testkit.Start(t)
	path, file := filepath.Join(t.TempDir(), "usage.db"), earlierFile(t)
	must(t, errors.Join(os.WriteFile(path, file, 0o600), os.WriteFile(path+".damaged", []byte("earlier"), 0o600)))
	var limit syscall.Rlimit
	must(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit))
	must(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Max: limit.Max}))
	_, err := usage.Open(usage.Config{Path: path, View: s.Machine.View, Logger: slog.New(slog.DiscardHandler)})
	must(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit))
	if !errors.Is(err, syscall.EMFILE) || !bytes.Equal(readFile(t, path), file) || string(readFile(t, path+".damaged")) != "earlier" {
		t.Errorf("got %v, or the files have changed", err)
	}
}

// Removing old months leaves a file that passes the check.
func TestPrunedFileIsSound(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	path := filepath.Join(t.TempDir(), "usage.db")
	must(t, os.WriteFile(path, earlierFile(t), 0o600))
	c := testusage.Open(t, path, s.Machine.View, s.Now)
	s.Advance(27 * 31 * 24 * time.Hour)
	c.Add("a", call(1, int64(s.Now().Sub(testkit.Began).Seconds())))
	list, _ := testusage.All(t, c, s.Machine.View(), "2026-12")
	must(t, c.Close())
	if diff := cmp.Diff([]admin.Usage(nil), list); diff != "" || usage.Damaged(path) {
		t.Errorf("damaged: %v; %s", usage.Damaged(path), diff)
	}
}
