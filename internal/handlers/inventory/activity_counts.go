package inventory

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/wire/admin"
)

const maxCallers = 1000

// Cryptographic lists the operations that count as a use of a key (AWS KMS: GetKeyLastUsage).
var Cryptographic = []string{
	"Decapsulate", "Decrypt", "DeriveSharedSecret", "Encapsulate", "Encrypt", "GenerateDataKey", "GenerateDataKeyPair",
	"GenerateDataKeyPairWithoutPlaintext", "GenerateDataKeyWithoutPlaintext", "GenerateMac", "ReEncrypt", "Sign", "Verify", "VerifyMac",
}

// A tally counts calls. Times are in Unix seconds.
type tally struct {
	admin.CallCounts
	lastCall, lastUse int64
}

func (t *tally) add(c call) {
	op := t.operation(c.operation)
	t.Calls++
	op.Calls++
	t.lastCall = max(t.lastCall, c.time)
	if c.failed {
		t.Errors++
		op.Errors++
	} else if op.Cryptographic {
		t.lastUse = max(t.lastUse, c.time)
	}
}

func (t *tally) operation(name string) *admin.OperationCalls {
	for i := range t.Operations {
		if t.Operations[i].Operation == name {
			return &t.Operations[i]
		}
	}
	t.Operations = append(t.Operations, admin.OperationCalls{Operation: name, Cryptographic: slices.Contains(Cryptographic, name)})
	return &t.Operations[len(t.Operations)-1]
}

// counts returns the result, with the most frequent operation first.
func (t *tally) counts() admin.CallCounts {
	slices.SortFunc(t.Operations, func(a, b admin.OperationCalls) int {
		return cmp.Or(cmp.Compare(b.Calls, a.Calls), cmp.Compare(a.Operation, b.Operation))
	})
	return t.CallCounts
}

// tallies groups calls.
type tallies[K comparable] map[K]*tally

func (all tallies[K]) add(group K, c call) {
	if all[group] == nil {
		all[group] = new(tally)
	}
	all[group].add(c)
}

// summarize counts the calls from out.Since on.
func summarize(out *admin.GetKeyActivityResponse, calls []call) {
	total := tally{CallCounts: admin.CallCounts{Operations: []admin.OperationCalls{}}}
	buckets, callers := tallies[int64]{}, tallies[string]{}
	since, interval := out.Since.Unix(), intervals[out.Interval]
	for _, c := range calls {
		if c.time >= since {
			total.add(c)
			buckets.add(c.time-c.time%interval, c)
			callers.add(c.principal, c)
		}
	}
	out.Operations, out.Buckets = total.counts().Operations, oldestFirst(buckets)
	out.Callers = latestCallers(callers)
	out.MoreCallers = len(callers) > len(out.Callers)
}

func oldestFirst(buckets tallies[int64]) []admin.ActivityBucket {
	list := []admin.ActivityBucket{}
	for _, start := range slices.Sorted(maps.Keys(buckets)) {
		list = append(list, admin.ActivityBucket{Start: time.Unix(start, 0).UTC(), CallCounts: buckets[start].counts()})
	}
	return list
}

// latestCallers puts the key's users first, so that callers who only describe the key or are
// refused cannot push them off the list.
func latestCallers(callers tallies[string]) []admin.KeyCaller {
	names := slices.SortedFunc(maps.Keys(callers), func(a, b string) int {
		x, y := callers[a], callers[b]
		return cmp.Or(cmp.Compare(y.lastUse, x.lastUse), cmp.Compare(y.lastCall, x.lastCall), cmp.Compare(a, b))
	})
	var size service.Budget
	list := []admin.KeyCaller{}
	for _, name := range names[:min(len(names), maxCallers)] {
		if caller := callers[name].caller(name); size.Take(caller) {
			list = append(list, caller)
		}
	}
	return list
}

func (t *tally) caller(name string) admin.KeyCaller {
	return admin.KeyCaller{
		Principal: name, CallCounts: t.counts(), LastCall: timeOf(t.lastCall * 1000), LastUse: timeOf(t.lastUse * 1000),
	}
}
