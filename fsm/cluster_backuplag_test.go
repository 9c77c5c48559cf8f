package fsm_test

import (
	"bytes"
	"testing"

	"github.com/kmsd/kmsd/fsm"
)

func TestChangedSince(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	for _, c := range []struct {
		command fsm.Args
		changed bool
	}{
		{createKey(1), true},
		{setState(1, false), true},
		{fsm.SetConfig{LeasesOff: new(true)}, true},
		{fsm.RevokeSessions{Offset: 7}, true},
		{fsm.SetRecipients{Recipients: []string{"age1a", "age1b"}}, true},
		{fsm.SetRecipients{Recipients: []string{"age1a"}}, true},
		{fsm.LeaderOpen{Term: 9, NodeID: "node-a", Mark: 5}, false},
		{fsm.BeginBackupSeries{Seed: "seed"}, false},
	} {
		backup := d.backUp(day, true)
		d.ok(c.command)
		if got := d.Snapshot().ChangedSince(backup.Index); got != c.changed {
			t.Errorf("after %T: got %v, want %v", c.command, got, c.changed)
		}
	}
}

// A snapshot has no trace of a deleted record, nor of when sessions were revoked.
func TestChangedSinceAcrossSnapshots(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	date := d.time + 8*day
	d.ok(createKey(1))
	d.ok(scheduleDeletion(1, date))
	for _, command := range []fsm.Args{deleteKey(1, date), fsm.RevokeSessions{Offset: 7}} {
		before := d.backUp(day, true)
		d.atTime(date + day).ok(command)
		var buf bytes.Buffer
		if err := d.Snapshot().Persist(&buf); err != nil {
			t.Fatal(err)
		}
		if err := d.Restore(&buf); err != nil {
			t.Fatal(err)
		}
		if !d.Snapshot().ChangedSince(before.Index) {
			t.Errorf("%T is forgotten", command)
		}
		if after := d.backUp(day, true); d.Snapshot().ChangedSince(after.Index) {
			t.Errorf("a backup after %T is not enough", command)
		}
	}
}
