package inventory_test

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

const manyKeys = 100_000

// startMany returns a cluster whose keys each have a description, an alias, two tags and a last use.
func startMany(b *testing.B, policy func(n int) string) *testkit.Solo {
	s, ids := testkit.Start(b), make([]string, manyKeys)
	s.ApplyAll(b, manyKeys, func(i int) fsm.Args {
		ids[i] = service.NewUUID()
		tags := []fsm.Tag{{Key: "team", Value: fmt.Sprint("team-", i%100)}, {Key: "kmsd:prefix", Value: "prod/pay/tenants/"}}
		return newKey(ids[i], fmt.Sprint("Customer records of tenant ", i), policy(i), tags...)
	})
	s.ApplyAll(b, manyKeys, func(i int) fsm.Args { return newAlias(fmt.Sprint("prod/pay/tenants/", i), ids[i]) })
	s.ApplyAll(b, manyKeys, func(i int) fsm.Args { return newUse(ids[i], int64(1+i)) })
	return s
}

// BenchmarkInventory gets the first page of 100,000 keys. "examined" is how many keys the call
// covered.
func BenchmarkInventory(b *testing.B) {
	b.Run("one-policy", func(b *testing.B) { benchmarkQueries(b, startMany(b, func(int) string { return "" })) })
	b.Run("distinct-policies", func(b *testing.B) { benchmarkQueries(b, startMany(b, ownPolicy)) })
}

func benchmarkQueries(b *testing.B, s *testkit.Solo) {
	administrator := newUser(b, s, "administrator", allow(`"*"`, everywhere))
	limited := newUser(b, s, "payments-app", allow(`"kms:ListKeys","kms:ListAliases"`, everywhere),
		allow(`"kms:*"`, everywhere+`,"Condition":{"StringEquals":{"aws:ResourceTag/team":"team-7"}}`))
	twoKeys := newUser(b, s, "billing-app", allow(`"kms:ListKeys","kms:ListAliases"`, everywhere),
		allow(`"kms:DescribeKey"`, `"Resource":["`+testkit.ARN(keyID(1))+`","`+testkit.ARN(keyID(2))+`"]`))
	b.Run("shares", func(b *testing.B) {
		app, _ := s.Machine.View().IdentityNamed(testkit.Account, fsm.KindUser, "billing-app")
		began := cpuTime(b)
		for b.Loop() {
			for in := (obj{"identity": app.ID, "shares": true}); in["marker"] != ""; {
				s.Advance(time.Second) // the request quota
				in["marker"] = call[admin.GetDepartureReportResponse](b, s, administrator, "GetDepartureReport", in).NextMarker
			}
		}
		b.ReportMetric(float64((cpuTime(b)-began).Milliseconds())/float64(b.N), "cpu-ms/op")
	})
	for _, c := range []struct {
		name string
		who  testkit.Caller
		in   obj
	}{
		{"first-page", administrator, obj{}},
		{"by-alias", administrator, obj{"sort": "alias"}},
		{"search", administrator, obj{"search": "tenant 4711"}},
		{"by-last-use", administrator, obj{"sort": "lastUsed", "descending": true}},
		{"tag", administrator, obj{"tags": []string{"team=team-7"}}},
		{"owned", administrator, obj{"ownedBy": "prod/pay/", "sort": "alias"}},
		{"unowned", administrator, obj{"aliasPrefix": "alias/prod/pay/", "notOwnedBy": []string{"prod/pay/"}, "sort": "alias"}},
		{"unfinished", administrator, obj{"unfinishedFor": "alias/shop"}},
		{"search-and-sort", administrator, obj{"search": "tenant", "sort": "lastUsed"}},
		{"few-rights-search", limited, obj{"search": "tenant 47"}},
		{"two-keys-search", twoKeys, obj{"search": "tenant 47"}},
		{"few-rights-by-last-use", limited, obj{"sort": "lastUsed"}},
	} {
		b.Run(c.name, func(b *testing.B) {
			b.ReportAllocs()
			examined, began := 0, cpuTime(b)
			for b.Loop() {
				examined = list(b, s, c.who, c.in).Examined
			}
			b.ReportMetric(float64(examined), "examined")
			b.ReportMetric(float64((cpuTime(b)-began).Milliseconds())/float64(b.N), "cpu-ms/op")
		})
	}
}

// cpuTime returns the process's CPU time, which other processes affect less than the elapsed time.
func cpuTime(b *testing.B) time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
