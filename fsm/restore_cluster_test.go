package fsm_test

import (
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kmsd/kmsd/fsm"
)

// restored makes a cluster of one new node out of the state.
func restored(id string) fsm.RestoreCluster {
	a := authority()
	a.Current.Cert = []byte("certificate of " + id)
	a.Trusted = [][]byte{a.Current.Cert}
	return fsm.RestoreCluster{
		Node:      fsm.NodeRecord{ID: id, SPKI: [32]byte{77}, Address: id + ".example:7777", Version: 3},
		Authority: a, GossipKeys: fsm.GossipKeys{Keys: [][]byte{[]byte("sealed anew")}}, ClusterVersion: 3,
	}
}

// After a restore there is one member, former members cannot rejoin, and scheduled tasks are paused
// until they are resumed.
func TestRestoreCluster(t *testing.T) {
	t.Parallel()
	d := withToken(t)
	d.ok(createKey(1))
	before := *d.View().Meta()
	d.ok(restored("node-z"))

	v := d.View()
	if nodes := v.Nodes(); len(nodes) != 1 || nodes[0].ID != "node-z" || len(v.JoinTokens()) != 0 {
		t.Errorf("got %d members and %d tokens, want node-z alone", len(nodes), len(v.JoinTokens()))
	}
	if string(v.Authority().Current.Cert) != "certificate of node-z" || string(v.GossipKeys().Keys[0]) != "sealed anew" {
		t.Error("the old authority or the old keys of gossip are there")
	}
	want := before
	want.ModIndex, want.RestoreEpoch, want.Suspended, want.ClusterVersion = v.Index(), before.RestoreEpoch+1, v.Time(), 3
	if got := *v.Meta(); !cmp.Equal(got, want) {
		t.Errorf("got the cluster %+v, want %+v", got, want)
	}
	if _, ok := v.Key(region, keyID(1)); !ok {
		t.Error("a key is gone")
	}

	d.refused(restored("node-z"), "ConflictException", "The node node-z is, or was, a member already.")
	d.ok(fsm.ResumeDue{})
	resumed := d.View().Meta()
	if resumed.Suspended != 0 {
		t.Errorf("suspended at %d, want resumed", resumed.Suspended)
	}
	if d.ok(fsm.ResumeDue{}); d.View().Meta() != resumed {
		t.Error("resuming what runs changed the cluster's record")
	}
}

// A node cannot restore a state with a newer cluster version than it supports.
func TestRestoreClusterOfNewerVersion(t *testing.T) {
	t.Parallel()
	d := withToken(t)
	d.ok(fsm.VersionBump{Version: 3})
	older := restored("node-z")
	older.ClusterVersion = 2
	d.refused(older, "ConflictException", "The state is of a newer cluster version than the node supports.")
}

// The newest backup is recorded, but never with a time in the future.
func TestRecordBackup(t *testing.T) {
	t.Parallel()
	d := withToken(t)
	for _, c := range []struct{ made, want int64 }{{start - 5, start - 5}, {start - 7, start - 5}, {start - 3, start - 3}} {
		d.ok(fsm.RecordBackup{Made: c.made})
		if got := d.View().Meta().LastBackup; got != c.want {
			t.Errorf("after a backup of %d the last one is of %d, want %d", c.made, got, c.want)
		}
	}
	d.ok(fsm.RecordBackup{Made: start + 1000*day})
	if v := d.View(); v.Meta().LastBackup != v.Time() {
		t.Errorf("a backup of the future is of %d, want %d", v.Meta().LastBackup, v.Time())
	}
}

// KeptBackup is the automatic backup with the highest log index, regardless of clocks. Downloaded
// backups do not count.
func TestKeptBackup(t *testing.T) {
	t.Parallel()
	d := withToken(t)
	d.ok(fsm.RecordBackup{Made: start - 9})
	if got := d.View().Meta().KeptBackup; got != nil {
		t.Errorf("kept is %+v", got)
	}
	for _, c := range []struct{ made, want fsm.RecordBackup }{
		{fsm.RecordBackup{Made: start - 5, Keep: day, Index: 20}, fsm.RecordBackup{Made: start - 5, Keep: day, Index: 20}},
		{fsm.RecordBackup{Made: start - 3, Keep: day, Index: 19}, fsm.RecordBackup{Made: start - 5, Keep: day, Index: 20}},
		{fsm.RecordBackup{Made: start - 7, Keep: 2 * day, Index: 21}, fsm.RecordBackup{Made: start - 7, Keep: 2 * day, Index: 21}},
	} {
		d.ok(c.made)
		if got := d.View().Meta().KeptBackup; got == nil || fsm.RecordBackup(*got) != c.want {
			t.Errorf("after %+v kept is %+v, want %+v", c.made, got, c.want)
		}
	}
}

// Backups are encrypted to the recovery identity until recipients are set.
func TestSetRecipients(t *testing.T) {
	t.Parallel()
	d := withToken(t)
	if got := d.View().Meta().BackupRecipients(); !slices.Equal(got, []string{"age1recipient"}) {
		t.Errorf("at first for %v", got)
	}
	d.ok(fsm.SetRecipients{Recipients: []string{"age1one", "age1two"}})
	if got := d.View().Meta().BackupRecipients(); !slices.Equal(got, []string{"age1one", "age1two"}) {
		t.Errorf("then for %v", got)
	}
}

func takenOver(id string) fsm.RestoreCluster {
	c := restored(id)
	c.ClusterVersion, c.TakeOver = 11, true
	return c
}

func withFence(c fsm.RestoreCluster) fsm.RestoreCluster {
	c.ClusterVersion = fsm.VersionHistory
	c.TakeOvers = []fsm.TakeOver{{
		Statement: [][]byte{[]byte("link"), []byte("member")}, CAs: [][32]byte{{1}},
		Members: []fsm.FormerMember{{ID: "node-a", Name: "a", Address: "a:9500", Keys: [][32]byte{{2}}}, {ID: "node-b"}},
	}}
	return c
}

func TestFenceIsNotTakenFromABackup(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	d.ok(withFence(takenOver("node-y")))
	backup := d.Snapshot()
	d.ok(fsm.ForgetFormerMember{ID: "node-a"})
	_, forgotten := d.View().TakeOverOf("node-a")
	_, other := d.View().TakeOverOf("node-b")
	if forgotten || !other || len(backup.View().TakeOvers()[0].Members) != 2 {
		t.Errorf("after one member was forgotten: %+v", d.View().TakeOvers())
	}
	d.ok(fsm.IgnoreTakeOver{Successor: "node-x"})
	d.rollBack(backup, false)
	if _, back := d.View().TakeOverOf("node-a"); back || !d.View().IgnoresTakeOver("node-x") {
		t.Errorf("after a rollback: %+v", d.View().Meta())
	}
	fromBackup := restored("node-z")
	fromBackup.ClusterVersion = fsm.VersionHistory
	d.ok(fromBackup)
	if got := d.View().TakeOvers(); len(got) > 0 {
		t.Errorf("a new cluster delivers %+v", got)
	}
}

func TestTakeOverKeepsOnlyEarlierSessions(t *testing.T) {
	t.Parallel()
	old := fsm.Cluster{RestoreEpoch: 3, SessionOffset: 1 << 50}
	taken := fsm.Cluster{RestoreEpoch: 4, SessionOffset: 1 << 50, TakenOver: 1000, TakeOverEpoch: 4}
	if !taken.AcceptsSession(old.SessionEpoch(), 1000) || taken.AcceptsSession(old.SessionEpoch(), 1001) || taken.AcceptsSession(old.SessionEpoch()-1, 0) {
		t.Error("exactly the previous epoch's sessions from before the take-over must be valid")
	}
	recovered, rolledBack, revoked := taken, taken, taken
	recovered.RestoreEpoch, rolledBack.Restored, revoked.SessionOffset = 5, 70, 1<<40
	for _, later := range []fsm.Cluster{recovered, rolledBack, revoked} {
		if later.AcceptsSession(old.SessionEpoch(), 0) || later.AcceptsSession(taken.SessionEpoch(), 0) {
			t.Errorf("%+v accepts an earlier session", later)
		}
	}
}

func TestRollbackKeepsTheStaleReadsSetting(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	d.ok(fsm.SetConfig{StaleReads: new(time.Hour.Milliseconds())})
	backup := d.Snapshot()
	d.ok(fsm.SetConfig{StaleReads: new(int64)})
	until := d.View().Config().FormerStaleUntil
	d.rollBack(backup, false)
	if got := d.View().Config(); got.StaleReads != 0 || got.FormerStaleUntil != until || until == 0 {
		t.Errorf("got %+v, want the setting off, and the deadline %d", got, until)
	}
}
