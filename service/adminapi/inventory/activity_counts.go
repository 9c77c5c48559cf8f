package inventory

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/kmsd/kmsd/audit/search"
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

func (t *tally) add(row *search.CallerRow) {
	op := t.operation(row.Group.Name)
	t.Calls += row.Calls
	op.Calls += row.Calls
	t.lastCall = max(t.lastCall, row.LastTime)
	if row.Group.ErrorCode != "" {
		t.Errors += row.Calls
		op.Errors += row.Calls
	} else if op.Cryptographic || op.Operation == "GetSecretValue" {
		t.lastUse = max(t.lastUse, row.LastTime)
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

func (all tallies[K]) add(group K, row *search.CallerRow) {
	t := all[group]
	if t == nil {
		t = new(tally)
		all[group] = t
	}
	t.add(row)
}

// A callerName has more than a principal only for a secret.
type callerName struct {
	principal, invokedBy, person string
	personKind                   search.Detail
}

func (n callerName) compare(other callerName) int {
	return cmp.Or(cmp.Compare(n.principal, other.principal), cmp.Compare(n.invokedBy, other.invokedBy),
		cmp.Compare(n.person, other.person), cmp.Compare(n.personKind, other.personKind))
}

// A summary adds up the rows for a response.
type summary struct {
	out       *admin.GetKeyActivityResponse
	ofSecret  bool
	interval  int64
	total     tally
	buckets   tallies[int64]
	callers   tallies[callerName]
	workloads workloads
}

func newSummary(out *admin.GetKeyActivityResponse) *summary {
	return &summary{
		out: out, ofSecret: isSecretARN(out.KeyARN), interval: intervals[out.Interval],
		total:   tally{CallCounts: admin.CallCounts{Operations: []admin.OperationCalls{}}},
		buckets: tallies[int64]{}, callers: tallies[callerName]{}, workloads: workloads{last: map[admin.KeyWorkload]int64{}},
	}
}

func (s *summary) add(row *search.CallerRow) {
	s.total.add(row)
	s.buckets.add(row.LastTime-row.LastTime%s.interval, row)
	g := row.Group
	if !s.ofSecret {
		s.callers.add(callerName{principal: g.Principal()}, row)
		s.workloads.add(row)
		return
	}
	name := callerName{cmp.Or(g.ARN, g.Account, g.Principal()), g.InvokedBy, row.Name, row.Detail}
	if row.Detail == search.DetailOthers {
		name.personKind = search.DetailNone
		s.out.MoreCallers = true
	}
	s.callers.add(name, row)
}

// finish puts the counts into the response.
func (s *summary) finish() {
	out := s.out
	out.Operations = s.total.counts().Operations
	out.Buckets = oldestFirst(s.buckets)
	out.Callers = latestCallers(s.callers)
	out.MoreCallers = out.MoreCallers || len(s.callers) > len(out.Callers)
	out.Workloads = s.workloads.list()
	out.MoreWorkloads = s.workloads.more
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
func latestCallers(callers tallies[callerName]) []admin.KeyCaller {
	names := slices.SortedFunc(maps.Keys(callers), func(a, b callerName) int {
		x, y := callers[a], callers[b]
		return cmp.Or(cmp.Compare(y.lastUse, x.lastUse), cmp.Compare(y.lastCall, x.lastCall), a.compare(b))
	})
	var size service.PageLimit
	list := []admin.KeyCaller{}
	for _, name := range names[:min(len(names), maxCallers)] {
		if caller := callers[name].caller(name); size.Take(caller) {
			list = append(list, caller)
		}
	}
	return list
}

func (t *tally) caller(name callerName) admin.KeyCaller {
	c := admin.KeyCaller{
		Principal: name.principal, InvokedBy: name.invokedBy,
		CallCounts: t.counts(), LastCall: timeOf(t.lastCall * 1000), LastUse: timeOf(t.lastUse * 1000),
	}
	switch name.personKind {
	case search.DetailEmail:
		c.Email = name.person
	case search.DetailSubject:
		c.Subject = name.person
	case search.DetailUser:
		c.UserName = name.person
	}
	return c
}
