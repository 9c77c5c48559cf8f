package fsm_test

import (
	"testing"

	"github.com/kmsd/kmsd/fsm"
)

func rehearsed(id string) fsm.RestoreCluster {
	c := restored(id)
	c.ClusterVersion = fsm.VersionCheckedBackups
	c.Rehearsal = true
	return c
}

func (d *driver) backUpTo(name, ownKey string) fsm.BackupMark {
	d.t.Helper()
	mark := fsm.BackupMark{Made: d.time, Index: d.Index()}
	d.ok(fsm.RecordCoverage{Backup: mark, Keep: day, OffNodes: true, File: fsm.BackupFile{Name: name}, OwnKey: ownKey})
	return mark
}

func (d *driver) wantCoverage(when string, want fsm.Coverage) {
	d.t.Helper()
	if got := d.View().Meta().Coverage(); got != want {
		d.t.Errorf("%s: got %+v, want %+v", when, got, want)
	}
}

func TestCoverageOfFiles(t *testing.T) {
	t.Parallel()
	d := withToken(t)
	d.backUp(day, true)
	d.ok(fsm.VersionBump{Version: fsm.VersionCheckedBackups})
	d.backUpTo("first", "key")
	d.wantCoverage("after an upgrade with a bucket under an own key", fsm.Coverage{})
	fetched := d.backUp(0, true)
	good := d.backUpTo("good", "")
	d.backUpTo("third", "key")
	d.ok(fsm.DiscountBackup{Name: "first"})
	d.wantCoverage("with one good file", fsm.Coverage{Any: good, Automatic: good, OffNodes: good})
	d.ok(fsm.DiscountBackup{Name: "good"})
	d.ok(fsm.RecordCoverage{Backup: good, Keep: day, File: fsm.BackupFile{Name: "good"}})
	d.wantCoverage("after its loss and a late report", fsm.Coverage{Any: fetched, OffNodes: fetched})
}

func TestCoverageEndsWithNewRecipient(t *testing.T) {
	t.Parallel()
	d := withToken(t)
	fetched := d.backUp(0, true)
	d.ok(fsm.SetRecipients{Recipients: []string{"age1one", "age1two"}})
	d.wantCoverage("in an earlier cluster version", fsm.Coverage{Any: fetched, OffNodes: fetched})
	d.ok(fsm.VersionBump{Version: fsm.VersionCheckedBackups})
	d.ok(fsm.SetRecipients{Recipients: []string{"age1one"}})
	d.wantCoverage("with fewer recipients", fsm.Coverage{Any: fetched, OffNodes: fetched})
	for _, change := range []fsm.Args{fsm.SetRecovery{Recipient: "age1new"}, fsm.SetRecipients{Recipients: []string{"age1two"}}} {
		d.backUpTo("file", "")
		begun := fsm.BackupMark{Made: d.time, Index: d.Index()}
		d.ok(change)
		d.ok(fsm.RecordCoverage{Backup: begun, OffNodes: true})
		d.wantCoverage("with a new recipient", fsm.Coverage{})
	}
}

func TestMayBeCopy(t *testing.T) {
	t.Parallel()
	recovered := func(id string) fsm.RestoreCluster {
		c := restored(id)
		c.ClusterVersion = fsm.VersionCheckedBackups
		c.InPlace = true
		return c
	}
	d := withToken(t)
	for i, step := range []struct {
		args fsm.Args
		want bool
	}{
		{restored("node-v"), true},
		{recovered("node-w"), true},
		{fsm.ResumeDue{}, false},
		{recovered("node-x"), false},
		{recovered("node-y"), false},
		{rehearsed("node-z"), true},
	} {
		d.ok(step.args)
		if got := d.View().MayBeCopy(); got != step.want {
			t.Errorf("step %d: got %t", i, got)
		}
	}
}
