package fsm_test

import (
	"testing"

	"github.com/kmsd/kmsd/fsm"
)

func mark(id uint64) fsm.LeaderOpen { return fsm.LeaderOpen{Term: 1, NodeID: "node-a", Mark: id} }

// fork returns a copy of the machine, like a disk that was restored from an image.
func (d *driver) fork() *driver {
	return &driver{Machine: restore(d.t, persist(d.t, d.Machine)), t: d.t, time: d.time}
}

func (d *driver) position() fsm.Position { return d.Snapshot().Position() }

func TestContains(t *testing.T) {
	t.Parallel()
	intact := started(t, nil)
	unmarked := intact.position()
	intact.ok(mark(1))
	intact.ok(createKey(1))
	image, restored := intact.position(), intact.fork()
	intact.ok(createKey(2))
	oneWriteLater := intact.position()
	intact.ok(mark(2))

	// The restored disk elects a leader, whose no-op takes the index of the write that it lacks.
	restored.Apply(restored.Index()+2, command(t, fsm.ReqKey{}, fsm.Meta{}, mark(3)))
	for i := range 10 {
		restored.ok(createKey(10 + i))
	}
	for _, tt := range []struct {
		name  string
		state *driver
		p     fsm.Position
		want  bool
	}{
		{"an empty state", restored, fsm.Position{}, true},
		{"a state before the first mark", restored, unmarked, true},
		{"an unmarked state that went on", restored, fsm.Position{Index: unmarked.Index + 1}, false},
		{"the common ancestor", restored, image, true},
		{"the common ancestor, from the other side", intact, image, true},
		{"itself", restored, restored.position(), true},
		{"its own future", intact, fsm.Position{Mark: 2, Index: intact.Index() + 1}, false},
		{"a write at the index of a no-op", restored, oneWriteLater, false},
		{"an unknown mark at a lower index", restored, intact.position(), false},
		{"an unknown mark at a higher index", intact, restored.position(), false},
	} {
		if got := tt.state.Snapshot().Contains(tt.p); got != tt.want {
			t.Errorf("%s: Contains(%+v) = %v, want %v", tt.name, tt.p, got, tt.want)
		}
	}
	if r := intact.do(mark(1)); !r.Conflict {
		t.Errorf("a mark's ID was used twice: got %+v, want a conflict", r)
	}
}

func TestRestoredClusterBeginsItsOwnHistory(t *testing.T) {
	t.Parallel()
	old := started(t, nil)
	old.ok(mark(1))
	before, recovered := old.position(), old.fork()
	cmd := restored("node-z")
	cmd.ClusterVersion = fsm.VersionHistory
	recovered.ok(cmd)
	old.ok(createKey(1))
	if s := recovered.Snapshot(); !s.Contains(before) || s.Contains(old.position()) {
		t.Error("the recovered cluster must contain the state that it began with, and no later one")
	}
	if old.Snapshot().Contains(recovered.position()) {
		t.Error("the old cluster contains the recovered one")
	}
}

func TestMarksArePruned(t *testing.T) {
	t.Parallel()
	const kept, retention = 4096, 30 * day
	d := started(t, nil)
	d.ok(fsm.RecordBackup{Made: start, Keep: retention, Index: 1})
	d.ok(mark(1))
	first := d.position()
	expiry := d.time + retention + 90*day
	next := uint64(2)
	add := func(n, want int) {
		t.Helper()
		for range n {
			d.ok(mark(next))
			next++
		}
		wantEqual(t, "marks", len(d.View().Marks()), want)
	}
	add(kept+8, kept+9)
	d.time = expiry - 2 // each command takes a millisecond
	add(1, kept+10)
	wantEqual(t, "the first mark is contained", d.Snapshot().Contains(first), true)
	add(1, kept+10) // the first mark expires, and no other
	d.time += day
	add(1, kept)
	wantEqual(t, "a pruned mark is contained", d.Snapshot().Contains(first), false)
	wantEqual(t, "an empty state is contained", d.Snapshot().Contains(fsm.Position{}), true)
	d.time += 1000 * day
	add(1, kept)
}
