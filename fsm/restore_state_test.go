package fsm_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

const incomplete = "The backup has not arrived as a whole. Begin the restore anew."

var restoreID = [16]byte{5}

// stage uploads a state in parts, and returns their number.
func (d *driver) stage(s *fsm.Snapshot, id [16]byte) uint32 {
	d.t.Helper()
	d.UpgradeFor(s)
	n := uint32(0)
	for records := range s.Parts() {
		d.ok(fsm.StageState{Restore: id, Part: n, Records: records})
		n++
	}
	return n
}

// staged is the first part of a restore.
func staged(t testing.TB) fsm.StageState {
	t.Helper()
	d := started(t, nil)
	for records := range d.Snapshot().Parts() {
		return fsm.StageState{Restore: restoreID, Records: records}
	}
	t.Fatal("a state without parts")
	return fsm.StageState{}
}

// populatedStaged adds parts of a restore.
func populatedStaged(t testing.TB) *driver {
	t.Helper()
	d := populatedGrants(t)
	d.ok(staged(t))
	return d
}

// populated has records in every table.
func populated(t testing.TB) *driver {
	t.Helper()
	d := populatedFederation(t)
	d.addParameters()
	d.ok(createLink(1, account, d.time+linkLife))
	d.addSecrets()
	d.addKMIPClient()
	d.addKMIPObjects()
	d.ok(blockOf("ada"))
	d.ok(signOnWith("kmsd"))
	d.ok(retire(1, materialID(keyID(1))))
	d.ok(mark(1))
	d.PutNotice(fsm.RestoreNotice{Index: 1, Account: account, Changes: []fsm.Change{{Fate: fsm.FateRemoved, Kind: "key", Name: keyARN(9)}}})
	for name, n := range d.TableSizes() {
		if n == 0 {
			t.Errorf("table %s is not covered", name)
		}
	}
	return d
}

// The accounts' records are rolled back, and the cluster's records are unchanged.
func TestRestoreState(t *testing.T) {
	t.Parallel()
	d := populatedGrants(t)
	d.BulkKeys(createKey(1).Key, 1000, func(i int) string { return keyID(1000 + i) }) // more than one part
	before := d.Snapshot()
	want := restore(t, persist(t, d.Machine))

	d.ok(createKey(5000))
	d.ok(fsm.DeleteAlias{Account: account, Region: region, Name: "alias/b"})
	d.ok(nodeAdmit("token", "node-e", 6))
	d.ok(fsm.SetConfig{KeysPerRegion: new(uint32(7))})
	d.with(fsm.ReqKey{200}, fsm.Meta{}, setState(1, false))
	old := d.View()
	nodes, suspendedAt := old.Nodes(), d.time

	parts := d.stage(before, restoreID)
	if parts < 2 {
		t.Fatalf("%d parts: the test tests little", parts)
	}
	if _, ok := d.View().Key(region, keyID(5000)); !ok {
		t.Error("staged records are seen")
	}
	d.refused(fsm.RestoreState{Restore: restoreID, Parts: parts + 1}, awstypes.CodeConflict, incomplete)
	d.refused(fsm.RestoreState{Restore: [16]byte{6}, Parts: parts}, awstypes.CodeConflict, incomplete)

	d.Machine = restore(t, persist(t, d.Machine)) // a node may get the parts in a snapshot
	r := d.with(fsm.ReqKey{201}, fsm.Meta{Reads: old.Reads()}, fsm.RestoreState{Restore: restoreID, Parts: parts})
	if r.Err != nil || r.Conflict || !r.Replaced {
		t.Fatalf("got %+v, want that everything was replaced", r)
	}
	v := d.View()
	if _, ok := v.Key(region, keyID(5000)); ok {
		t.Error("a key of later is there")
	}
	if _, ok := v.Alias(account, region, "alias/b"); !ok {
		t.Error("a deleted alias is not back")
	}
	if v.Config().KeysPerRegion != want.View().Config().KeysPerRegion {
		t.Error("the settings are not those of before")
	}
	if diff := cmp.Diff(v.Nodes(), nodes); diff != "" {
		t.Errorf("members: -got+want:\n%s", diff)
	}
	if _, ok := v.IdempotencyRecord(fsm.ReqKey{200}); ok {
		t.Error("a request of before counts as done")
	}
	if _, ok := v.IdempotencyRecord(fsm.ReqKey{201}); !ok {
		t.Error("the restore itself is not remembered")
	}
	if m := v.Meta(); m.Suspended <= suspendedAt || m.Restored != r.Index || m.Epoch() != r.Index || v.Erasure().ModIndex != r.Index {
		t.Errorf("the cluster is %+v after the restore at %d", m, r.Index)
	}
	// Apart from the indexes at which they were written, the records equal those in the backup.
	if diff := cmp.Diff(contents(d.Snapshot()), contents(want.Snapshot())); diff != "" {
		t.Errorf("-got+want:\n%s", diff)
	}
	rebuilt := restore(t, persist(t, d.Machine))
	equal(t, rebuilt, d.Machine)
	if diff := cmp.Diff(d.DumpIndexes(), rebuilt.DumpIndexes()); diff != "" {
		t.Errorf("ordered indexes: -got+want:\n%s", diff)
	}
	d.refused(fsm.RestoreState{Restore: restoreID, Parts: parts}, awstypes.CodeConflict, incomplete)
}

// contents are the keys of a state without the indexes at which they were written.
func contents(s *fsm.Snapshot) map[string]fsm.Key {
	out := map[string]fsm.Key{}
	for k := range s.EachKey() {
		plain := *k
		plain.ModIndex = 0
		out[k.ARN()] = plain
	}
	return out
}

// A decision from before the restore conflicts after it, and a response that read a restored record
// waits until every node has applied the restore.
func TestRestoreStateAndDecisions(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	d.ok(createKey(1))
	parts := d.stage(d.Snapshot(), restoreID)
	old := d.View()
	old.Key(region, keyID(1))
	at := d.ok(fsm.RestoreState{Restore: restoreID, Parts: parts})
	if r := d.with(fsm.ReqKey{}, fsm.Meta{Reads: old.Reads()}, setState(1, false)); !r.Conflict {
		t.Errorf("a decision from before the restore: %+v, want a conflict", r)
	}
	for name, read := range map[string]func(*fsm.View){
		"a key":         func(v *fsm.View) { v.Key(region, keyID(1)) },
		"a missing key": func(v *fsm.View) { v.Key(region, keyID(2)) },
		"a list":        func(v *fsm.View) { v.ListKeys(account, region, "", 10) },
		"an account":    func(v *fsm.View) { v.Account(account) },
	} {
		v := d.View()
		if read(v); v.MaxIndex() != at {
			t.Errorf("%s depends on index %d, want the restore's, %d", name, v.MaxIndex(), at)
		}
	}
}

// Parts come in order, belong to one restore, and are gone after an hour. Log and snapshots are
// then cleared of them, because they may hold secrets of keys that were deleted.
func TestStageState(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	first := staged(t)
	later := first
	later.Part = 1
	d.refused(later, awstypes.CodeConflict, incomplete)
	d.ok(first)
	other := later
	other.Restore = [16]byte{9}
	d.refused(other, awstypes.CodeConflict, incomplete)
	d.ok(later)
	d.ok(later) // sent again
	if got := d.TableSizes()["staged"]; got != 2 || d.View().Erasure() != nil {
		t.Fatalf("%d parts are staged, want 2", got)
	}
	again := first
	again.Restore = [16]byte{9}
	index := d.ok(again)
	if got := d.TableSizes()["staged"]; got != 1 || d.View().Erasure().ModIndex != index {
		t.Errorf("%d parts are staged after another beginning, want 1 and an erasure", got)
	}
	d.time += hour - 1
	d.ok(fsm.PruneAudit{})
	if d.TableSizes()["staged"] != 1 {
		t.Error("the parts are gone within the hour")
	}
	d.time++
	index = d.ok(fsm.PruneAudit{})
	if d.TableSizes()["staged"] != 0 || d.View().Erasure().ModIndex != index {
		t.Error("the parts are there after an hour")
	}
	d.refused(fsm.RestoreState{Restore: [16]byte{9}, Parts: 1}, awstypes.CodeConflict, incomplete)
}

// Only records of accounts can be staged, and only those that can be read.
func TestStageStateRefusals(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	good := staged(t)
	for _, table := range []uint8{0, 1, 3, 4, 12, 13, 14, 15, 16, 17, 19, 24, 25, 30, 255} {
		c := good
		c.Records = []fsm.StagedRecord{{Table: table, Record: []byte{0xa0}}}
		d.refused(c, awstypes.CodeConflict, "A part of the backup cannot be read.")
	}
	for _, record := range [][]byte{nil, {0xff}, append([]byte{0}, good.Records[0].Record...)} {
		c := good
		c.Records = []fsm.StagedRecord{{Table: good.Records[0].Table, Record: record}}
		d.refused(c, awstypes.CodeConflict, "A part of the backup cannot be read.")
	}
}

func TestRestoreStateEndsJoinTokens(t *testing.T) {
	t.Parallel()
	for drop, stored := range map[bool]int{true: 0, false: 1} {
		d := started(t, nil)
		backup := d.Snapshot()
		d.ok(tokenCreate("before", 1))
		d.ok(fsm.RestoreState{Restore: restoreID, Parts: d.stage(backup, restoreID), DropTokens: drop})
		_, found := d.View().JoinToken("before")
		if found || len(d.View().JoinTokens()) != 0 || d.TableSizes()["joinTokens"] != stored {
			t.Errorf("DropTokens %t: the token has outlived the rollback", drop)
		}
		d.ok(tokenCreate("after", 1))
		if _, found := d.View().JoinToken("after"); !found {
			t.Error("a new token is hidden")
		}
	}
}

func TestStagingExpiresAfterItsLastPart(t *testing.T) {
	t.Parallel()
	d, part := started(t, nil), staged(t)
	for part.Renew = true; part.Part < 5; part.Part++ {
		d.ok(part)
		d.time += hour * 3 / 4
	}
	d.time += hour / 2
	d.ok(fsm.PruneAudit{})
	d.refused(part, awstypes.CodeConflict, incomplete)
}
