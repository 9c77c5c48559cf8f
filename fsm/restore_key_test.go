package fsm_test

import (
	"crypto/sha256"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// restoredKey returns the command that restores the key of createKey.
func restoredKey(i int) fsm.RestoreKey {
	c := createKey(i)
	c.Key.State, c.Key.PolicyHash = awstypes.Disabled, sha256.Sum256([]byte("{}"))
	return fsm.RestoreKey{Kept: fsm.BackupKey{Key: c.Key, Materials: []fsm.Material{*c.Material}, Tags: c.Tags}, Policy: "{}"}
}

// A deleted key is restored with its materials and tags, disabled, with another policy, and without
// scheduled tasks.
func TestRestoreKey(t *testing.T) {
	t.Parallel()
	d := withToken(t)
	d.ok(createKey(1))
	d.ok(tagKey(1, "env", "prod"))
	d.ok(rotateEvery(1, 90))
	due := d.View().DueRotations(1<<62, 1)[0].NextRotation
	d.atTime(due + 1).ok(rotate(1, 1, awstypes.RotationAutomatic, due))
	before := d.View()
	kept, ok := before.BackupKey(region, keyID(1))
	if !ok {
		t.Fatal("the key cannot be kept")
	}
	copied, err := fsm.DecodeBackupKey(kept.Encode())
	if err != nil {
		t.Fatal(err)
	}
	restore := fsm.RestoreKey{Kept: *copied, Policy: "{}"}
	restore.Kept.Key.PolicyHash = sha256.Sum256([]byte("{}"))
	d.refused(restore, "AlreadyExistsException", "The key "+keyARN(1)+" exists.")

	date := d.time + 8*day
	d.ok(fsm.ScheduleKeyDeletion{Account: account, Region: region, KeyID: keyID(1), Window: 7, DeletionDate: date})
	d.time = date + 2*day
	d.ok(fsm.DeleteKey{Account: account, Region: region, KeyID: keyID(1), DeletionDate: date})
	d.ok(restore)

	was, _ := before.Key(region, keyID(1))
	want := *was
	want.State, want.PolicyHash, want.RotationPeriod, want.NextRotation = awstypes.Disabled, sha256.Sum256([]byte("{}")), 0, 0
	after := d.View()
	got, _ := after.Key(region, keyID(1))
	same := cmp.Options{cmpopts.IgnoreFields(fsm.Versioned{}, "ModIndex"), cmpopts.IgnoreUnexported(fsm.Tag{})}
	if diff := cmp.Diff(got, &want, same); diff != "" {
		t.Errorf("the key: -got+want:\n%s", diff)
	}
	old, _ := before.Materials(keyID(1), 0, 10)
	now, _ := after.Materials(keyID(1), 0, 10)
	if diff := cmp.Diff(now, old, same); diff != "" || len(now) != 2 {
		t.Errorf("the materials: -got+want:\n%s", diff)
	}
	if diff := cmp.Diff(after.Tags(region, keyID(1)), before.Tags(region, keyID(1)), same); diff != "" {
		t.Errorf("the tags: -got+want:\n%s", diff)
	}
	if text, _ := after.PolicyText(got.PolicyHash); text != "{}" {
		t.Errorf("the policy is %q", text)
	}
}

// restoredMRK returns the command that restores the key of createMRK.
func restoredMRK() fsm.RestoreKey {
	c := createMRK()
	c.Key.State, c.Key.PolicyHash = awstypes.Disabled, sha256.Sum256([]byte("{}"))
	return fsm.RestoreKey{Kept: fsm.BackupKey{Key: c.Key, Materials: []fsm.Material{*c.Material}}, Policy: "{}"}
}

// destroyMRKSet destroys all keys of a set that has a replica in eu-west-1.
func destroyMRKSet(d *driver) {
	d.t.Helper()
	for _, r := range []string{"eu-west-1", region} {
		date := d.time + 8*day
		d.ok(scheduleMRK(r, date))
		if date = d.mrk(r).DeletionDate; date == 0 {
			d.t.Fatalf("the key in %s waits for others", r)
		}
		d.time = date + 2*day
		d.ok(deleteMRK(r, date))
	}
}

// A multi-Region key comes back as a primary with all materials of its set, whichever key of
// the set it was. The others are replicated from it.
func TestRestoreMultiRegionKey(t *testing.T) {
	t.Parallel()
	for _, from := range []string{region, "eu-west-1"} {
		d := started(t, nil)
		d.ok(createMRK())
		d.ok(replicate(region, "eu-west-1"))
		d.ok(onDemandMRK(region))
		d.ok(rotateMRK(region, 1, d.mrk(region).OnDemandStart))
		before := d.View()
		kept := map[string]fsm.RestoreKey{}
		for _, r := range []string{region, "eu-west-1"} {
			k, ok := before.BackupKey(r, mrkID)
			if !ok {
				t.Fatal("the key cannot be kept")
			}
			k, err := fsm.DecodeBackupKey(k.Encode())
			if err != nil {
				t.Fatal(err)
			}
			k.Key.PolicyHash = sha256.Sum256([]byte("{}"))
			kept[r] = fsm.RestoreKey{Kept: *k, Policy: "{}"}
		}
		d.refused(kept[from], "AlreadyExistsException", "The key "+mrkARN(from)+" exists.")
		destroyMRKSet(d)
		d.ok(kept[from])
		if k := d.mrk(from); k.Replica || !k.MultiRegion || k.State != awstypes.Disabled || k.OnDemandCount != 1 {
			t.Errorf("from %s: got %+v", from, k)
		}
		old, _ := before.Materials(mrkID, 0, 10)
		now, _ := d.View().Materials(mrkID, 0, 10)
		if diff := cmp.Diff(now, old, cmpopts.IgnoreFields(fsm.Versioned{}, "ModIndex")); diff != "" || len(now) != 2 {
			t.Errorf("the materials: -got+want:\n%s", diff)
		}
		other := map[string]string{region: "eu-west-1", "eu-west-1": region}[from]
		d.refused(kept[other], "ConflictException", "The related key "+mrkARN(from)+" exists. Replicate its primary key to "+other+" instead.")
		d.ok(switchMRK(from, true))
		d.ok(replicate(from, other))
		if k := d.mrk(other); !k.Replica || k.CurrentMaterial != d.mrk(from).CurrentMaterial {
			t.Errorf("from %s: the replica is %+v", from, k)
		}
	}
}

// Imported materials are each key's own, and come back with it.
func TestRestoreImportedMultiRegionKey(t *testing.T) {
	t.Parallel()
	d := populatedImports(t)
	k, ok := d.View().BackupKey("eu-west-1", mrkID)
	if !ok {
		t.Fatal("the key cannot be kept")
	}
	k.Key.PolicyHash = sha256.Sum256([]byte("{}"))
	destroyMRKSet(d)
	d.ok(fsm.RestoreKey{Kept: *k, Policy: "{}"})
	d.ok(switchMRK("eu-west-1", true))
	got := d.mrk("eu-west-1")
	m, ok := d.View().Material(got.MaterialOwner(), mrkMaterial(1))
	if !ok || string(m.Sealed) != "eu-west-1 1" || got.State != awstypes.Enabled || got.Replica {
		t.Errorf("got %+v with %+v", got, m)
	}
	// The second material never reached this Region, so it has to be imported.
	if got.PendingMaterial != mrkMaterial(2) {
		t.Errorf("pending is %q", got.PendingMaterial)
	}
	d.ok(importMRK("eu-west-1", 2, false, ""))
	d.ok(onDemandMRK("eu-west-1"))
}

// An AWS managed key returns enabled. It gets its alias only if no newer key has that.
func TestRestoreManagedKey(t *testing.T) {
	t.Parallel()
	source := withToken(t)
	source.ok(managedKey(1, "s3"))
	kept, _ := source.View().BackupKey(region, keyID(1))
	kept.Key.PolicyHash = sha256.Sum256([]byte("{}"))
	for wantAliasOf, service := range map[int]string{1: "ssm", 2: "s3"} {
		d := withToken(t)
		d.ok(managedKey(2, service))
		d.ok(fsm.RestoreKey{Kept: *kept, Policy: "{}"})
		key, _ := d.View().Key(region, keyID(1))
		alias, _ := d.View().Alias(account, region, "alias/aws/s3")
		if key.State != awstypes.Enabled || key.RotationPeriod != fsm.ManagedRotation || alias.KeyID != keyID(wantAliasOf) {
			t.Errorf("beside the key of %s: got %+v and %+v", service, key, alias)
		}
	}
	for name, change := range map[string]func(*fsm.BackupKey){
		"of a customer":     func(k *fsm.BackupKey) { k.Key.Manager = awstypes.ManagerCustomer },
		"that is disabled":  func(k *fsm.BackupKey) { k.Key.State = awstypes.Disabled },
		"without rotation":  func(k *fsm.BackupKey) { k.Key.RotationPeriod = 0 },
		"without a service": func(k *fsm.BackupKey) { k.Service = "" },
		"of a bad service":  func(k *fsm.BackupKey) { k.Service = `"` },
		"without material":  func(k *fsm.BackupKey) { k.Materials = nil },
	} {
		k := *kept
		change(&k)
		if _, err := fsm.DecodeBackupKey(k.Encode()); err == nil {
			t.Errorf("a key %s was taken", name)
		}
	}
}

// A key is not restored in any form other than the one that BackupKey returns.
func TestKeptKeyRefusals(t *testing.T) {
	t.Parallel()
	d := withToken(t)
	if _, ok := d.View().BackupKey(region, keyID(2)); ok {
		t.Error("a key that is not there was kept")
	}
	for name, change := range map[string]func(*fsm.BackupKey){
		"enabled":                 func(k *fsm.BackupKey) { k.Key.State = awstypes.Enabled },
		"rotating":                func(k *fsm.BackupKey) { k.Key.RotationPeriod = 90 },
		"without material":        func(k *fsm.BackupKey) { k.Materials = nil },
		"with another's material": func(k *fsm.BackupKey) { k.Materials[0].KeyID = keyID(2) },
		"with one material twice": func(k *fsm.BackupKey) { k.Materials = append(k.Materials, k.Materials[0]) },
		"of several Regions":      func(k *fsm.BackupKey) { k.Key.MultiRegion = true },
		"that is a replica":       func(k *fsm.BackupKey) { k.Key.Replica = true },
		"AWS managed":             func(k *fsm.BackupKey) { k.Key.Manager = awstypes.ManagerAWS },
	} {
		k := restoredKey(1).Kept
		change(&k)
		if _, err := fsm.DecodeBackupKey(k.Encode()); err == nil {
			t.Errorf("a key %s was taken", name)
		}
	}
}
