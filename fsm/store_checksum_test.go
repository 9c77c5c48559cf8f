package fsm_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
)

// withDamagedKey returns a machine in whose memory the material of a key has changed.
func withDamagedKey(t *testing.T, isLoaded bool) *driver {
	t.Helper()
	d := &driver{Machine: fsm.New(), t: t, time: start}
	d.ok(genesis())
	d.ok(createKey(1))
	d.ok(createKey(2))
	if isLoaded {
		d.Machine = restore(t, persist(t, d.Machine))
	}
	d.Digest() // the shards' digests are cached from here on
	if err := d.Snapshot().Verify(); err != nil {
		t.Fatal(err)
	}
	for m := range d.Snapshot().EachMaterial() {
		m.Sealed[0] ^= 1
		break
	}
	return d
}

func TestDamagedRecordReachesNoSnapshot(t *testing.T) {
	t.Parallel()
	for _, isLoaded := range []bool{false, true} {
		d := withDamagedKey(t, isLoaded)
		d.ok(createKey(3))
		if err := d.Snapshot().Verify(); !errors.Is(err, fsm.ErrDamaged) {
			t.Errorf("Verify: %v", err)
		}
		var stream bytes.Buffer
		if err := d.Snapshot().Persist(&stream); !errors.Is(err, fsm.ErrDamaged) {
			t.Errorf("Persist: %v", err)
		}
		if err := fsm.New().Restore(&stream); err == nil {
			t.Error("the snapshot can be restored")
		}
	}
}

func TestDamageThatACommandCopiesIsNoticed(t *testing.T) {
	t.Parallel()
	d := &driver{Machine: fsm.New(), t: t, time: start}
	d.ok(genesis())
	d.ok(createKey(1))
	d.ok(createKey(2))
	d.ok(createAlias("one", 1))
	for alias := range d.Snapshot().EachAlias() {
		alias.Created ^= 1
	}
	d.ok(fsm.UpdateAlias{Account: account, Region: region, Name: "alias/one", KeyID: createKey(2).Key.ID})
	if err := d.Snapshot().Verify(); !errors.Is(err, fsm.ErrDamaged) {
		t.Errorf("Verify: %v", err)
	}
}

func TestPanicIsFatalAndChangesNothing(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	d.ok(createKey(1))
	index := d.ok(createAlias("one", 1))
	digest := d.Digest()
	for alias := range d.Snapshot().EachAlias() {
		d.BreakAliasIndex(alias)
	}
	var cmds []fsm.Command
	for _, args := range []fsm.Args{createKey(2), fsm.DeleteAlias{Account: account, Region: region, Name: "alias/one"}, createKey(3)} {
		cmds = append(cmds, command(t, fsm.ReqKey{}, fsm.Meta{Time: d.time}, args))
	}
	for i, r := range d.ApplyBatch([]uint64{index + 1, index + 2, index + 3}, cmds) {
		if !errors.Is(r.Fatal, fsm.ErrPanic) {
			t.Fatalf("command %d: %+v", i, r)
		}
		if text := r.Fatal.Error(); !strings.Contains(text, "log entry 5 ") || !strings.Contains(text, "removeIndexEntry:") {
			t.Errorf("the error lacks the index or the place: %s", text)
		}
	}
	if d.Index() != index || d.Digest() != digest {
		t.Error("the state has changed")
	}
	if name := cmds[1].Name(); name != "DeleteAlias" {
		t.Errorf("Name = %q", name)
	}
}
