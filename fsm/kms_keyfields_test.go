package fsm

import (
	"crypto/sha256"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// keyDecisions says what happens to each field of a Key. The columns are:
//
//  1. May a new key have it? (kms_keys.go)
//  2. Is it copied to a new replica, or moved to a new primary? (kms_multiregion.go)
//  3. Does a single restored customer key keep it? (restore_key.go)
//  4. If both have the key, does restore --keep-newer take the backup's value, or merge the live one? (restore_keepnewer.go)
//  5. Does repair-time move it back? (cluster_timerepair.go)
var keyDecisions = map[string]string{
	"Account":         "new copied kept backup -",
	"Region":          "new -      kept backup -",
	"ID":              "new copied kept backup -",
	"Created":         "new -      kept backup repaired",
	"Description":     "new -      kept backup -",
	"Spec":            "new copied kept backup -",
	"Usage":           "new copied kept backup -",
	"Origin":          "new copied kept backup -",
	"Manager":         "new copied kept backup -",
	"State":           "new -      -    merged -",
	"MultiRegion":     "new copied kept backup -",
	"PolicyHash":      "new -      -    backup -",
	"CurrentMaterial": "new copied kept merged -",
	"DeletionDate":    "-   -      -    merged repaired",
	"PendingWindow":   "-   -      -    backup -",
	"RotationPeriod":  "-   moved  -    backup -",
	"NextRotation":    "-   moved  -    merged repaired",
	"OnDemandStart":   "-   moved  -    merged repaired",
	"OnDemandCount":   "-   moved  kept merged -",
	"Replica":         "-   -      -    backup -",
	"ValidTo":         "-   -      kept merged -",
	"NextExpiry":      "-   -      kept merged -",
	"PendingMaterial": "-   -      kept merged -",
	"Incomplete":      "-   -      kept merged -",
	"External":        "new -      kept backup -",
}

// fullKey returns a primary key in which every field but Replica is set. No real key is like it.
func fullKey() *Key {
	const future = 1000 * day
	return &Key{
		Account: "111122223333", Region: "us-east-1", ID: "mrk-" + strings.Repeat("1", 32), Created: future, Description: "text",
		Spec: awstypes.SymmetricDefault, Usage: awstypes.EncryptDecrypt, Origin: awstypes.OriginKMS, Manager: awstypes.ManagerCustomer,
		State: awstypes.Unavailable, MultiRegion: true, PolicyHash: [32]byte{1}, CurrentMaterial: strings.Repeat("a", 64),
		DeletionDate: future, PendingWindow: 7, RotationPeriod: 90, NextRotation: future, OnDemandStart: future, OnDemandCount: 1,
		ValidTo: future, NextExpiry: future, PendingMaterial: strings.Repeat("b", 64), Incomplete: true, External: &ExternalKey{ID: "x"},
	}
}

// The test compares every column but the fourth with what the code does.
func TestEveryKeyFieldHasItsDecisions(t *testing.T) {
	t.Parallel()
	full, repaired := fullKey(), fullKey()
	replica, newPrimary := replicateAndPromote(t)
	restored, _ := newView(stateWith(fullKey()).freeze()).BackupKey(full.Region, full.ID)
	timeRepair{&txn{state: stateWith(), now: 1}, func(TimeChange) {}}.key(repaired)

	for field := range reflect.TypeFor[Key]().Fields() {
		if field.Anonymous {
			continue
		}
		name := field.Name
		want := strings.Fields(keyDecisions[name])
		if len(want) != 5 || (want[3] != "backup" && want[3] != "merged") {
			t.Errorf("keyDecisions lacks the five decisions for %s", name)
			continue
		}
		value := fieldOf(full, name)
		if value.IsZero() && name != "Replica" {
			t.Errorf("fullKey lacks %s", name)
		}
		same := func(k *Key) bool { return reflect.DeepEqual(fieldOf(k, name).Interface(), value.Interface()) }
		got := []string{"-", "-", "-", want[3], "-"}
		if mayBeNew(name) {
			got[0] = "new"
		}
		if same(replica) {
			got[1] = "copied"
		} else if same(newPrimary) && !value.IsZero() {
			got[1] = "moved"
		}
		if same(&restored.Key) && !value.IsZero() {
			got[2] = "kept"
		}
		if !same(repaired) {
			got[4] = "repaired"
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%s: the code does %q, but keyDecisions has %q", name, got, want)
		}
	}
}

func fieldOf(k *Key, name string) reflect.Value { return reflect.ValueOf(k).Elem().FieldByName(name) }

func stateWith(keys ...*Key) *state {
	s := &New().state
	for _, k := range keys {
		s.put(tableKeys, 1, k)
	}
	return s
}

// mayBeNew reports whether CreateKey accepts the field in a multi-Region key, or in one of an external key store.
func mayBeNew(name string) bool {
	full := fullKey()
	full.Replica = true
	multiRegion := Key{
		Account: full.Account, Region: full.Region, ID: full.ID, Spec: full.Spec, Usage: full.Usage, Origin: full.Origin, Manager: full.Manager,
		State: awstypes.Enabled, MultiRegion: true, PolicyHash: sha256.Sum256(nil), CurrentMaterial: full.CurrentMaterial,
	}
	inStore := multiRegion
	inStore.ID, inStore.MultiRegion = "11111111-1111-4111-8111-111111111111", false
	inStore.Origin, inStore.External = awstypes.OriginKeyStore, full.External
	for _, k := range []Key{multiRegion, inStore} {
		if field := fieldOf(&k, name); field.IsZero() {
			field.Set(fieldOf(full, name))
		}
		if (CreateKey{Key: k, Material: &Material{KeyID: k.ID, ID: k.CurrentMaterial, Sealed: []byte{1}}}).check() == nil {
			return true
		}
	}
	return false
}

// replicateAndPromote returns a new replica of fullKey, and that replica after it has become the primary.
func replicateAndPromote(t *testing.T) (replica, newPrimary *Key) {
	t.Helper()
	const region = "eu-west-1"
	k := fullKey()
	written := func(tx *txn) *Key {
		for _, c := range slices.Backward(tx.changes) {
			if key, ok := c.rec.(*Key); ok && key.Region == region {
				return key
			}
		}
		t.Fatal("no key was written in the other Region")
		return nil
	}
	tx := &txn{state: stateWith(fullKey()), meta: &Meta{}}
	if refusal, err := replicateKey(tx, &ReplicateKey{Account: k.Account, Region: k.Region, KeyID: k.ID, ReplicaRegion: region}); refusal != nil || err != nil {
		t.Fatal(refusal, err)
	}
	replica = written(tx)
	tx = &txn{state: stateWith(fullKey(), new(*replica)), meta: &Meta{}}
	if refusal, err := updatePrimaryRegion(tx, &UpdatePrimaryRegion{Account: k.Account, Region: k.Region, KeyID: k.ID, PrimaryRegion: region}); refusal != nil || err != nil {
		t.Fatal(refusal, err)
	}
	return replica, written(tx)
}
