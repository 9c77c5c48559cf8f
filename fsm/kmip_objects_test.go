package fsm_test

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

var kmipGroup = fsm.KMIPGroup{Account: account, Region: region, Name: "db"}

var kmipObjectGoldens = []fsm.Args{
	fsm.CreateKMIPObjects{Objects: []fsm.KMIPObject{kmipObject(1, "pair"), kmipObject(2, "pair")}},
	fsm.SetKMIPMetadata{Group: kmipGroup, ID: keyID(1), Unmetered: true, Metadata: fsm.KMIPMetadata{
		State: 2, Changed: start, Served: true,
		Attributes: []fsm.KMIPAttribute{{Name: "Name", Index: 1, Value: []byte{1}, Lookup: "Secret Data", Shared: true}},
	}},
	destroyKMIPObject(1),
}

func kmipMetadata(names ...string) fsm.KMIPMetadata {
	m := fsm.KMIPMetadata{State: 1, Changed: start}
	for i, name := range names {
		m.Attributes = append(m.Attributes, fsm.KMIPAttribute{Name: "Name", Index: int32(i), Value: []byte(name), Lookup: name})
	}
	return m
}

func kmipObject(i int, names ...string) fsm.KMIPObject {
	return fsm.KMIPObject{
		Group: kmipGroup, ID: keyID(i), Type: 2, Algorithm: 3, Length: 256, Format: 1, Digest: []byte{7}, Generated: true,
		Key: fsm.WrappedKey{KeyARN: keyARN(1), Blob: []byte("blob")}, Ciphertext: []byte("value"), Metadata: kmipMetadata(names...),
	}
}

func createKMIPObject(i int, names ...string) fsm.CreateKMIPObjects {
	return fsm.CreateKMIPObjects{Objects: []fsm.KMIPObject{kmipObject(i, names...)}}
}

func renameKMIPObject(i int, names ...string) fsm.SetKMIPMetadata {
	return fsm.SetKMIPMetadata{Group: kmipGroup, ID: keyID(i), Metadata: kmipMetadata(names...)}
}

func destroyKMIPObject(i int) fsm.DestroyKMIPObject {
	return fsm.DestroyKMIPObject{Group: kmipGroup, ID: keyID(i), Metadata: fsm.KMIPMetadata{State: 5, Changed: start + int64(i)}}
}

func (d *driver) addKMIPObjects() {
	d.ok(createKMIPObject(1, "one"))
	d.ok(createKMIPObject(2, "two"))
	d.ok(destroyKMIPObject(2))
}

func (g *generator) kmipObjectArgs() fsm.Args {
	i, name := g.rng.IntN(4), strconv.Itoa(g.rng.IntN(6))
	return []fsm.Args{createKMIPObject(i, name, name), renameKMIPObject(i, name), destroyKMIPObject(i)}[g.rng.IntN(3)]
}

// kmipObjects returns the numbers of the group's objects that have a name, or of all if it is empty.
func (d *driver) kmipObjects(name string) (numbers []int) {
	for _, o := range d.View().KMIPObjects(account, fsm.KMIPSelection{Group: "db", Region: region, Name: name}, "") {
		n, _ := strconv.ParseInt(o.ID[24:], 16, 32)
		numbers = append(numbers, int(n))
	}
	return numbers
}

func TestKMIPObjectsAreListedInTheOrderOfCreation(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	for _, i := range []int{3, 1, 2} {
		d.ok(createKMIPObject(i, strings.Repeat("a", i)))
	}
	for i, group := range [][2]string{{region, "db2"}, {region, "d"}, {"eu-west-1", "db"}} {
		other := createKMIPObject(4+i, "a")
		other.Objects[0].Group = fsm.KMIPGroup{Account: account, Region: group[0], Name: group[1]}
		d.ok(other)
	}
	d.ok(renameKMIPObject(3, "b", "b"))
	wantEqual(t, "all", d.kmipObjects(""), []int{3, 1, 2})
	wantEqual(t, "a", d.kmipObjects("a"), []int{1})
	wantEqual(t, "the old name", d.kmipObjects("aaa"), nil)
	wantEqual(t, "the new name", d.kmipObjects("b"), []int{3})
	wantEqual(t, "an empty group", d.View().HasKMIPObjects(account, region, "db3"), false)
}

func TestKMIPNamesAreUnique(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	d.addKMIPObjects()
	const taken = "Another object of the group has the name one."
	d.refused(createKMIPObject(3, "one"), awstypes.CodeAlreadyExists, taken)
	d.ok(createKMIPObject(3, "two")) // the name of a destroyed object
	d.refused(renameKMIPObject(3, "one"), awstypes.CodeAlreadyExists, taken)
	d.ok(renameKMIPObject(3, "three", "two"))
}

func TestDestroyedKMIPObjects(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	var last uint64
	for i := range 257 {
		d.ok(createKMIPObject(i))
		last = d.ok(destroyKMIPObject(i))
	}
	_, oldest := d.View().KMIPObject(kmipGroup, keyID(0))
	o, second := d.View().KMIPObject(kmipGroup, keyID(1))
	if oldest || !second || !o.Destroyed() || o.Key.Blob != nil {
		t.Errorf("the oldest is kept: %t; the second is %+v", oldest, o)
	}
	wantEqual(t, "the erasure", d.View().Erasure().ModIndex, last)
	wantEqual(t, "bytes", d.View().StoredBytes(), 0)
}

func TestKMIPObjectsCountTowardTheByteQuota(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	d.ok(createKMIPObject(1))
	d.ok(fsm.SetConfig{BytesPerAccount: new(uint64(d.View().StoredBytes()))})
	grow := renameKMIPObject(1, "one")
	for _, args := range []fsm.Args{createKMIPObject(2), grow} {
		if r := d.do(args); r.Err == nil || r.Err.Code != awstypes.CodeLimitExceeded {
			t.Errorf("%T: got %+v, want LimitExceededException", args, r)
		}
	}
	grow.Unmetered = true
	d.ok(grow)
	d.ok(destroyKMIPObject(1))
	d.ok(createKMIPObject(2))
}

func TestRegionsWithKMIPObjectsStayServed(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	d.ok(createKMIPObject(1))
	d.refused(fsm.SetConfig{Regions: new(fsm.NewRegions([]string{"eu-west-1"}))}, awstypes.CodeConflict,
		"There are KMIP objects in the Region "+region+", which is not among those named. Nothing was changed.")
}

func TestUnbackedKMIPObjects(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	mark := fsm.BackupMark{Made: start, Index: d.ok(createKMIPObject(1))}
	var counter fsm.UnbackedCounter
	wantEqual(t, "after the backup", counter.CountValues(d.Snapshot(), mark), 0)
	d.ok(createKMIPObject(2))
	d.ok(renameKMIPObject(1, "one"))
	wantEqual(t, "after two changes", counter.CountValues(d.Snapshot(), mark), 2)
}

func TestRestoreOfKMIPObjects(t *testing.T) {
	t.Parallel()
	change := func(fate string, i int) string { return fate + " KMIP object " + kmipGroup.ObjectARN(keyID(i)) }
	for _, c := range []struct {
		keepNewer  bool
		fate       string
		all, named []int
	}{{false, "removed", []int{1, 2, 3}, []int{2}}, {true, "kept", []int{1, 2, 3, 4}, []int{4}}} {
		d := started(t, nil)
		d.ok(createKMIPObject(1, "same"))
		d.ok(createKMIPObject(2, "replaced"))
		d.ok(createKMIPObject(3, "before"))
		backup := d.Snapshot()
		d.ok(destroyKMIPObject(2))
		d.ok(renameKMIPObject(3, "after"))
		d.ok(createKMIPObject(4, "replaced"))

		changes, _ := d.Snapshot().PlanRestore(backup, c.keepNewer)
		wantEqual(t, "a value is lost", slices.ContainsFunc(changes, func(c fsm.Change) bool { return c.LosesValue() }), !c.keepNewer)
		wantEqual(t, "changes", d.rollBack(backup, c.keepNewer), []string{change(c.fate, 4), change("reverted", 3), change("revived", 2)})
		wantEqual(t, "objects", d.kmipObjects(""), c.all)
		wantEqual(t, "the name that both had", d.kmipObjects("replaced"), c.named)
		wantEqual(t, "the reverted name", d.kmipObjects("before"), []int{3})
	}
}

func TestRestoreRefusesToLoseAnUnseenKMIPObject(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	backup := d.Snapshot()
	d.ok(createKMIPObject(1))
	restore := fsm.RestoreState{Restore: restoreID, Parts: d.stage(backup, restoreID), Options: &fsm.RestoreOptions{Seen: backup.Index()}}
	d.refused(restore, fsm.ErrValueWritten.Code, fsm.ErrValueWritten.Message)
}
