package inventory_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/pagetoken"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

// largePolicy is ownPolicy with padding, which counts as work but costs little time.
func largePolicy(n int) string { return ownPolicy(n) + strings.Repeat(" ", 30_000) }

// The keys that a call examines are bounded by the work of their policies, and the batches together
// have every match once.
func TestDistinctPoliciesEndABatch(t *testing.T) {
	t.Parallel()
	const keys = 300
	s := testkit.Start(t)
	s.ApplyAll(t, keys, func(i int) fsm.Args { return newKey(keyID(i), fmt.Sprint("text", i%10), largePolicy(i)) })
	all := pages(t, s, testkit.Root, obj{"search": "text3", "sort": "description", "limit": 8})
	for _, p := range all {
		if !p.Partial || p.Examined > 200 || p.KeyCount != keys {
			t.Errorf("a call examined %d of %d keys, partial: %t", p.Examined, p.KeyCount, p.Partial)
		}
	}
	var want []int
	for i := 3; i < keys; i += 10 {
		want = append(want, i)
	}
	wantSame(t, "keys", idsOf(all...), numbered(want...))

	for _, in := range []obj{{"limit": 1000}, {"search": "alias/x"}, {"search": keyID(keys - 1)}} {
		if p := list(t, s, testkit.Root, in); p.Partial || p.Examined != keys || len(p.Keys) > 50 {
			t.Errorf("%v examined %d keys, and read the columns of %d", in, p.Examined, len(p.Keys))
		}
	}
}

// The caller's own policies count as work too.
func TestLargeIdentityPoliciesEndABatch(t *testing.T) {
	t.Parallel()
	const keys = 2000
	s := testkit.Start(t)
	s.ApplyAll(t, keys, func(i int) fsm.Args { return newKey(keyID(i), "", "") })
	// The second resource matches, but the engine counts all of them in advance.
	resources := `"Resource":["` + testkit.ARN(keyID(0)) + `",` + strings.Repeat(`"*",`, 9999) + `"*"]`
	user := newUser(t, s, "auditor", allow(`"kms:*"`, resources))
	in := obj{"search": "no such key"}
	if p := list(t, s, user, in); !p.Partial || p.Examined >= keys {
		t.Errorf("examined %d keys", p.Examined)
	}
	wantSame(t, "the root user's result is partial", list(t, s, testkit.Root, in).Partial, false)
}

func TestBatchThatHasGrownIsRefused(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	s.ApplyAll(t, 2, func(i int) fsm.Args { return newKey(keyID(i), "", "") })
	in := obj{"sort": "state", "limit": 1}
	in["marker"] = list(t, s, testkit.Root, in).NextMarker
	s.ApplyAll(t, 300, func(i int) fsm.Args { return newKey(keyID(2+i), "", largePolicy(i)) })
	wantCode(t, s.Admin(t, testkit.Root, "ListKeyInventory", encode(t, in)), "InvalidMarkerException")
}

func TestPagesHaveEveryKeyOnceInOrder(t *testing.T) {
	t.Parallel()
	const keys = 1500
	s := testkit.Start(t)
	s.ApplyAll(t, keys, func(i int) fsm.Args { return newKey(keyID(i), fmt.Sprint(i*7919%97), "") })
	var got []string
	for _, p := range pages(t, s, testkit.Root, obj{"sort": "description", "limit": 400}) {
		for _, k := range p.Keys {
			got = append(got, k.Description+" "+k.KeyID)
		}
	}
	if !slices.IsSorted(got) || len(got) != keys || len(slices.Compact(got)) != keys {
		t.Errorf("got %d keys, sorted: %t", len(got), slices.IsSorted(got))
	}
}

// A page in the order of IDs examines only its own keys, and repeats the first page's counts. In any other order, the
// keys that are added here would make the batch too large.
func TestPageResumesAtItsMarker(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	s.ApplyAll(t, 5, func(i int) fsm.Args { return newKey(keyID(1000+i), "", "") })
	in := obj{"states": []string{"Enabled"}, "limit": 2}
	in["marker"] = list(t, s, testkit.Root, in).NextMarker
	s.ApplyAll(t, 600, func(i int) fsm.Args { return newKey(keyID(i/300*2000+i), "", largePolicy(i)) })
	p := list(t, s, testkit.Root, in)
	wantSame(t, "keys", idsOf(p), numbered(1002, 1003))
	wantSame(t, "counts", []int{p.Total, p.Examined}, []int{5, 5})
}

// The markers of f8cddcc2 have no counts.
func TestMarkerWithoutCounts(t *testing.T) {
	t.Parallel()
	s := startFour(t)
	text, _ := pagetoken.Decode(list(t, s, testkit.Root, obj{"limit": 1}).NextMarker)
	text, _, _ = strings.Cut(text, "{")
	p := list(t, s, testkit.Root, obj{"marker": pagetoken.Encode(text)})
	wantSame(t, "keys", idsOf(p), numbered(2, 3, 4))
	wantSame(t, "total", p.Total, 4)
}

// A search of these keys takes several batches, so a result that is not partial has examined few of them.
func TestIndexesSpareTheOtherKeys(t *testing.T) {
	t.Parallel()
	const keys = 300
	s := testkit.Start(t)
	s.ApplyAll(t, keys, func(i int) fsm.Args { return newKey(keyID(i), fmt.Sprint("kmsd key for alias/c", i), largePolicy(i)) })
	s.ApplyAll(t, keys, func(i int) fsm.Args { return newAlias(fmt.Sprint("c", i), keyID(i)) })
	wantOnly := func(who testkit.Caller, in obj, want ...int) {
		t.Helper()
		in["states"], in["limit"] = []string{"Enabled"}, 4
		all := pages(t, s, who, in)
		wantSame(t, in, idsOf(all...), numbered(want...))
		if p := all[0]; p.Partial || p.Examined != keys || p.Total != len(want) || len(p.Unreadable) > 0 {
			t.Errorf("%v: got %+v", in, p)
		}
	}
	wantSame(t, "a search is partial", list(t, s, testkit.Root, obj{"search": "kmsd key for alias/c29"}).Partial, true)
	wantOnly(testkit.Root, obj{"aliasPrefix": "alias/c29"}, 29, 290, 291, 292, 293, 294, 295, 296, 297, 298, 299)
	wantOnly(testkit.Root, obj{"unfinishedFor": "alias/c29"}, 29)
	wantOnly(newUser(t, s, "lister", allow(`"kms:ListKeys"`, everywhere)), obj{"unfinishedFor": "alias/c29"})
	s.Must(t, "UpdateKeyDescription", obj{"KeyId": keyID(29), "Description": "finished"})
	s.Must(t, "UpdateKeyDescription", obj{"KeyId": keyID(7), "Description": "kmsd key for alias/c29"})
	wantOnly(testkit.Root, obj{"unfinishedFor": "alias/c29"}, 7)
}

// Whatever bounds a marker has, the answer does not depend on a description that the caller may not read.
func TestAMarkerDoesNotRevealAnUnfinishedKey(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	s.ApplyAll(t, 3, func(i int) fsm.Args { return newKey(keyID(i), "kmsd key for alias/new", "") })
	in := obj{"unfinishedFor": "alias/new", "limit": 1}
	text, _ := pagetoken.Decode(list(t, s, testkit.Root, in).NextMarker)
	binding, _, _ := strings.Cut(text, "/")
	user := newUser(t, s, "lister", allow(`"kms:ListKeys"`, everywhere))
	answers := func() (all []string) {
		for _, bounds := range []string{keyID(0) + "/", "/" + keyID(1)} {
			in["marker"] = pagetoken.Encode(binding + "/" + bounds + "//0/")
			all = append(all, fmt.Sprintf("%+v", list(t, s, user, in)))
		}
		return all
	}
	before := answers()
	s.Must(t, "UpdateKeyDescription", obj{"KeyId": keyID(2), "Description": "finished"})
	wantSame(t, "answers", answers(), before)
}

func TestManyUnfinishedKeysAreAllFound(t *testing.T) {
	t.Parallel()
	const keys = admin.MaxNamedKeys + 1
	s := testkit.Start(t)
	s.ApplyAll(t, keys+1, func(i int) fsm.Args { return newKey(keyID(i), fmt.Sprint("kmsd key for alias/c", i/keys), "") })
	wantSame(t, "total", list(t, s, testkit.Root, obj{"unfinishedFor": "alias/c0"}).Total, keys)
}
