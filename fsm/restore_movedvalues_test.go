package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
)

// moveToKey2 moves the first version of the secret and the parameter "db", and the first KMIP object.
func moveToKey2() fsm.MoveValues {
	keys := []fsm.WrappedKey{{KeyARN: keyARN(2), Blob: []byte("moved")}}
	return fsm.MoveValues{
		Account: account, Region: region,
		SecretVersions: []fsm.MovedDataKey{{Name: "db", ID: "v1", Keys: keys}},
		Parameters:     []fsm.MovedParameter{{Path: "db", Number: 1, Value: keys[0].Blob, KeyARN: keyARN(2)}},
		KMIPObjects:    []fsm.MovedDataKey{{Name: kmipGroup.Name, ID: keyID(1), Keys: keys}},
	}
}

// keysOfMovedValues prints the numbers of the keys of these values.
func (d *driver) keysOfMovedValues(t *testing.T) string {
	s, _ := d.View().SecretVersion(new(d.secret(region, "db")), "v1")
	p, _ := d.View().ParameterVersion(d.parameter("db"), 1)
	o, _ := d.View().KMIPObject(kmipGroup, keyID(1))
	var numbers []string
	for _, k := range append([]fsm.WrappedKey{o.Key, {KeyARN: p.KeyARN, Blob: p.Value}}, s.Keys...) {
		wantEqual(t, "the ciphertext is moved", string(k.Blob) == "moved", k.KeyARN == keyARN(2))
		numbers = append(numbers, k.KeyARN[len(k.KeyARN)-1:])
	}
	return fmt.Sprintf("object %s, parameter %s, secret %s", numbers[0], numbers[1], numbers[2:])
}

func TestRollbackOfMovedValues(t *testing.T) {
	t.Parallel()
	type steps = []fsm.Args
	const old, kept = "object 1, parameter 1, secret [1]", "object 2, parameter 2, secret [2 1]"
	doomed := steps{createKey(1), scheduleDeletion(1, start+8*day)}
	external := steps{fsm.CreateCustomStore{Store: failedStore()}, createInStore(1, "external")}
	expiring := steps{createImported(1), importMaterial(1, 1, true, start+day, "")}
	target := steps{createKey(2)}
	written := steps{createKey(2), putExpiring("db", 2, start+day), renameKMIPObject(1, "new")}
	for name, tt := range map[string]struct {
		before, after steps
		version       uint32
		keepNewer     bool
		fate          fsm.Fate
		keys          string
	}{
		"ordinary key":         {steps{createKey(1)}, target, 10, true, fsm.FateReverted, old},
		"ordinary, written":    {steps{createKey(1)}, written, 10, true, fsm.FateReverted, old},
		"pending deletion":     {doomed, target, 10, true, fsm.FateKept, kept},
		"expiring":             {expiring, target, 10, true, fsm.FateKept, kept},
		"external":             {external, target, 10, true, fsm.FateKept, kept},
		"external, written":    {external, written, 10, true, fsm.FateKept, kept},
		"old key missing":      {nil, target, 10, true, fsm.FateKept, kept},
		"new key missing":      {external, nil, 10, true, fsm.FateReverted, old},
		"new material missing": {external, steps{createImported(2)}, 10, true, fsm.FateReverted, old},
		"without keeping":      {external, target, 10, false, fsm.FateRemoved, old},
		"cluster version 9":    {external, target, 9, true, "", old},
	} {
		t.Run(name, func(t *testing.T) {
			d := started(t, nil)
			d.ok(fsm.VersionBump{Version: tt.version})
			for _, args := range append(tt.before, putVersion(newSecret("db"), "v1", start), putExpiring("db", 1, start+day), createKMIPObject(1, "old")) {
				d.ok(args)
			}
			backup := d.Snapshot()
			for _, args := range append(tt.after, moveToKey2()) {
				d.ok(args)
			}
			if d.parameter("db").Latest == 2 {
				d.ok(putVersion(d.secret(region, "db"), "v2", start))
			}
			rollback, changes := d.preview(backup, tt.keepNewer)
			d.ok(rollback)
			fates := ""
			for _, c := range changes {
				if c.Kind == "encryption" {
					fates += string(c.Fate)
					wantEqual(t, "a loss", c.LosesValue(), !tt.keepNewer)
				}
			}
			wantEqual(t, "fates", fates, strings.Repeat(string(tt.fate), 3))
			wantEqual(t, "keys", d.keysOfMovedValues(t), tt.keys)
			wantEqual(t, "objects with the old name", d.kmipObjects("old"), []int{1})
			reloaded := restore(t, persist(t, d.Machine))
			equal(t, reloaded, d.Machine)
			wantEqual(t, "indexes", d.DumpIndexes(), reloaded.DumpIndexes())
			wantEqual(t, "bytes", d.View().StoredBytes(), reloaded.View().StoredBytes())
		})
	}
}
