package fsm_test

import (
	"bytes"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

var prefixTag = fsm.Tag{Key: "kmsd:prefix", Value: "prod/pay/tenants/"}

// customerKey returns the i-th key as an application creates it.
func customerKey(i int) fsm.CreateKey {
	c := createKey(i)
	c.Key.Description, c.Tags = "", []fsm.Tag{prefixTag}
	c.Material.Sealed = bytes.Repeat([]byte{7}, 96) // no shorter than a sealed symmetric key
	return c
}

// customerUse returns a use whose IDs are UUIDs, as a node's are.
func customerUse(i int) fsm.Usage {
	return fsm.Usage{Region: region, KeyID: keyID(i), Operation: "Decrypt", Time: start, EventID: keyID(i + 1<<20), RequestID: keyID(i + 1<<21)}
}

// Every field of a use survives, with the general encoder's bytes, whether or not it can be packed.
func TestPackedUses(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change func(*fsm.Usage)
		packed int
	}{
		"usual":                 {func(*fsm.Usage) {}, 1},
		"time 0":                {func(u *fsm.Usage) { u.Time = 0 }, 1},
		"a long operation":      {func(u *fsm.Usage) { u.Operation = "GenerateDataKeyPairWithoutPlaintext" }, 1},
		"no event":              {func(u *fsm.Usage) { u.EventID = "" }, 0},
		"an upper-case request": {func(u *fsm.Usage) { u.RequestID = strings.ToUpper(u.RequestID) }, 0},
	} {
		d, want := started(t, nil), customerUse(1)
		c.change(&want)
		d.ok(createKey(1))
		before := d.PackedRecords()
		want.ModIndex = d.ok(recordUsage(want))
		v := d.View()
		if got, _ := v.Usage(region, keyID(1)); *got != want || d.PackedRecords()-before != c.packed {
			t.Errorf("%s: got %+v in %d packed records, want %+v in %d", name, got, d.PackedRecords()-before, want, c.packed)
		}
		if !v.UsedAfter(region, keyID(1), want.Time-1) || v.UsedAfter(region, keyID(1), want.Time) || v.UsedAfter(region, keyID(2), -1) {
			t.Errorf("%s: UsedAfter does not tell the time of the use", name)
		}
		block := v.KeyBlock(account, region)
		block.Reset([]string{keyID(1), keyID(2)})
		if got := block.Usage(0); got.Time != want.Time || got.Operation != want.Operation || block.Usage(1) != nil {
			t.Errorf("%s: a block has %+v", name, got)
		}
		if _, err := d.ReadUsually(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// Keys that share a tag change it independently, and the encoding is the general encoder's.
func TestPackedTags(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	d.ok(customerKey(1))
	d.ok(customerKey(2))
	if n := d.PackedRecords(); n != 6 {
		t.Errorf("%d of 6 records are packed", n)
	}
	related := customerKey(3)
	related.Key.ID, related.Key.MultiRegion = "mrk-"+strings.Repeat("0a", 16), true
	related.Material.KeyID = related.Key.ID
	d.ok(related)
	if got := d.View().Tags(region, related.Key.ID); !slices.Equal(got, related.Tags) {
		t.Errorf("a multi-Region key has %v", got)
	}
	empty, long := fsm.Tag{Key: prefixTag.Key}, fsm.Tag{Key: "Schlüssel", Value: strings.Repeat("x", 256)}
	for _, step := range []struct {
		args fsm.Args
		want []fsm.Tag
	}{
		{fsm.TagKey{Account: account, Region: region, KeyID: keyID(1), Tags: []fsm.Tag{empty}}, []fsm.Tag{empty}},
		{fsm.TagKey{Account: account, Region: region, KeyID: keyID(1), Tags: []fsm.Tag{long}}, []fsm.Tag{empty, long}},
		{fsm.UntagKey{Account: account, Region: region, KeyID: keyID(1), Keys: []string{empty.Key}}, []fsm.Tag{long}},
		{fsm.UntagKey{Account: account, Region: region, KeyID: keyID(1), Keys: []string{long.Key}}, nil},
	} {
		d.ok(step.args)
		got, other := d.View().Tags(region, keyID(1)), d.View().Tags(region, keyID(2))
		if !slices.Equal(got, step.want) || !slices.Equal(other, []fsm.Tag{prefixTag}) {
			t.Errorf("after %+v: the keys have %v and %v", step.args, got, other)
		}
		if _, err := d.ReadUsually(); err != nil {
			t.Errorf("after %+v: %v", step.args, err)
		}
	}
}

func TestFormerTagsAreForgotten(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	d.ok(customerKey(1))
	for i := range 5000 {
		d.ok(fsm.TagKey{Account: account, Region: region, KeyID: keyID(1), Tags: []fsm.Tag{{Key: prefixTag.Key, Value: fmt.Sprint(i)}}})
	}
	if n := d.InternedTags(); n > 4096 {
		t.Errorf("%d tags are kept for one key", n)
	}
}

func liveHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // emptying sync.Pools takes two collections
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// TestMemoryOfCustomerKeys is not parallel, because it measures the whole heap.
func TestMemoryOfCustomerKeys(t *testing.T) {
	sweep.Long(t)
	const keys, batch, limit = 100_000, 500, 1050
	before, d := liveHeap(), started(t, nil)
	apply := func(argsOf func(first int) []fsm.Args) int64 {
		for first := 0; first < keys; first += batch {
			var indexes []uint64
			var cmds []fsm.Command
			for i, args := range argsOf(first) {
				indexes = append(indexes, d.Index()+1+uint64(i))
				cmds = append(cmds, command(t, fsm.ReqKey{}, fsm.Meta{Time: start}, args))
			}
			for _, r := range d.ApplyBatch(indexes, cmds) {
				if r.Err != nil || r.Fatal != nil {
					t.Fatalf("%+v", r)
				}
			}
		}
		return (liveHeap() - before) / keys
	}
	perKey := apply(func(first int) (all []fsm.Args) {
		var uses []fsm.Usage
		for i := first; i < first+batch; i++ {
			all = append(all, customerKey(i), createAlias(fmt.Sprint(prefixTag.Value, i), i))
			uses = append(uses, customerUse(i))
		}
		return append(all, recordUsage(uses...))
	})
	rotating := apply(func(first int) (all []fsm.Args) {
		for i := first; i < first+batch; i++ {
			all = append(all, rotateEvery(i, 365))
		}
		return all
	})
	t.Logf("a key with an alias, a tag and a last use takes %d bytes, and %d with automatic rotation", perKey, rotating)
	if perKey > limit {
		t.Errorf("want at most %d bytes without rotation", limit)
	}
}
