//go:build bench

package search_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

// BenchmarkCallersOfAMonth finds a monthly job in a synthetic month, with the calls of kmsd key delete
// and kmsd key policy --set. It also measures what the tables cost, and what a scan would.
func BenchmarkCallersOfAMonth(b *testing.B) {
	for _, size := range []struct{ keys, callers int }{{200, 20}, {2000, 200}} {
		b.Run(fmt.Sprintf("keys=%d,callers=%d", size.keys, size.callers), func(b *testing.B) {
			m := newMonth(b, size.keys, size.callers)
			b.Run("table", m.benchmarkTable)
			b.Run("callers", m.benchmarkCallers)
			b.Run("replay-principal", func(b *testing.B) { m.benchmarkReplay(b, "aws:PrincipalArn") })
			b.Run("replay-context", func(b *testing.B) { m.benchmarkReplay(b, "kms:EncryptionContext:app") })
			b.Run("scan", m.benchmarkScan)
		})
	}
}

// benchmarkTable fills and encodes the whole table of a segment. That is all the work that tables add to a call.
func (m *month) benchmarkTable(b *testing.B) {
	records := map[string]*search.Event{}
	events := make([]*search.Event, search.SegmentLines)
	for i := range events {
		record := m.randomRecord()
		if records[record] == nil {
			records[record] = m.event(record, 1)
		}
		events[i] = records[record]
	}
	var table search.Table
	var size int
	cpu, _ := measure(b, func() {
		table = search.NewTable(0)
		for i, e := range events {
			e.Seq = uint64(i + 1)
			e.Time = began + int64(i-len(events)/2)*3/100 // in two hours
			table.Add(e)
		}
		size = len(table.Encode())
	})
	withTable := liveHeap()
	runtime.KeepAlive(table)
	table = search.Table{}
	b.ReportMetric((withTable-liveHeap())/1e6, "heap-MB/log")
	b.ReportMetric(float64(cpu)/search.SegmentLines, "cpu-ns/record")
	b.ReportMetric(float64(size)/search.SegmentLines, "disk-B/record")
}

func (m *month) benchmarkCallers(b *testing.B) {
	m.write()
	in := admin.GetKeyActivityRequest{KeyID: m.key, Since: new(m.Now().AddDate(0, 0, -35).Unix()), Interval: new("day")}
	_, read := measure(b, func() {
		out := m.call(b, "GetKeyActivity", in)
		if !bytes.Contains(out, []byte("role/monthly-job")) || bytes.Contains(out, []byte("incomplete")) {
			b.Fatalf("the job is missing, or the answer is incomplete: %.200s", out)
		}
	})
	if limit := 3 * sparseSegments * (4096 + 100*len(m.calls)); read > limit {
		b.Errorf("read %d bytes, want at most %d", read, limit)
	}
}

// benchmarkReplay replays a policy that denies the job by a condition key.
func (m *month) benchmarkReplay(b *testing.B, conditionKey string) {
	m.write()
	policy := `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":"` + testkit.Account + `"},"Action":"kms:*","Resource":"*"},` +
		`{"Effect":"Deny","Principal":"*","Action":"kms:Encrypt","Resource":"*","Condition":{"StringLike":{"` + conditionKey + `":"*monthly-job"}}}]}`
	in := admin.ReplayKeyPolicyRequest{KeyID: m.key, Policy: policy, ByCaller: new(true)}
	refusesJob := func(c admin.PolicyChange) bool {
		return c.Effect == admin.EffectRefused && strings.Contains(c.Principal.ARN, "monthly-job")
	}
	var unchecked int
	measure(b, func() {
		var out admin.ReplayKeyPolicyResponse
		if err := json.Unmarshal(m.call(b, "ReplayKeyPolicy", in), &out); err != nil || !slices.ContainsFunc(out.Changes, refusesJob) {
			b.Fatalf("got %+v, %v", out.Changes, err)
		}
		unchecked = len(out.Unchecked)
	})
	b.ReportMetric(float64(unchecked), "unchecked-callers")
}

// benchmarkScan reads the newest records, which are not compressed, and extrapolates to the month.
func (m *month) benchmarkScan(b *testing.B) {
	m.write()
	cpu, _ := measure(b, func() {
		q := &search.Query{
			Conditions: []search.Condition{{Attribute: search.ResourceName, Values: []string{m.key}}},
			From:       m.timeOf(sparseSegments*search.SegmentLines) + 1, To: m.Now().Unix(),
		}
		for q.To >= q.From {
			since, err := m.Index.Scan(b.Context(), q, func(*search.Event) {})
			if err != nil {
				b.Fatal(err)
			}
			q.To = since - 1
		}
	})
	b.ReportMetric(cpu.Minutes()*monthRecords/(3*newestLines), "cpu-min/month")
}

func (m *month) call(b *testing.B, operation string, in any) []byte {
	m.Advance(time.Second) // for the rate limit
	body, _ := json.Marshal(in)
	a := m.Admin(b, testkit.Root, operation, string(body))
	if a.Refusal != nil || a.Err != nil {
		b.Fatal(a.Refusal, a.Err)
	}
	return a.Raw
}

// measure runs a benchmark's loop, and reports the CPU time and the bytes read for one round.
func measure(b *testing.B, round func()) (cpu time.Duration, read int) {
	cpuBefore, readBefore := processUsage()
	for b.Loop() {
		round()
	}
	cpu, read = processUsage()
	cpu = (cpu - cpuBefore) / time.Duration(b.N)
	read = (read - readBefore) / b.N
	b.ReportMetric(float64(cpu.Milliseconds()), "cpu-ms/op")
	b.ReportMetric(float64(read)/1e6, "read-MB/op")
	return cpu, read
}

// processUsage returns the process's CPU time and, on Linux, the bytes that it has read.
func processUsage() (cpu time.Duration, read int) {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // cannot fail with these arguments
	text, _ := os.ReadFile("/proc/self/io")
	_, _ = fmt.Sscanf(string(text), "rchar: %d", &read)
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano()), read
}

func liveHeap() float64 {
	runtime.GC()
	runtime.GC() // this one empties the pools
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return float64(stats.HeapAlloc)
}
