package usage_test

import (
	"crypto/sha256"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/fxamacker/cbor/v2"
	"go.etcd.io/bbolt"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/audit/usage"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/test/kit/testusage"
	"github.com/kmsd/kmsd/wire/admin"
)

// addLines gives a Counter the lines of a log that it asks for, one request a second.
func addLines(c *usage.Counter, log string, from, to uint64) {
	for seq := max(from, c.After(search.Log{Name: log})+1); seq <= to; seq++ {
		c.Add(log, call(seq, int64(seq)))
	}
}

// wantCounted checks the requests of November, and the nodes or reasons that are reported as
// missing.
func wantCounted(t *testing.T, c *usage.Counter, s *testkit.Solo, requests uint64, missing ...string) {
	t.Helper()
	list, got := testusage.All(t, c, s.Machine.View(), "2026-11")
	var named []string
	for _, m := range got {
		named = append(named, m.NodeID+m.Reason)
	}
	if plain(list) != requests || fmt.Sprint(named) != fmt.Sprint(missing) {
		t.Errorf("got %d requests and %+v missing, want %d and %q", plain(list), got, requests, missing)
	}
}

// The survivor keeps its log under a new id. What the lost nodes wrote last is missing, in that month.
func TestAfterRecover(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	cfg := usage.Config{Path: filepath.Join(t.TempDir(), "usage.db"), View: s.Machine.View, Now: s.Now, Self: "before"}
	c := testusage.OpenWith(t, cfg)
	addLines(c, "before", 1, 10)
	addLines(c, "lost", 1, 5)
	wantCounted(t, c, s, 15)
	must(t, c.Close())
	s.Advance(time.Minute)
	s.RestoreFromBackup(t)
	cfg.Self = "another"
	for range 2 {
		var held uint64
		cfg.Saved = func(log string, seq uint64) {
			if log == cfg.Self {
				held = seq
			}
		}
		c = testusage.OpenWith(t, cfg)
		addLines(c, "another", 1, 12)
		wantCounted(t, c, s, 17, "lost")
		s.Advance(10 * 24 * time.Hour)
		if _, missing := testusage.All(t, c, s.Machine.View(), "2026-12"); missing != nil || held != 12 {
			t.Errorf("the next month misses %+v; the log is released up to %d", missing, held)
		}
		must(t, c.Close())
	}
}

// A node that joins again with its old log has it counted once by the others.
func TestLogUnderAnotherID(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	c := testusage.Open(t, filepath.Join(t.TempDir(), "usage.db"), s.Machine.View, s.Now)
	s.Must(t, "ListKeys", testkit.JSON{})
	testusage.Feed(t, c, "before", s.AuditDir)
	s.Must(t, "ListKeys", testkit.JSON{})
	testusage.Feed(t, c, "after", s.AuditDir)
	wantCounted(t, c, s, 2)
}

func TestAfterInitFromBackup(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	s.Advance(time.Minute)
	s.RestoreFromBackup(t)
	c := testusage.OpenWith(t, usage.Config{Path: filepath.Join(t.TempDir(), "usage.db"), View: s.Machine.View, Now: s.Now, Self: "another"})
	pending := call(1, 0) // the backup has the record of its last write
	pending.ReadOnly = false
	c.Add("another", pending)
	c.Add("another", call(2, 70))
	wantCounted(t, c, s, 2, admin.MissingBeforeBackup)
}

// A copy that was deleted to free disk space comes back in two parts, one of which was already
// counted.
func TestCopyComesBack(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	path := filepath.Join(t.TempDir(), "usage.db")
	c := testusage.Open(t, path, s.Machine.View, s.Now)
	addLines(c, "b", 1, 10)
	addLines(c, "b", 31, 40)
	wantCounted(t, c, s, 20, "b")
	for seq := uint64(1); seq <= 20; seq++ {
		c.Add("b.past-31", call(seq, int64(seq)))
	}
	wantCounted(t, c, s, 30, "b")
	must(t, c.Close())
	c = testusage.Open(t, path, s.Machine.View, s.Now)
	addLines(c, "b.past-31", 1, 30)
	wantCounted(t, c, s, 40)
}

// A member is named as soon as it lags, even if none of its records has ever come, and so are
// records that are there and not read yet.
func TestLaggingMember(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	s.RestoreFromBackup(t) // gives the state the member "another"
	s.Advance(time.Second)
	lags := true
	c := testusage.OpenWith(t, usage.Config{Path: filepath.Join(t.TempDir(), "usage.db"), View: s.Machine.View, Now: s.Now, Self: "a",
		Lags: func(string) bool { return lags }})
	c.Add("a", call(1, -1))
	c.Add("another", call(1, 0))
	wantCounted(t, c, s, 2, "another")
	lags = false
	wantCounted(t, c, s, 2)
	c.After(search.Log{Name: "a", Head: func() uint64 { return 5 }})
	wantCounted(t, c, s, 2, "a")
}

func restore(t *testing.T, s *testkit.Solo, state *fsm.Snapshot) {
	t.Helper()
	id, parts := [16]byte{1}, uint32(0)
	for part := range state.Parts() {
		s.Apply(t, fsm.StageState{Restore: id, Part: parts, Records: part})
		parts++
	}
	s.Apply(t, fsm.RestoreState{Restore: id, Parts: parts})
}

// A key is charged for the hours in which it was in the state, whatever restores do.
func TestKeysAcrossRestores(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	c := testusage.Open(t, filepath.Join(t.TempDir(), "usage.db"), s.Machine.View, s.Now)
	want := func(key string, hours float64) {
		t.Helper()
		wantHours(t, c, s, "2026-11", 720, key, hours)
	}
	s.Advance(30 * time.Minute) // so each span touches one more hour than it lasts
	stays := s.NewKey(t)
	early := s.Machine.Snapshot()
	want(stays, 0)
	young := s.NewKey(t)
	testusage.Feed(t, c, "n", s.AuditDir)
	late := s.NewKey(t) // its record comes after the restore
	s.Advance(10 * time.Hour)
	undo := s.Machine.Snapshot()
	restore(t, s, early)
	want(young, 11)
	testusage.Feed(t, c, "n", s.AuditDir)
	s.Advance(5 * time.Hour)
	want(stays, 16)
	want(young, 11)
	want(late, 11)
	restore(t, s, undo)
	want(young, 11)
	s.Advance(2 * time.Hour)
	want(stays, 18)
	want(young, 14)
	want(late, 14)
}

// The requests of an account stay on the bill when a restore has removed the account.
func TestAccountThatIsGone(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	c := testusage.Open(t, filepath.Join(t.TempDir(), "usage.db"), s.Machine.View, s.Now)
	e := call(1, 0)
	e.Account, e.Caller.Account = []byte("222222222222"), []byte("222222222222")
	c.Add("a", e)
	wantCounted(t, c, s, 1)
}

// addKeys gives the second account keys.
func addKeys(t testing.TB, s *testkit.Solo, n int) {
	s.ApplyAll(t, n, func(i int) fsm.Args {
		return fsm.CreateKey{Policy: "{}", Key: fsm.Key{
			Account: testkit.OtherAccount, Region: testkit.Region, ID: fmt.Sprintf("%08x-12ab-44cd-86ef-1234567890ab", i),
			Created: s.Now().UnixMilli(), Spec: awstypes.SymmetricDefault, Usage: awstypes.EncryptDecrypt, Origin: awstypes.OriginExternal,
			Manager: awstypes.ManagerCustomer, State: awstypes.PendingImport, PolicyHash: sha256.Sum256([]byte("{}")),
		}}
	})
	s.Advance(time.Hour)
}

// More keys than a page has, behind an account that has none. The View that is given stays as it
// was, because each read would make the next one slower.
func TestManyKeys(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	addKeys(t, s, 2500)
	path := filepath.Join(t.TempDir(), "usage.db")
	view := s.Machine.View()
	list, _ := testusage.All(t, testusage.Open(t, path, s.Machine.View, s.Now), view, "2026-11")
	if len(list) != 2500 || len(view.Reads()) > 10 || usage.Damaged(path) {
		t.Errorf("got %d keys with %d reads; damaged: %v", len(list), len(view.Reads()), usage.Damaged(path))
	}
}

// Stored data has a backfill's position under the backfill's name too.
func TestBackfillPositionIsStoredUnderItsName(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	path := filepath.Join(t.TempDir(), "usage.db")
	c := testusage.Open(t, path, s.Machine.View, s.Now)
	addLines(c, "b", 31, 40)
	addLines(c, "b.past-31", 1, 20)
	wantCounted(t, c, s, 30, "b")
	must(t, c.Close())

	db, err := bbolt.Open(path, 0o600, nil)
	must(t, err)
	defer db.Close()
	var position struct{ Seq uint64 }
	must(t, db.View(func(tx *bbolt.Tx) error {
		return cbor.Unmarshal(tx.Bucket([]byte("logs")).Get([]byte("b.past-31")), &position)
	}))
	if position.Seq != 20 {
		t.Errorf("the backfill is counted up to line %d, want 20", position.Seq)
	}
}
