package fsm_test

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

var coverageGoldens = []fsm.Args{
	restoredWithSeries("node-z"),
	fsm.RecordCoverage{Backup: fsm.BackupMark{Made: start + day, Index: 12}, Keep: 30 * day, OffNodes: true},
	fsm.BeginBackupSeries{Seed: "f81d4fae-7dec-11d0-a765-00a0c91e6bf6"},
	fsm.RecordCoverage{
		Backup: fsm.BackupMark{Made: start, Index: 12}, Keep: day, OwnKey: "key", RetainPrevious: true,
		File: fsm.BackupFile{Node: "node-a", Name: "kmsd.backup", Size: 4096, Base: 7, Added: 2},
	},
	fsm.DiscountBackup{Name: "kmsd.backup"},
	rehearsed("node-z"),
}

func restoredWithSeries(id string) fsm.RestoreCluster {
	c := restored(id)
	c.ClusterVersion = fsm.VersionBackupCoverage
	return c
}

// backUp records a backup of the current state.
func (d *driver) backUp(keep int64, offNodes bool) fsm.BackupMark {
	d.t.Helper()
	mark := fsm.BackupMark{Made: d.time, Index: d.Index()}
	d.ok(fsm.RecordCoverage{Backup: mark, Keep: keep, OffNodes: offNodes})
	return mark
}

func TestCoverage(t *testing.T) {
	t.Parallel()
	d := withToken(t)
	want := func(when string, want fsm.Coverage) {
		t.Helper()
		if got := d.View().Meta().Coverage(); got != want {
			t.Errorf("%s: got %+v, want %+v", when, got, want)
		}
	}
	old := fsm.BackupMark{Made: d.time, Index: d.Index()}
	d.ok(fsm.RecordBackup{Made: old.Made, Keep: day, Index: old.Index})
	want("after a backup of cluster version 5", fsm.Coverage{Any: old, Automatic: old})
	fetched := d.backUp(0, true)
	automatic := d.backUp(day, false)
	local := d.backUp(0, false)
	want("after one of each kind", fsm.Coverage{Any: local, Automatic: automatic, OffNodes: fetched})
	d.ok(fsm.RecordCoverage{Backup: old, Keep: day, OffNodes: true})
	want("after a late report", fsm.Coverage{Any: local, Automatic: automatic, OffNodes: fetched})
	if got := d.View().Meta().LastBackup; got != local.Made {
		t.Errorf("the last backup is of %d, want %d", got, local.Made)
	}
	d.ok(restoredWithSeries("node-z"))
	want("after a recovery", fsm.Coverage{Any: fetched, OffNodes: fetched})
}

// Two clusters that come from the same state have different series, and neither inherits files.
func TestBackupSeries(t *testing.T) {
	t.Parallel()
	seen := map[string]bool{}
	for _, node := range []string{"node-y", "node-z"} {
		d := withToken(t)
		d.ok(fsm.BeginBackupSeries{Seed: "first"})
		first := *d.View().Meta().BackupSeries
		d.ok(fsm.BeginBackupSeries{Seed: "second"})
		if got := *d.View().Meta().BackupSeries; got != first || first.UnnamedUntil != d.time-1 {
			t.Errorf("the series was %+v and is %+v", first, got)
		}
		seen[first.ID] = true
		d.ok(restoredWithSeries(node))
		got := *d.View().Meta().BackupSeries
		if seen[got.ID] || len(got.ID) != 8 || got.UnnamedUntil != 0 {
			t.Errorf("%s has the series %+v, and others have %v", node, got, seen)
		}
		seen[got.ID] = true
	}
}

// unbackedCheck compares a counter that has seen every state, and a new one, with expected counts.
func unbackedCheck(d *driver) func(when string, keys, materials int) {
	var running fsm.UnbackedCounter
	return func(when string, keys, materials int) {
		d.t.Helper()
		for _, c := range []*fsm.UnbackedCounter{&running, {}} {
			if k, m := c.Count(d.Snapshot(), d.View().Meta().Coverage().Any); k != keys || m != materials {
				d.t.Fatalf("%s: %d keys and %d materials are in no backup, want %d and %d", when, k, m, keys, materials)
			}
		}
	}
}

func TestUnbacked(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	want := unbackedCheck(d)
	want("at first", 0, 0)
	d.ok(createKey(1))
	d.ok(createMRK())
	d.ok(createImported(2))
	want("without a backup", 3, 2)
	d.backUp(0, false)
	want("after a backup", 0, 0)

	d.ok(setState(1, false))
	d.ok(setState(1, true))
	want("after a change to a key", 0, 0)
	d.ok(onDemand(1))
	d.ok(rotate(1, 1, awstypes.RotationOnDemand, d.key(1).OnDemandStart))
	want("after a rotation", 0, 1)
	replica := replicate(region, "eu-west-1")
	replica.Created = d.time
	d.ok(replica)
	want("with a replica", 1, 1)
	d.ok(importMaterial(2, 1, true, 0, ""))
	want("after an import", 1, 2)
	d.ok(deleteMaterial(2, 1))
	want("after the imported material was deleted", 1, 1)
	d.ok(createKey(3)) // its time of creation is before the backup's
	want("with a key from a slow clock", 2, 2)
	date := d.time + 8*day
	d.ok(scheduleDeletion(3, date))
	d.atTime(date + day).ok(deleteKey(3, date))
	want("after that key was deleted", 1, 1)
}

// A backup that was made while a restore was staged has a higher index than the restored records,
// and does not have them.
func TestUnbackedAfterRestore(t *testing.T) {
	t.Parallel()
	source, d := started(t, nil), started(t, nil)
	source.ok(createKey(1))
	source.ok(createKey(2))
	want := unbackedCheck(d)
	id := [16]byte{1}
	parts := d.stage(source.Snapshot(), id)
	d.backUp(day, true)
	want("while the restore is staged", 0, 0)
	d.ok(fsm.RestoreState{Restore: id, Parts: parts})
	want("after the restore", 2, 2)
	d.backUp(day, true)
	want("after the next backup", 0, 0)
}

// The count stays right while shards hold several records, and across snapshots, which do not keep
// when a shard was last changed.
func TestUnbackedAcrossSnapshots(t *testing.T) {
	t.Parallel()
	d, r := started(t, nil), rand.New(rand.NewPCG(1, 2))
	want := unbackedCheck(d)
	made, unbacked := 0, 0
	for round := range 9 {
		for range 150 {
			made, unbacked = made+1, unbacked+1
			d.ok(createKey(made))
			d.ok(setState(1+r.IntN(made), r.IntN(2) == 0))
		}
		if round%2 == 1 {
			var buf bytes.Buffer
			if err := d.Snapshot().Persist(&buf); err != nil {
				t.Fatal(err)
			}
			if err := d.Restore(&buf); err != nil {
				t.Fatal(err)
			}
		}
		want("after new keys", unbacked, unbacked)
		if round%3 == 2 {
			d.backUp(day, true)
			unbacked = 0
		}
	}
}

// BenchmarkUnbacked measures a metrics scrape with 100,000 keys that are in no backup, after one
// more was created.
func BenchmarkUnbacked(b *testing.B) {
	d := started(b, &fsm.Config{KeysPerRegion: 1 << 30})
	made := 0
	for ; made < 100_000; made++ {
		d.ok(createKey(made))
	}
	var c fsm.UnbackedCounter
	c.Count(d.Snapshot(), fsm.BackupMark{})
	for b.Loop() {
		made++
		d.ok(createKey(made))
		c.Count(d.Snapshot(), fsm.BackupMark{})
	}
}

func TestCoverageSnapshot(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	d.ok(fsm.BeginBackupSeries{Seed: "first"})
	d.backUp(30*day, true)
	checkSnapshot(t, "snapshot-1-coverage.hex", d)
}
