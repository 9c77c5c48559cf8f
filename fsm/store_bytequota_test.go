package fsm_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// putSized is putParameter with a value of the given size.
func putSized(path string, number int64, size int) fsm.PutParameter {
	put := putParameter(path, number)
	put.Version.Value = bytes.Repeat([]byte("x"), size)
	return put
}

func TestByteQuotas(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	d.ok(putSized("a", 1, 1000))
	one := uint64(d.View().StoredBytes())
	if one < 1000 || one > 2500 {
		t.Fatalf("a parameter of 1,000 bytes counts as %d", one)
	}
	d.ok(fsm.SetConfig{BytesPerAccount: new(2 * one)})
	d.refused(putSized("b", 1, 1001), awstypes.CodeLimitExceeded,
		fmt.Sprintf("The account's secrets and parameters would exceed its quota of %d bytes.", 2*one))
	d.ok(putSized("b", 1, 1000))

	d.ok(fsm.SetConfig{BytesPerAccount: new(10 * one), BytesPerCluster: new(2 * one)})
	d.refused(putSized("c", 1, 1), awstypes.CodeLimitExceeded, "The cluster has no room for more secrets and parameters.")
	d.ok(createKey(1))
	d.ok(fsm.DeleteParameters{IDs: []fsm.ParameterID{parameterID("a")}})
	d.ok(putSized("c", 1, 1000))
	d.ok(fsm.DeleteParameters{IDs: []fsm.ParameterID{parameterID("b"), parameterID("c")}})
	if largest, _ := d.View().LargestAccount(); d.View().StoredBytes() != 0 || largest != "" {
		t.Errorf("an empty state counts %d bytes, most for %q", d.View().StoredBytes(), largest)
	}
}

// A new version that evicts the oldest stores no more than before.
func TestWritesThatDoNotGrowPassAFullQuota(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	for number := range int64(100) {
		d.ok(putSized("a", number+1, 10))
	}
	d.ok(fsm.SetConfig{BytesPerAccount: new(uint64(1)), BytesPerCluster: new(uint64(1))})
	d.ok(putSized("a", 101, 10))
	if r := d.do(putSized("a", 102, 11)); r.Err == nil {
		t.Error("a larger version passed")
	}
}

func TestStoredBytesFollowARestore(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	d.ok(putSized("a", 1, 1000))
	before, backup, id := d.View(), d.Snapshot(), [16]byte{1}
	want := before.StoredBytes()
	d.ok(putSized("b", 1, 2000))
	d.ok(fsm.RestoreState{Restore: id, Parts: d.stage(backup, id)})
	for _, v := range []*fsm.View{before, d.View()} {
		if largest, n := v.LargestAccount(); v.StoredBytes() != want || largest != account || n != want {
			t.Errorf("got %d bytes, %d of them for %q, want %d", v.StoredBytes(), n, largest, want)
		}
	}
}
