package fsm_test

import (
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// restoreGoldens are the commands of restores since cluster version 6.
var restoreGoldens = []fsm.Args{
	fsm.StageState{Restore: restoreID, Part: 7, Records: []fsm.StagedRecord{{Table: 254, Record: []byte{0xa1, 0x01}}}},
	fsm.RestoreState{Restore: restoreID, Parts: 8, Options: &fsm.RestoreOptions{Seen: 12, Changes: [32]byte{3}, KeepNewer: true, BackupTime: start}},
	fsm.StageState{Restore: restoreID, Part: 7, Records: []fsm.StagedRecord{{Table: 2, Record: []byte{0xa0}}}, Renew: true},
	fsm.RestoreState{Restore: restoreID, Parts: 8, Options: &fsm.RestoreOptions{Seen: 12}, DropTokens: true},
	fsm.RestoreState{Restore: restoreID, Parts: 8, Options: &fsm.RestoreOptions{Seen: 12}, DropTokens: true, KeepCompromises: true},
	fsm.RestoreState{
		Restore: restoreID, Parts: 8, Options: &fsm.RestoreOptions{Seen: 12}, DropTokens: true, KeepCompromises: true,
		Revocations: &fsm.Revocations{Choice: fsm.KeepRevocations, BackupIndex: 9},
	},
	fsm.AgreeToRestoreKey{Account: account, Agreement: fsm.Agreement{Key: parameterID("db").ARN(), Until: start}},
	fsm.RestoreValue{Kept: fsm.KeptValue{KMIPObject: new(kmipObject(1, "name"))}},
	fsm.PruneNotices{Index: 12, Seq: 3},
	lostRotation(1, 1),
	fsm.RestoreKey{Kept: restoredKey(1).Kept, Policy: "{}", EndsAgreement: true},
	fsm.RestoreMaterials{Account: account, Region: region, KeyID: keyID(1), Materials: lostRotation(1, 1).Materials, EndsAgreement: true},
	fsm.RestoreValue{Kept: fsm.KeptValue{KMIPObject: new(kmipObject(1, "name")), Last: true}},
	fsm.NoteOrigin{BackupTime: start},
}

// lostRotation adds the material of a key's n-th rotation.
func lostRotation(key, n int) fsm.RestoreMaterials {
	m := rotate(key, n, awstypes.RotationOnDemand, 0).Material
	m.Seq, m.Rotated, m.RotationType = uint32(n), start, awstypes.RotationOnDemand
	return fsm.RestoreMaterials{Account: account, Region: region, KeyID: keyID(key), Materials: []fsm.Material{m}}
}

// preview stages a backup, and returns the command that restores it with the changes as they are
// now.
func (d *driver) preview(backup *fsm.Snapshot, keepNewer bool) (fsm.RestoreState, []fsm.Change) {
	d.t.Helper()
	changes, err := d.Snapshot().PlanRestore(backup, keepNewer)
	if err != nil {
		d.t.Fatal(err)
	}
	options := &fsm.RestoreOptions{Seen: d.Index(), Changes: fsm.DigestChanges(changes), KeepNewer: keepNewer, BackupTime: start}
	newest := d.View().ClusterVersion() >= fsm.VersionValueRestores
	return fsm.RestoreState{
		Restore: restoreID, Parts: d.stage(backup, restoreID), Options: options,
		DropTokens: newest, KeepCompromises: d.View().ClusterVersion() >= fsm.VersionHistory,
	}, changes
}

func (d *driver) rotateNow(key, n int) {
	d.t.Helper()
	d.ok(onDemand(key))
	k, _ := d.View().Key(region, keyID(key))
	d.ok(rotate(key, n, awstypes.RotationOnDemand, k.OnDemandStart))
}

func lines(changes []fsm.Change) []string {
	var out []string
	for _, c := range changes {
		out = append(out, strings.TrimSpace(fmt.Sprint(c.Fate, " ", c.Kind, " ", c.Name, " ", c.Of)))
	}
	slices.Sort(out)
	return out
}

// A restore is refused if anything happened since its preview that the preview should have shown.
func TestStalePreview(t *testing.T) {
	t.Parallel()
	for name, meanwhile := range map[string]fsm.Args{
		"an access key is deleted": fsm.DeleteAccessKey{Account: account, ID: "AKIAIOSFODNN7EXAMPLE"},
		"an account is closed":     fsm.CloseAccount{ID: "444455556666"},
		"a key is disabled":        setState(1, false),
		"a policy is replaced":     putPolicy(1, "{}"),
		"a key is tagged":          tagKey(1, "a", "b"),
		"an alias is deleted":      fsm.DeleteAlias{Account: account, Region: region, Name: "alias/a"},
		"a grant is revoked":       deleteGrant(1, 1),
		"a grant is made":          createGrant(grant(2, 1)),
		"a setting changes":        fsm.SetConfig{KeysPerRegion: new(uint32(7))},
	} {
		for _, keepNewer := range []bool{false, true} {
			t.Run(fmt.Sprint(name, "/", keepNewer), func(t *testing.T) {
				t.Parallel()
				d := started(t, nil)
				d.ok(createKey(1))
				d.ok(createAlias("a", 1))
				d.ok(createGrant(grant(1, 1)))
				restore, _ := d.preview(d.Snapshot(), keepNewer)
				d.ok(meanwhile)
				d.refused(restore, awstypes.CodeConflict, "The cluster has changed since the list of changes was made. Nothing was restored.")
			})
		}
	}
}

// Material that the undo file lacks is never removed, even that of a key which the preview names.
func TestRestoreRemovesNoUnseenMaterial(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	backup := d.Snapshot()
	d.ok(createKey(1))
	restore, _ := d.preview(backup, false)
	d.rotateNow(1, 1)
	d.refused(restore, awstypes.CodeConflict, "Key material was made since you have seen what would be lost. Look again.")
}

// Newer keys stay with all that belongs to them, disabled, also those that are created or rotated
// after the preview. Everything else is as in the backup.
func TestKeepNewer(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	d.ok(createKey(1))
	d.ok(createAlias("app", 1))
	backup := d.Snapshot()
	d.rotateNow(1, 1)
	d.ok(putPolicy(1, "{}"))
	d.ok(createKey(2))
	d.ok(fsm.UpdateAlias(createAlias("app", 2)))
	d.ok(createAlias("two", 2))
	d.ok(scheduleDeletion(2, d.time+8*day))
	d.ok(managedKey(3, "s3"))
	restore, changes := d.preview(backup, true)
	if diff := cmp.Diff(lines(changes), []string{
		"kept key " + keyARN(2), "kept key " + keyARN(3), "kept key material " + generation(1, 1) + " " + keyARN(1),
		"reverted alias " + awstypes.AliasARN(region, account, "alias/app"), "reverted key " + keyARN(1),
	}); diff != "" {
		t.Errorf("-got+want:\n%s", diff)
	}

	d.ok(createKey(4))
	d.ok(createAlias("four", 4))
	d.ok(createGrant(grant(1, 4)))
	d.ok(putPolicy(4, `{"a":1}`))
	d.rotateNow(1, 2)
	d.ok(restore)

	v := d.View()
	for i, want := range map[int]awstypes.KeyState{1: awstypes.Enabled, 2: awstypes.Disabled, 3: awstypes.Enabled, 4: awstypes.Disabled} {
		if k, ok := v.Key(region, keyID(i)); !ok || k.State != want || k.DeletionDate != 0 {
			t.Errorf("key %d is %+v, want it %s", i, k, want)
		}
	}
	old, _ := v.Key(region, keyID(1))
	if materials, _ := v.Materials(old.ID, 0, 10); len(materials) != 3 || old.CurrentMaterial != generation(1, 2) {
		t.Errorf("the rotated key has %d materials, and encrypts with %s", len(materials), old.CurrentMaterial)
	}
	for name, key := range map[string]int{"app": 1, "two": 2, "aws/s3": 3, "four": 4} {
		if a, ok := v.Alias(account, region, "alias/"+name); !ok || a.KeyID != keyID(key) {
			t.Errorf("alias/%s is %+v, want key %d", name, a, key)
		}
	}
	newest, _ := v.Key(region, keyID(4))
	policy, _ := v.PolicyText(newest.PolicyHash)
	if old.PolicyHash != sha256.Sum256([]byte(policy1)) || policy != `{"a":1}` {
		t.Errorf("the old key's policy is not the backup's, or the new key's is %q", policy)
	}
	if d.TableSizes()["grants"] != 1 || len(v.Tags(region, keyID(4))) != 2 {
		t.Error("the new key has lost its grant or its tags")
	}
	d.checkKeys()
}

// A kept key keeps the account and the custom key store that it needs. The account's credentials
// are not in the backup, so they are removed.
func TestKeepNewerKeepsOwners(t *testing.T) {
	t.Parallel()
	const tenant = "777788889999"
	d := started(t, nil)
	backup := d.Snapshot()
	root := resetRoot("AKIATENANT").AccessKey
	root.Account, root.UniqueID = tenant, tenant
	d.ok(fsm.CreateAccount{Account: fsm.Account{ID: tenant, Status: fsm.StatusActive}, AccessKey: root})
	theirs := createKey(1)
	theirs.Key.Account = tenant
	d.ok(theirs)
	d.ok(fsm.CreateCustomStore{Store: customStore(1, awstypes.Connected)})
	d.ok(createInStore(2, "a"))
	restore, changes := d.preview(backup, true)
	d.ok(restore)
	if diff := cmp.Diff(lines(changes), []string{
		"kept account " + tenant, "kept custom key store cks-1", "kept key " + keyARN(2), "kept key " + theirs.Key.ARN(),
		"removed access key AKIATENANT arn:aws:iam::" + tenant + ":root",
	}); diff != "" {
		t.Errorf("-got+want:\n%s", diff)
	}
	_, hasAccount := d.View().Account(tenant)
	_, hasStore := d.View().CustomKeyStore(account, region, "cks-1")
	_, hasCredential := d.View().AccessKey("AKIATENANT")
	if !hasAccount || !hasStore || hasCredential {
		t.Errorf("account %t, store %t, credential %t", hasAccount, hasStore, hasCredential)
	}

	// Two keys cannot share an external key.
	backup = d.Snapshot()
	date := d.time + 8*day
	d.ok(scheduleDeletion(2, date))
	d.atTime(date + day).ok(deleteKey(2, date))
	d.ok(createInStore(3, "a"))
	d.refused(fsm.RestoreState{Restore: restoreID, Parts: d.stage(backup, restoreID), Options: &fsm.RestoreOptions{KeepNewer: true}},
		awstypes.CodeConflict, "The key "+keyARN(3)+" cannot be kept: a key of the backup has the same external key.")
}

// This test runs random lifecycles of a multi-Region set, with restores to any earlier state. A
// restore with KeepNewer loses no material of either state, and leaves a set that all other
// commands can work with.
func TestKeepNewerOfRandomSets(t *testing.T) {
	t.Parallel()
	for seed := range uint64(12) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			d, rng, imported := started(t, nil), rand.New(rand.NewPCG(seed, 0)), seed%2 == 1
			history := []*fsm.Snapshot{d.Snapshot()}
			for step := range 400 {
				d.do(d.setArgs(rng, imported, step))
				history = append(history, d.Snapshot())
				if step%25 != 24 {
					continue
				}
				backup, keepNewer := history[rng.IntN(len(history))], rng.IntN(4) > 0
				want := secrets(backup)
				if keepNewer {
					want = append(want, secrets(d.Snapshot())...)
				}
				restore, _ := d.preview(backup, keepNewer)
				d.ok(restore)
				got := secrets(d.Snapshot())
				if lost := slices.DeleteFunc(want, func(s string) bool { return slices.Contains(got, s) }); len(lost) > 0 {
					t.Fatalf("step %d: lost %v", step, lost)
				}
				d.checkKeys()
			}
		})
	}
}

// secrets names the materials that can decrypt.
func secrets(s *fsm.Snapshot) (out []string) {
	for m := range s.EachMaterial() {
		if m.Present() && !m.Pending {
			out = append(out, m.Owner()+"/"+m.ID)
		}
	}
	return out
}

// setArgs generates a command on the multi-Region set.
func (d *driver) setArgs(rng *rand.Rand, imported bool, step int) fsm.Args {
	here, there := mrkRegions[rng.IntN(3)], mrkRegions[rng.IntN(3)]
	k, ok := d.View().Key(here, mrkID)
	switch {
	case !ok && imported:
		return createImportedMRK()
	case !ok:
		return createMRK()
	case k.OnDemandStart != 0 && imported:
		return fsm.RotateImportedKey{Account: account, Region: here, KeyID: mrkID, MaterialID: k.PendingMaterial, Due: k.OnDemandStart}
	case k.OnDemandStart != 0:
		return rotateMRK(here, step, k.OnDemandStart)
	case k.State == awstypes.PendingDeletion && rng.IntN(2) == 0:
		d.time = max(d.time, k.DeletionDate+day)
		return deleteMRK(here, k.DeletionDate)
	}
	choices := []fsm.Args{onDemandMRK(here), onDemandMRK(here), switchMRK(here, true), switchMRK(here, true), cancelMRK(here)}
	if rng.IntN(3) == 0 {
		choices = append(choices, scheduleMRK(here, d.time+8*day))
	}
	if here != there {
		choices = append(choices, replicate(here, there), promote(here, there))
	}
	if imported {
		choices = append(choices, importMRK(here, step, k.CurrentMaterial != "", ""))
		materials, _ := d.View().Materials(k.MaterialOwner(), 0, 100)
		for _, m := range materials {
			again := importMRK(here, 0, false, "")
			again.Material.ID = m.ID
			if !m.Present() {
				choices = append(choices, again, again, again)
			} else if rng.IntN(8) == 0 {
				choices = append(choices, fsm.DeleteImportedKeyMaterial{Account: account, Region: here, KeyID: mrkID, MaterialID: m.ID})
			}
		}
	}
	return choices[rng.IntN(len(choices))]
}

// checkKeys checks the invariants that the key commands rely on.
func (d *driver) checkKeys() {
	d.t.Helper()
	v, policies, owned := d.View(), map[[32]byte]bool{}, map[string]int{}
	for k := range d.Snapshot().EachKey() {
		primary := v.Primary(k) // panics if there is none
		materials, _ := v.Materials(k.MaterialOwner(), 0, 1000)
		shared, _ := v.Materials(primary.MaterialOwner(), 0, 1000)
		owned[k.MaterialOwner()], policies[k.PolicyHash] = len(materials), true
		same := slices.EqualFunc(materials, shared, func(a, b *fsm.Material) bool { return a.ID == b.ID && a.Seq == b.Seq && a.Pending == b.Pending })
		current := slices.IndexFunc(materials, func(m *fsm.Material) bool { return m.ID == k.CurrentMaterial && !m.Pending })
		pending := slices.IndexFunc(materials, func(m *fsm.Material) bool { return m.Pending })
		incomplete := slices.ContainsFunc(materials, func(m *fsm.Material) bool { return !m.Pending && !m.Present() })
		related := v.Related(k)
		_, hasPolicy := v.PolicyText(k.PolicyHash)
		for fault, found := range map[string]bool{
			"other materials than its primary": !same || k.CurrentMaterial != primary.CurrentMaterial,
			"no current material":              current < 0 && len(materials) > 0,
			"a pending material not last":      pending >= 0 && (pending != len(materials)-1 || k.PendingMaterial != materials[pending].ID),
			"usable without a material":        incomplete != k.Incomplete || incomplete && k.State == awstypes.Enabled,
			"a second primary":                 !k.Replica && slices.ContainsFunc(related, func(o *fsm.Key) bool { return !o.Replica && o.Region != k.Region }),
			"a deletion date despite replicas": !k.Replica && len(related) > 1 && k.State == awstypes.PendingDeletion,
			"no policy":                        !hasPolicy,
		} {
			if found {
				d.t.Fatalf("%s has %s: %+v", k.ARN(), fault, k)
			}
		}
	}
	indexed := 0
	for _, n := range owned {
		indexed += n
	}
	if sizes := d.TableSizes(); sizes["materials"] != indexed || sizes["policies"] != len(policies) {
		d.t.Fatalf("%d materials and %d policies, but keys have %d and %d", sizes["materials"], sizes["policies"], indexed, len(policies))
	}
	if diff := cmp.Diff(d.DumpIndexes(), restore(d.t, persist(d.t, d.Machine)).DumpIndexes()); diff != "" {
		d.t.Fatalf("ordered indexes differ from those of a snapshot: -got+want:\n%s", diff)
	}
}

// A restore leaves notices for each account and Region, which stay until they are pruned.
func TestRestoreNotices(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	backup := d.Snapshot()
	d.BulkKeys(createKey(1).Key, 250, func(i int) string { return keyID(i) })
	d.ok(fsm.CloseAccount{ID: "444455556666"})
	command, _ := d.preview(backup, false)
	index := d.ok(command)
	d.Machine = restore(t, persist(t, d.Machine))
	var got []string
	for _, n := range d.View().RestoreNotices(10) {
		got = append(got, fmt.Sprint(n.Account, " ", n.Region, " ", len(n.Changes), " ", n.Changes[0].Fate, " ", n.Changes[0].Kind))
	}
	keys := account + " " + region
	if diff := cmp.Diff(got, []string{"444455556666  1 revived account", keys + " 100 removed key",
		keys + " 100 removed key", keys + " 50 removed key"}); diff != "" {
		t.Errorf("-got+want:\n%s", diff)
	}
	d.ok(fsm.PruneNotices{Index: index, Seq: 1})
	command, _ = d.preview(backup, false)
	d.ok(command) // another restore removes none
	if left := d.View().RestoreNotices(10); len(left) != 4 || left[0].Seq != 2 || !left[2].Unchanged || !left[3].Unchanged {
		t.Errorf("left are %+v, want the last two and a new one for each account", left)
	}
}

// Every part is small enough for a keyring to seal, even with the largest record that a command can
// store.
func TestLargestRecordIsRestored(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	d.BulkKeys(createKey(1).Key, 1000, func(i int) string { return keyID(i) })
	large := fsm.CreateSAMLProvider{Provider: samlProvider("large")}
	large.Provider.Metadata = strings.Repeat("x", 1<<16)
	spare := fsm.MaxBody - len(command(t, fsm.ReqKey{}, fsm.Meta{Time: d.time}, large).Body)
	large.Provider.Metadata += strings.Repeat("y", spare)
	d.ok(large)
	backup := d.Snapshot()
	d.ok(fsm.DeleteSAMLProvider{Account: account, Name: "large"})
	parts := uint32(0)
	for records := range backup.Parts() {
		if size := len(fsm.EncodeRecords(records)); size > 208<<10 {
			t.Errorf("part %d has %d bytes", parts, size)
		}
		part := fsm.StageState{Restore: restoreID, Part: parts, Records: records}
		d.ok(part)
		d.ok(part) // sent again
		parts++
		if records[0].Table == 254 {
			d.refused(fsm.RestoreState{Restore: restoreID, Parts: parts}, awstypes.CodeConflict, incomplete)
			d.Machine = restore(t, persist(t, d.Machine))
		}
	}
	d.Machine = restore(t, persist(t, d.Machine))
	d.ok(fsm.RestoreState{Restore: restoreID, Parts: parts})
	if got, ok := d.View().SAMLProvider(account, "large"); !ok || got.Metadata != large.Provider.Metadata {
		t.Error("the large record is not as it was")
	}
}

// The material of a lost rotation decrypts again, and does not become the current one.
func TestRestoreMaterials(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	d.ok(createKey(1))
	d.rotateNow(1, 2) // it has the number of the lost one
	d.ok(lostRotation(1, 1))
	k, _ := d.View().Key(region, keyID(1))
	materials, _ := d.View().Materials(k.ID, 0, 10)
	if len(materials) != 3 || materials[2].ID != generation(1, 1) || k.CurrentMaterial != generation(1, 2) {
		t.Errorf("the key encrypts with %s and has %+v", k.CurrentMaterial, materials)
	}
	d.refused(lostRotation(1, 1), awstypes.CodeAlreadyExists, "The key "+keyARN(1)+" exists.")
	foreign := lostRotation(1, 3)
	foreign.Account = "444455556666"
	d.refused(foreign, awstypes.CodeNotFound, "Key '"+awstypes.KeyARN(region, foreign.Account, keyID(1))+"' does not exist")
	d.ok(createImported(2))
	d.refused(lostRotation(2, 1), awstypes.CodeConflict, "The key "+keyARN(2)+" exists, and only symmetric keys of origin AWS_KMS get material back.")
}
