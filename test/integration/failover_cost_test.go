//go:build failover

package integration_test

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"
)

// An effort says how long costs are measured.
type effort struct {
	idle   time.Duration // for the CPU time of an idle cluster
	blocks int           // of calls in each lease mode
}

var (
	benchmarkEffort = effort{5 * time.Second, 3}
	briefEffort     = effort{time.Second, 1}
)

// idleCosts compares three idle nodes with the first of them when it was the only node.
func (f *deployment) idleCosts(alone float64, d time.Duration) []row {
	f.t.Helper()
	together := f.idle(d)
	return []row{
		{"CPU time of three idle nodes, as a share of one core", percentiles{percent(together), "", ""}},
		{"of which Raft, lease heartbeats and gossip", percentiles{percent(together - 3*alone), "", ""}},
	}
}

func percent(of float64) string { return fmt.Sprintf("%.1f %%", 100*of) }

// idle returns the fraction of a CPU that the running members use when idle.
func (f *deployment) idle(d time.Duration) float64 {
	f.t.Helper()
	used, since := f.totalCPUTime(), time.Now()
	<-time.After(d)
	return float64(f.totalCPUTime()-used) / float64(time.Since(since))
}

// totalCPUTime returns the CPU time that the running members have used.
func (f *deployment) totalCPUTime() (sum time.Duration) {
	f.t.Helper()
	const tick = 10 * time.Millisecond // USER_HZ is 100 wherever Go runs
	for _, m := range f.alive() {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", m.Cmd.Process.Pid))
		must(f.t, "reading the CPU time", stat, err)
		// The name before the bracket may hold spaces. utime and stime are fields 14 and 15.
		fields := strings.Fields(string(stat[strings.LastIndex(string(stat), ")")+1:]))
		for _, field := range fields[11:13] {
			n, err := strconv.Atoi(field)
			must(f.t, "reading the CPU time", n, err)
			sum += time.Duration(n) * tick
		}
	}
	return sum
}

// callsPerBlock is the number of calls that are timed in a row. Blocks alternate, so that calls with
// and without leases see the same machine load.
const callsPerBlock = 100

// leaseCosts compares the latency of writes and of follower reads with and without leases.
func (f *deployment) leaseCosts(blocks int) []row {
	f.t.Helper()
	lead := f.leader()
	leader, follower := f.kms(lead), f.kms(f.followers(lead)[0])
	key, _ := create(f.t, leader)
	write := func(n int) error {
		_, err := leader.UpdateKeyDescription(f.t.Context(), &kms.UpdateKeyDescriptionInput{KeyId: &key, Description: aws.String(fmt.Sprint(n))})
		return err
	}
	read := func(int) error {
		_, err := follower.Encrypt(f.t.Context(), &kms.EncryptInput{KeyId: &key, Plaintext: []byte("x")})
		return err
	}
	times := map[string][]time.Duration{}
	for range blocks {
		for _, mode := range []string{"off", "on"} {
			f.ok(f.alive()[0].admin("config", "set", "lease.mode="+mode))
			for since := time.Now(); time.Since(since) < leaseTime+drift; { // some nodes have a lease until then
				f.time(write)
			}
			times["write "+mode] = append(times["write "+mode], f.time(write)...)
			times["read "+mode] = append(times["read "+mode], f.time(read)...)
		}
	}
	return []row{
		{"a write with leases", spread(times["write on"], duration)},
		{"a write without leases", spread(times["write off"], duration)},
		{"a read of a follower with leases", spread(times["read on"], duration)},
		{"a read of a follower without leases", spread(times["read off"], duration)},
	}
}

// time times one call after the other.
func (f *deployment) time(call func(n int) error) (out []time.Duration) {
	f.t.Helper()
	for n := range callsPerBlock {
		sent := time.Now()
		must(f.t, "a call that is timed", 0, call(n))
		out = append(out, time.Since(sent))
	}
	return out
}
