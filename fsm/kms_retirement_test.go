package fsm_test

import (
	"crypto/sha256"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

var retirementGoldens = []fsm.Args{retire(1, materialID(keyID(1)), generation(1, 1)), restoredRetiredKey(), lostRetiredRotation()}

func retire(key int, materials ...string) fsm.SetRetirement {
	return fsm.SetRetirement{Account: account, Region: region, KeyID: keyID(key), MaterialIDs: slices.Sorted(slices.Values(materials)), Retired: true}
}

func reinstate(key int, materials ...string) fsm.SetRetirement {
	c := retire(key, materials...)
	c.Retired = false
	return c
}

func restoredRetiredKey() fsm.RestoreKey {
	c := restoredKey(1)
	c.Kept.Retired = []fsm.KeptRetirement{{MaterialID: materialID(keyID(1)), Created: start}}
	return c
}

func lostRetiredRotation() fsm.RestoreMaterials {
	c := lostRotation(1, 1)
	c.Retired = []fsm.KeptRetirement{{MaterialID: generation(1, 1), Created: start}}
	return c
}

func (g *generator) retirementArgs(v *fsm.View, key int) fsm.Args {
	id := materialID(keyID(key))
	if materials, _ := v.Materials(keyID(key), 0, 10); len(materials) > 0 {
		id = materials[g.rng.IntN(len(materials))].ID
	}
	c := retire(key, id)
	c.Retired = g.rng.IntN(3) > 0
	return c
}

// withRotatedKey returns a state whose key 1 has two earlier materials, and their IDs.
func withRotatedKey(t *testing.T) (d *driver, first, second string) {
	d = started(t, nil)
	d.ok(fsm.VersionBump{Version: fsm.VersionRetirements})
	d.ok(createKey(1))
	d.rotateNow(1, 1)
	d.rotateNow(1, 2)
	return d, materialID(keyID(1)), generation(1, 1)
}

// wantRetired checks which of the materials of withRotatedKey are retired.
func (d *driver) wantRetired(want ...string) {
	d.t.Helper()
	var got []string
	for _, id := range []string{materialID(keyID(1)), generation(1, 1), generation(1, 2)} {
		if _, ok := d.View().Retirement(keyID(1), id); ok {
			got = append(got, id)
		}
	}
	if !slices.Equal(got, want) {
		d.t.Errorf("retired: %q, want %q", got, want)
	}
}

func TestRetirementChangesAllMaterialsOrNone(t *testing.T) {
	t.Parallel()
	d, first, second := withRotatedKey(t)
	current := generation(1, 2)
	sameStart := first[:32] + strings.Repeat("0", 32)
	d.refused(retire(1, first, second, current), awstypes.CodeConflict,
		"The key material "+current+" of "+keyARN(1)+" is current or pending. Only earlier material can be retired.")
	d.refused(retire(1, second, sameStart), awstypes.CodeNotFound, keyARN(1)+" has no key material "+sameStart+".")
	d.wantRetired()

	d.ok(retire(1, first))
	before, _ := d.View().Retirement(keyID(1), first)
	d.atTime(d.time + day).ok(retire(1, first, second))
	d.wantRetired(first, second)
	after, _ := d.View().Retirement(keyID(1), first)
	wantEqual(t, "the date after a repetition", after.Created, before.Created)
	d.ok(reinstate(1, second, current))
	d.wantRetired(first)

	if _, err := fsm.NewCommand(fsm.ReqKey{}, fsm.Meta{Time: start}, retire(1, first, first)); err == nil {
		t.Error("a command with a material twice was accepted")
	}
}

func (d *driver) restoreKeyFrom(backup *fsm.View) {
	d.t.Helper()
	kept, _ := backup.BackupKey(region, keyID(1))
	kept, err := fsm.DecodeBackupKey(kept.Encode())
	if err != nil {
		d.t.Fatal(err)
	}
	kept.Key.PolicyHash = sha256.Sum256([]byte("{}"))
	d.ok(fsm.RestoreKey{Kept: *kept, Policy: "{}"})
}

func TestRetirementOutlivesItsKey(t *testing.T) {
	t.Parallel()
	d, first, _ := withRotatedKey(t)
	backup := d.View()
	d.ok(retire(1, first))
	date := d.time + 8*day
	d.ok(scheduleDeletion(1, date))
	d.refused(reinstate(1, first), awstypes.CodeInvalidState, keyARN(1)+" is pending deletion.")
	d.atTime(date + day).ok(deleteKey(1, date))
	d.restoreKeyFrom(backup)
	d.wantRetired(first)
}

// After a rollback, only the backup knows of the retirement.
func TestRestoredKeysAndMaterialsBringTheirRetirements(t *testing.T) {
	t.Parallel()
	source, first, second := withRotatedKey(t)
	source.ok(retire(1, first))
	d := started(t, nil)
	d.ok(fsm.VersionBump{Version: fsm.VersionRetirements})
	d.restoreKeyFrom(source.View())
	d.wantRetired(first)

	d = started(t, nil)
	d.ok(fsm.VersionBump{Version: fsm.VersionRetirements})
	d.ok(createKey(1))
	lost := lostRetiredRotation()
	lost.Retired = append(lost.Retired, fsm.KeptRetirement{MaterialID: first}) // it is the current material here
	d.ok(lost)
	d.wantRetired(second)
}

func TestRollbackListsRetirements(t *testing.T) {
	t.Parallel()
	for _, keepNewer := range []bool{false, true} {
		d, first, second := withRotatedKey(t)
		d.ok(retire(1, first))
		backup := d.Snapshot()
		d.ok(reinstate(1, first))
		d.ok(retire(1, second))
		changes := strings.Join(d.rollBack(backup, keepNewer), "\n")
		if !strings.Contains(changes, "removed retirement of key material") || !strings.Contains(changes, "revived retirement of key material") {
			t.Errorf("the changes are %q", changes)
		}
		d.wantRetired(first)
	}
}

func TestKeptKeyKeepsItsRetirements(t *testing.T) {
	t.Parallel()
	d, first, _ := withRotatedKey(t)
	d.ok(retire(1, first))
	empty := started(t, nil)
	if changes := strings.Join(d.rollBack(empty.Snapshot(), true), "\n"); strings.Contains(changes, "retirement") {
		t.Errorf("the changes are %q", changes)
	}
	d.wantRetired(first)
}

// Members that run 341583f8 lack the table.
func TestHeldVersionHasNoRetirements(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	d.ok(fsm.VersionBump{Version: fsm.VersionRetirements - 1})
	v := d.View()
	v.Retirement(keyID(1), generation(1, 1))
	if reads := v.Reads(); len(reads) > 0 {
		t.Errorf("the read set is %v", reads)
	}
	newer, first, _ := withRotatedKey(t)
	stage := func() *awstypes.Error {
		return d.do(fsm.StageState{Restore: restoreID, Records: slices.Collect(newer.Snapshot().Parts())[0]}).Err
	}
	if refusal := stage(); refusal != nil {
		t.Fatal(refusal)
	}
	d.ok(fsm.StageState{Restore: [16]byte{9}, Records: slices.Collect(d.Snapshot().Parts())[0]}) // so that the next part is no retry
	newer.ok(retire(1, first))
	if stage() == nil {
		t.Error("a backup with a retirement was staged")
	}
}

func TestPurgeDropsOnlyTheAccountsRetirements(t *testing.T) {
	t.Parallel()
	d, first, _ := withRotatedKey(t)
	d.ok(retire(1, first))
	d.ok(createAccount(tenant))
	restore := restoredKey(2)
	restore.Kept.Key.Account = tenant
	restore.Kept.Retired = []fsm.KeptRetirement{{MaterialID: materialID(keyID(2)), Created: start}}
	d.ok(restore)
	d.ok(fsm.CloseAccount{ID: tenant})
	wantEqual(t, "before", d.View().AccountValues(tenant).Retirements, 1)
	d.ok(fsm.PurgeAccount{ID: tenant})
	wantEqual(t, "after", d.View().AccountValues(tenant).Retirements, 0)
	d.wantRetired(first)
}

func TestRetirementQuota(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	d, first, second := withRotatedKey(t)
	d.BulkRetirements(account, 500_000-1)
	const message = "The account has too many retired key materials, including those of deleted keys. Replace the key instead."
	d.refused(retire(1, first, second), awstypes.CodeLimitExceeded, message)
	d.ok(retire(1, first))
	d.refused(retire(1, second), awstypes.CodeLimitExceeded, message)
	d.ok(reinstate(1, first))
	d.ok(retire(1, second))
}
