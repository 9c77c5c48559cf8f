package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

func describedKey(i, size int) fsm.CreateKey {
	c := createKey(i)
	c.Key.Description = strings.Repeat("x", size)
	return c
}

func describeKey(i, size int) fsm.SetKeyDescription {
	return fsm.SetKeyDescription{Account: account, Region: region, KeyID: keyID(i), Description: strings.Repeat("y", size)}
}

func (d *driver) wantNoRoom(args fsm.Args) {
	d.t.Helper()
	digest := d.Digest()
	if r := d.do(args); r.Err == nil || r.Err.Code != awstypes.CodeLimitExceeded || d.Digest() != digest {
		d.t.Errorf("%T: got %+v, want a refusal without a change", args, r)
	}
}

// wantStoredBytes also checks a machine that has loaded a snapshot.
func (d *driver) wantStoredBytes(want int64) {
	d.t.Helper()
	for _, v := range []*fsm.View{d.View(), restore(d.t, persist(d.t, d.Machine)).View()} {
		if _, most := v.LargestAccount(); v.StoredBytes() != want || most != want {
			d.t.Errorf("the cluster stores %d bytes and the account %d, want %d", v.StoredBytes(), most, want)
		}
	}
}

func TestLongDescriptionsCountTowardByteQuotas(t *testing.T) {
	t.Parallel()
	for quota, config := range map[string]fsm.SetConfig{
		"The account's secrets and parameters would exceed its quota of 1000 bytes.": {BytesPerAccount: new(uint64(1000))},
		"The cluster has no room for more secrets and parameters.":                   {BytesPerCluster: new(uint64(1000))},
	} {
		d := atNewestVersion(t, config, describedKey(1, 256), createMRK())
		d.wantStoredBytes(0)
		d.refused(describedKey(2, 1257), awstypes.CodeLimitExceeded, quota+" A key's description counts like them, beyond its first 256 bytes.")
		d.ok(describedKey(2, 1256))
		d.wantStoredBytes(1000)

		replica := replicate(region, "eu-west-1")
		replica.Description = strings.Repeat("é", 129)
		for _, args := range []fsm.Args{describedKey(3, 257), describeKey(1, 257), describeKey(2, 1257), replica, putSized("a", 1, 1)} {
			d.wantNoRoom(args)
		}
		d.all(describedKey(3, 256), describeKey(2, 1254), replica)
		d.wantStoredBytes(1000)
		if purged := d.View().AccountValues(account).Bytes; purged != 0 {
			t.Errorf("a purge, which leaves the keys, would free %d bytes", purged)
		}
	}
}

func TestManyAliasesCountTowardByteQuotas(t *testing.T) {
	t.Parallel()
	for quota, config := range map[string]fsm.SetConfig{
		"The account's secrets and parameters would exceed its quota of 1280 bytes.": {BytesPerAccount: new(uint64(1280))},
		"The cluster has no room for more secrets and parameters.":                   {BytesPerCluster: new(uint64(1280))},
	} {
		d := atNewestVersion(t, config, createKey(1), createKey(2), createAlias("a", 1), createAlias("b", 1), createAlias("c", 1))
		d.wantStoredBytes(0)
		d.all(createAlias("d", 1), createAlias("e", 1))
		d.wantStoredBytes(1280)
		d.refused(createAlias("f", 1), awstypes.CodeLimitExceeded, quota+" A key's aliases count like them, beyond its first 3.")
		d.wantNoRoom(putSized("a", 1, 1))

		d.all(createAlias("x", 2), createAlias("y", 2), createAlias("z", 2))
		d.wantNoRoom(createAlias("f", 2))
		d.all(fsm.UpdateAlias(createAlias("x", 1)), fsm.UpdateAlias(createAlias("a", 1)))
		d.wantStoredBytes(1920)
		backup, id := d.Snapshot(), [16]byte{1}
		d.all(fsm.UpdateAlias(createAlias("a", 2)), fsm.DeleteAlias{Account: account, Region: region, Name: "alias/b"})
		d.wantStoredBytes(640)
		date := d.time + 8*day
		d.ok(scheduleDeletion(1, date))
		d.atTime(date + 2*day).ok(deleteKey(1, date))
		d.wantStoredBytes(0)
		d.ok(fsm.RestoreState{Restore: id, Parts: d.stage(backup, id)})
		d.wantStoredBytes(1920)
	}
}

func TestKeysAboveByteQuotaStayUsable(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	d.all(describedKey(1, 5256), describedKey(2, 5256), fsm.SetConfig{BytesPerAccount: new(uint64(1)), BytesPerCluster: new(uint64(1))})
	d.ok(fsm.VersionBump{Version: fsm.NewestVersion})
	d.wantStoredBytes(10_000)
	backup, id := d.Snapshot(), [16]byte{1}

	d.all(setState(1, false), setState(1, true), tagKey(1, "env", "prod"), createAlias("alias/one", 1), rotateEvery(1, 90))
	due := d.key(1).NextRotation
	d.atTime(due + 1).ok(rotate(1, 1, awstypes.RotationAutomatic, due))
	d.all(describeKey(1, 5256), describeKey(1, 1256), describeKey(1, 0))
	date := d.time + 8*day
	d.all(scheduleDeletion(2, date), cancelDeletion(2), scheduleDeletion(2, date))
	d.wantStoredBytes(5000)
	d.atTime(date + 2*day).ok(deleteKey(2, date))
	d.wantStoredBytes(0)

	restored := restoredKey(2)
	restored.Kept.Key.Description = strings.Repeat("x", 5256)
	d.ok(restored)
	d.wantStoredBytes(5000)
	d.ok(fsm.RestoreState{Restore: id, Parts: d.stage(backup, id)})
	d.wantStoredBytes(10_000)
}

// Nodes of f8cddcc2 count neither descriptions nor aliases, so up to version 14 none may change a decision. That must
// hold wherever a node has loaded a snapshot.
func TestKeysCountFromVersion15(t *testing.T) {
	t.Parallel()
	log := []struct {
		args     fsm.Args
		accepted bool
	}{
		{fsm.VersionBump{Version: 14}, true},
		{fsm.SetConfig{BytesPerAccount: new(uint64(4000)), BytesPerCluster: new(uint64(4000))}, true},
		{describedKey(1, 8000), true},
		{describeKey(1, 8192), true},
		{createAlias("a", 1), true},
		{createAlias("b", 1), true},
		{createAlias("c", 1), true},
		{createAlias("d", 1), true},
		{putSized("a", 1, 10), true},
		{fsm.VersionBump{Version: 15}, true},
		{describedKey(2, 257), false},
		{putSized("b", 1, 10), false},
		{createAlias("e", 1), false},
		{describeKey(1, 300), true},
		{describedKey(2, 257), true},
		{createAlias("e", 1), true},
		{putSized("b", 1, 10), true},
	}
	digests := map[string]bool{}
	for snapshotAt := range len(log) + 1 {
		d := started(t, nil)
		for i, entry := range log {
			if i == snapshotAt {
				d.Machine = restore(t, persist(t, d.Machine))
			}
			if r := d.do(entry.args); (r.Err == nil) != entry.accepted {
				t.Errorf("with a snapshot before entry %d, entry %d got %+v", snapshotAt, i, r)
			}
		}
		digests[fmt.Sprint(d.Digest(), d.View().StoredBytes())] = true
	}
	if len(digests) != 1 {
		t.Errorf("the machines have reached %d states", len(digests))
	}
}
