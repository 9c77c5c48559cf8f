package service

import (
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

var testStart = time.Date(2026, 11, 24, 12, 0, 0, 0, time.UTC)

// Buckets that are full again are dropped, those in use stay.
func TestIdleBucketsAreEvicted(t *testing.T) {
	t.Parallel()
	b, one := newBuckets(), newLimit(1000)
	now := testStart
	for i := range 200_000 {
		now = now.Add(time.Millisecond)
		if !b.take(bucketKey{strconv.Itoa(i), "CreateKey", "us-east-1"}, one, now) {
			t.Fatalf("the first call of account %d finds no token", i)
		}
		// A bucket that is never full must be there at the end.
		b.take(bucketKey{"busy", "CreateKey", "us-east-1"}, newLimit(slowest), now)
	}
	// At most 1,000 buckets of the last second are not full. A shard drops the others
	// when it has twice as many as it had left.
	if n := b.size(); n > 4*1000+bucketShards*minSweep {
		t.Errorf("%d buckets are kept", n)
	}
	if b.take(bucketKey{"busy", "CreateKey", "us-east-1"}, newLimit(slowest), now) {
		t.Error("a bucket in use was dropped")
	}
}

// slowest is one request in 1000 seconds.
const slowest = 1

// An account that invents Regions gets a bucket for each up to a limit, and one for all the rest.
// The other accounts in its shard keep their own buckets.
func TestManyRegions(t *testing.T) {
	t.Parallel()
	b, slow := newBuckets(), newLimit(slowest)
	now := testStart
	passed := 0
	for i := range 100_000 {
		if b.take(bucketKey{"flood", "CreateKey", "r-" + strconv.Itoa(i)}, slow, now) {
			passed++
		}
	}
	if n := b.size(); n > maxBuckets+1 || passed != n {
		t.Errorf("%d buckets are kept and %d calls passed", n, passed)
	}
	for i := range 1000 {
		key := bucketKey{fmt.Sprintf("%012d", i), "CreateKey", "us-east-1"}
		if !b.take(key, slow, now) || b.take(key, slow, now) {
			t.Fatalf("account %d has not its own figure", i)
		}
	}
	if n := b.size(); n > maxBuckets+1001 {
		t.Errorf("%d buckets are kept", n)
	}
	// Once the flood's buckets have refilled, the shard has space again.
	now = now.Add(2000 * time.Second)
	for i := range 200 {
		if !b.take(bucketKey{"flood", "CreateKey", "again-" + strconv.Itoa(i)}, slow, now) {
			t.Fatalf("Region %d of a calm account shares a bucket", i)
		}
	}
}

// A call is remembered for as long as it can be resent, and memory is bounded.
func TestRecentCalls(t *testing.T) {
	t.Parallel()
	var s recentCalls
	now := testStart
	for i := range 1000 {
		if !s.add(strconv.Itoa(i), now) {
			t.Fatalf("call %d is known already", i)
		}
		now = now.Add(10 * time.Millisecond)
	}
	for i := range 1000 { // the first of them came ten seconds ago
		if s.add(strconv.Itoa(i), now) {
			t.Errorf("call %d is forgotten", i)
		}
	}
	now = now.Add(writeTimeout - 10*time.Second)
	for i := range 1000 {
		if s.add(strconv.Itoa(i), now) {
			t.Errorf("call %d is forgotten within its deadline", i)
		}
	}
	for range 2 {
		now = now.Add(recentRetention)
		s.add(now.String(), now)
	}
	if !s.add("0", now) {
		t.Error("a call is never forgotten")
	}
	for i := range 3 * maxRecent {
		s.add("flood"+strconv.Itoa(i), now)
	}
	if n := len(s.newer) + len(s.older); n > 2*maxRecent {
		t.Errorf("%d calls are known", n)
	}
	if s.add("flood"+strconv.Itoa(3*maxRecent-1), now) {
		t.Error("the last call of a flood is forgotten")
	}
}

// BenchmarkThrottle measures only the counting: with rate limits off, with one account shared by
// all CPUs, and with ten thousand accounts.
func BenchmarkThrottle(b *testing.B) {
	const accounts = 10_000
	op := &Operation{Quota: QuotaSymmetric}
	op.otherRegion = func(any) (string, []Quota) { return "", nil }
	for _, part := range []struct {
		name     string
		accounts int
		rates    *fsm.Throttle
	}{
		{"off", 1, nil},
		{"one account", 1, fsm.NewThrottle([]fsm.Rate{{Quota: string(QuotaSymmetric), Milli: fsm.MaxRate}})},
		{"10000 accounts", accounts, fsm.NewThrottle([]fsm.Rate{{Quota: string(QuotaSymmetric), Milli: fsm.MaxRate}})},
	} {
		b.Run(part.name, func(b *testing.B) {
			machine := benchMachine(b, part.rates)
			counter := newThrottle(time.Now)
			b.ReportAllocs()
			b.RunParallel(func(pb *testing.PB) {
				r := Request{Call: &Call{Region: "us-east-1"}, View: machine.View(), op: op}
				for i := 0; pb.Next(); i++ {
					r.Principal.Account = names[i%part.accounts]
					_, _ = counter.admit(&r, r.charges(nil)) // refusing costs what counting costs
				}
			})
		})
	}
}

// names are account IDs.
var names = func() (list [10_000]string) {
	for i := range list {
		list[i] = fmt.Sprintf("%012d", i)
	}
	return list
}()

func benchMachine(b testing.TB, rates *fsm.Throttle) *fsm.Machine {
	const account = "111122223333"
	m := fsm.New()
	cmd, err := fsm.NewCommand(fsm.ReqKey{}, fsm.Meta{}, fsm.Genesis{ClusterID: "c", OperatorAccount: account,
		Accounts: []fsm.Account{{ID: account}}, Config: &fsm.Config{Throttle: rates}})
	if err != nil {
		b.Fatal(err)
	}
	if r := m.Apply(1, cmd); r.Fatal != nil || r.Err != nil {
		b.Fatal(r)
	}
	return m
}

// RSA leaves half of the CPUs to other calls, if there are at least two, and heavy work takes half
// of those. The queue timeout is one second, and three for heavy work.
func TestPoolSizes(t *testing.T) {
	t.Parallel()
	for cpus, rsa := range map[int64]int64{1: 1, 2: 1, 3: 1, 4: 2, 64: 32} {
		p := newPools(cpus)
		if p.rsa.limit != rsa || p.read.limit <= p.rsa.limit || p.write.limit < 1024 || p.operator.limit < 1 {
			t.Errorf("%d processors: %d for RSA, %d reads, %d writes", cpus, p.rsa.limit, p.read.limit, p.write.limit)
		}
		if heavy := max(1, cpus/4); p.heavy.limit != heavy || p.heavy.timeout != 3*time.Second || p.heavy.queue != 16*cpus {
			t.Errorf("%d processors: %d for heavy work, of which %d wait for %v", cpus, p.heavy.limit, p.heavy.queue, p.heavy.timeout)
		}
		for _, pool := range []*pool{p.read, p.rsa, p.write, p.operator} {
			if pool.timeout != time.Second || pool.queue < pool.limit {
				t.Errorf("%d CPUs: a pool of %d slots has a queue of %d with a timeout of %v", cpus, pool.limit, pool.queue, pool.timeout)
			}
		}
	}
}

// Each kind of call is assigned to its pool.
func TestPoolOfACall(t *testing.T) {
	t.Parallel()
	machine := benchMachine(t, nil)
	p := newPools(1)
	operator, stranger := awstypes.Principal{Account: "111122223333"}, awstypes.Principal{Account: "444455556666"}
	for _, op := range []struct {
		name      string
		operation Operation
		who       awstypes.Principal
		keys      []awstypes.KeySpec
		want      *pool
	}{
		{"a read", Operation{}, stranger, nil, p.read},
		{"symmetric work", Operation{}, stranger, []awstypes.KeySpec{"SYMMETRIC_DEFAULT"}, p.read},
		{"RSA", Operation{}, stranger, []awstypes.KeySpec{"RSA_2048"}, p.rsa},
		{"both", Operation{}, stranger, []awstypes.KeySpec{"SYMMETRIC_DEFAULT", "RSA_4096"}, p.rsa},
		{"ML-DSA", Operation{}, stranger, []awstypes.KeySpec{"ML_DSA_44"}, p.rsa},
		{"ML-KEM", Operation{}, stranger, []awstypes.KeySpec{"ML_KEM_1024"}, p.read},
		{"HMAC", Operation{}, stranger, []awstypes.KeySpec{"HMAC_512"}, p.read},
		{"short curves", Operation{}, stranger, []awstypes.KeySpec{"ECC_NIST_P256", "ECC_SECG_P256K1", "ECC_NIST_EDWARDS25519"}, p.read},
		{"P-384", Operation{}, stranger, []awstypes.KeySpec{"ECC_NIST_P384"}, p.rsa},
		{"P-521", Operation{}, stranger, []awstypes.KeySpec{"ECC_NIST_P521"}, p.rsa},
		{"a write", Operation{Write: true}, operator, nil, p.write},
		{"the operator", Operation{Operator: "kmsd:SetConfig", Write: true}, operator, nil, p.operator},
		{"the local operator", Operation{Operator: "kmsd:GetStatus"}, awstypes.LocalOperator(0), nil, p.operator},
		{"who would be operator", Operation{Operator: "kmsd:GetStatus"}, stranger, nil, p.read},
		{"who would change it", Operation{Operator: "kmsd:SetConfig", Write: true}, stranger, nil, p.write},
		{"anybody", Operation{Public: true}, awstypes.Principal{}, nil, p.read},
	} {
		r := &Request{Call: &Call{Principal: op.who}, View: machine.View(), op: &op.operation, slow: slices.ContainsFunc(op.keys, isSlowSpec)}
		if p.forRequest(r) != op.want {
			t.Errorf("%s queues elsewhere", op.name)
		}
	}
}
