package fsm_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

func TestDestroyedKeyReturnsPendingDeletion(t *testing.T) {
	t.Parallel()
	const date = start + 8*day
	d := atNewestVersion(t, createKey(1), createAlias("a", 1), createGrant(grant(1, 1)), createKey(2), scheduleDeletion(2, date),
		fsm.CreateCustomStore{Store: customStore(1, awstypes.Connected)}, createInStore(3, "a"))
	backup := d.Snapshot()
	d.all(scheduleDeletion(1, date), scheduleDeletion(3, date))
	d.atTime(date+day).all(deleteKey(1, date), deleteKey(2, date), deleteKey(3, date),
		fsm.SetCustomStore{Store: customStore(1, awstypes.Disconnected)}, fsm.DeleteCustomStore{Account: account, Region: region, ID: "cks-1"})
	d.all(createKey(4), scheduleDeletion(4, date+20*day))
	preview := d.rollBackAnd(fsm.KeepRevocations, backup, true)

	wantEqual(t, "endings", len(preview.Endings), 5)
	for i, want := range map[int]int64{1: d.time + 30*day, 2: d.time + 30*day, 3: d.time + 30*day, 4: date + 20*day} {
		wantEqual(t, "state", d.key(i).State, awstypes.PendingDeletion)
		wantEqual(t, "date", d.key(i).DeletionDate, want)
	}
	store, _ := d.View().CustomKeyStore(account, region, "cks-1")
	wantEqual(t, "store", store.State, awstypes.Disconnected)
	wantEqual(t, "grants", d.TableSizes()["grants"], 0)
	d.all(cancelDeletion(1), setState(1, true))
	d.checkKeys()
}

func TestKeyWithRetiredCurrentMaterialReturnsDisabled(t *testing.T) {
	t.Parallel()
	for keepNewer, want := range map[bool]awstypes.KeyState{false: awstypes.Disabled, true: awstypes.Enabled} {
		d := atNewestVersion(t, createKey(1))
		backup := d.Snapshot()
		d.rotateNow(1, 1)
		d.ok(retire(1, materialID(keyID(1))))
		d.rollBackAnd(fsm.KeepRevocations, backup, keepNewer)
		wantEqual(t, "state", d.key(1).State, want)
		d.wantRetired(materialID(keyID(1)))
	}
}

func TestNoValueMovesBackUnderAnEndedKey(t *testing.T) {
	t.Parallel()
	const old, moved, refused = "object 1, parameter 1, secret [1]", "object 2, parameter 2, secret [2]", ""
	older, newer := steps{createKey(2)}, steps{createKey(2), moveToKey2()}
	for name, c := range map[string]struct {
		before, after steps
		keepNewer     bool
		keys          string
	}{
		"not ended":        {nil, newer, false, old},
		"disabled":         {older, steps{moveToKey2(), setState(1, false)}, false, moved},
		"pending deletion": {nil, slices.Concat(newer, steps{scheduleDeletion(1, start+8*day)}), true, moved},
		"retired":          {steps{createKey(2), lostRotation(1, 1)}, steps{moveToKey2(), retire(1, generation(1, 1))}, false, moved},
		"new key removed":  {nil, slices.Concat(newer, steps{setState(1, false)}), false, refused},
	} {
		t.Run(name, func(t *testing.T) {
			d := atNewestVersion(t, createKey(1), putVersion(newSecret("db"), "v1", start), putExpiring("db", 1, start+day), createKMIPObject(1, "old"))
			d.all(c.before...)
			backup := d.Snapshot()
			d.all(c.after...)
			if c.keys != refused {
				d.rollBackAnd(fsm.KeepRevocations, backup, c.keepNewer)
				wantEqual(t, "keys", d.keysOfMovedValues(t), c.keys)
				return
			}
			command, _ := d.choose(backup, c.keepNewer, fsm.UndoRevocations)
			command.Revocations.Choice = fsm.KeepRevocations
			if r := d.do(command); r.Err == nil || !strings.Contains(r.Err.Message, "--keep-newer, or with --undo-revocations") {
				t.Errorf("got %+v", r)
			}
		})
	}
}

// UpdateSecret adds a data key under the secret's new key, and leaves the one under the old key.
func TestSecretKeepsItsNewKeyIfTheOldOneStaysEnded(t *testing.T) {
	t.Parallel()
	both := moveToKey2()
	both.SecretVersions[0].Keys = append(both.SecretVersions[0].Keys, wrappedKeys(1)...)
	both.Parameters, both.KMIPObjects = nil, nil
	for name, c := range map[string]struct {
		after steps
		keys  int
	}{
		"not ended":            {nil, 1},
		"pending deletion":     {steps{scheduleDeletion(1, start+8*day)}, 2},
		"rotated and disabled": {steps{lostRotation(1, 1), setState(1, false)}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			d := atNewestVersion(t, createKey(1), createKey(2), putVersion(newSecret("db"), "v1", start))
			backup := d.Snapshot()
			d.ok(both)
			d.all(c.after...)
			d.rollBackAnd(fsm.KeepRevocations, backup, false)
			version, _ := d.View().SecretVersion(new(d.secret(region, "db")), "v1")
			wantEqual(t, "data keys", len(version.Keys), c.keys)
		})
	}
}

// keepAtRandom makes random changes, and keeps the revocations in rollbacks to random earlier states.
func keepAtRandom(t *testing.T, seed uint64, next func(d *driver, rng *rand.Rand, step int) fsm.Args, check func(d *driver, before *fsm.View)) {
	d, rng := atNewestVersion(t), rand.New(rand.NewPCG(seed, 0))
	history := []*fsm.Snapshot{d.Snapshot()}
	for step := range 300 {
		d.do(next(d, rng, step))
		history = append(history, d.Snapshot())
		if step%30 != 29 {
			continue
		}
		before := d.View()
		d.rollBackAnd(fsm.KeepRevocations, history[rng.IntN(len(history))], rng.IntN(2) == 0)
		check(d, before)
		history = []*fsm.Snapshot{d.Snapshot()}
	}
}

func TestKeptRevocationsOfRandomSets(t *testing.T) {
	t.Parallel()
	for seed := range uint64(12) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			next := func(d *driver, rng *rand.Rand, step int) fsm.Args { return d.setArgs(rng, seed%2 == 1, step) }
			keepAtRandom(t, seed, next, func(d *driver, before *fsm.View) {
				d.checkKeys()
				for k := range d.Snapshot().EachKey() {
					wantStillEnded(t, d.View(), before, k)
				}
			})
		})
	}
}

func wantStillEnded(t *testing.T, after, before *fsm.View, k *fsm.Key) {
	was, existed := before.Key(k.Region, k.ID)
	waitsForReplicas := k.State == awstypes.PendingReplicaDeletion && !k.Replica && len(after.Related(k)) > 1
	pending := waitsForReplicas || (k.State == awstypes.PendingDeletion && k.DeletionDate != 0)
	switch {
	case !pending && (!existed || was.PendingWindow != 0),
		existed && was.State != awstypes.Enabled && k.State == awstypes.Enabled,
		existed && was.DeletionDate != 0 && k.DeletionDate != was.DeletionDate && !waitsForReplicas:
		t.Fatalf("%+v has become %+v", was, k)
	}
	materials, _ := after.Materials(k.MaterialOwner(), 0, 1000)
	for _, m := range materials {
		if old, ok := before.Material(k.MaterialOwner(), m.ID); k.Origin == awstypes.OriginExternal && m.Present() && (!ok || !old.Present()) {
			t.Fatalf("the deleted material %s of %s is back", m.ID, k.ARN())
		}
	}
}

func TestKeptRevocationsOfRandomValues(t *testing.T) {
	t.Parallel()
	next := func(d *driver, rng *rand.Rand, step int) fsm.Args {
		s, ok := d.View().Secret(account, mrkRegions[rng.IntN(3)], "a")
		if !ok || s.Primary != "" || len(s.Replicas) > 0 || rng.IntN(6) > 0 {
			args := d.valueArgs(rng, step)
			if set, ok := args.(fsm.SetSecret); ok {
				set.Secret.Deleted, set.Secret.DeletionDate = 0, 0
				return set
			}
			return args
		}
		doomed := *s
		doomed.Deleted, doomed.DeletionDate = d.time, d.time+8*day
		return fsm.SetSecret{Secret: doomed}
	}
	for seed := range uint64(12) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			keepAtRandom(t, seed, next, func(d *driver, before *fsm.View) {
				if err := d.CheckValues(); err != nil {
					t.Fatal(err)
				}
				for s := range d.Snapshot().EachSecret() {
					was, existed := before.Secret(s.Account, s.Region, s.Name)
					isLinked := s.Primary != "" || len(s.Replicas) > 0
					if !existed || was.Suffix != s.Suffix || (was.DeletionDate != 0 && (s.DeletionDate != was.DeletionDate || isLinked)) {
						t.Fatalf("%+v has become %+v", was, s)
					}
				}
			})
		})
	}
}
