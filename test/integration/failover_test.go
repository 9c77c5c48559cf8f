//go:build failover

package integration_test

import (
	"os"
	"os/exec"
	"slices"
	"strconv"
	"testing"
	"time"
)

// The guarantees of docs/design/consistency.md for a cluster whose leader dies.
const (
	leaseTime = 2 * time.Second
	drift     = leaseTime / 10 // by how much clocks may disagree about it
	// Writes resume within maxOutage, and those under way return within it. On the other nodes, the
	// longest gap between a client's reads is at most maxGap times the gap without a kill.
	maxOutage = time.Second
	maxGap    = 5
	// busyOutage replaces maxOutage in a brief run, whose machine may be short of CPU time. The
	// tests of package cluster check the real limit in virtual time.
	busyOutage = 2 * (leaseTime + drift)
)

// usualKills is how often the leader is killed. KMSD_TEST_KILLS sets another number. A run with
// fewer kills is a check and not a benchmark, so it measures the costs only briefly.
const usualKills = 10

// TestFailover repeatedly kills or freezes the leader while clients read and write without retries.
// Each kill is paired with a control window of the same length, so that both see the same machine
// load. It prints the results as a Markdown table. KMSD_TEST_SYNC=10ms slows down every sync.
func TestFailover(t *testing.T) {
	kills := usualKills
	if s := os.Getenv("KMSD_TEST_KILLS"); s != "" {
		var err error
		if kills, err = strconv.Atoi(s); err != nil || kills < 1 {
			t.Fatalf("KMSD_TEST_KILLS=%q is no number of kills", s)
		}
	}
	f := startOne(t)
	effort, limit := benchmarkEffort, maxOutage
	if kills < usualKills {
		effort, limit = briefEffort, busyOutage
	}
	alone := f.idle(effort.idle)
	f.joinTwo()
	f.awaitHealthy()
	costs := append(f.idleCosts(alone, effort.idle), f.leaseCosts(effort.blocks)...)
	if delay := os.Getenv("KMSD_TEST_SYNC"); delay != "" {
		f.slowSyncs(delay)
	}
	var killed, quiet []window
	for i := range kills {
		killed = append(killed, f.watch(killLeader(i%2 == 1)))
		f.restart()
		quiet = append(quiet, f.watch(killNobody(killed[len(killed)-1].length)))
	}
	printTable(killed, quiet, costs)
	checkGuarantees(t, killed, quiet, limit)
	for _, w := range slices.Concat(killed, quiet) {
		if w.repeats > 0 && kills >= usualKills {
			t.Errorf("%d leader changes without a kill", w.repeats)
		}
	}
}

func checkGuarantees(t *testing.T, killed, quiet []window, limit time.Duration) {
	t.Helper()
	for _, w := range slices.Concat(killed, quiet) {
		if n := len(w.failed); n > 0 {
			t.Errorf("%d reads through nodes that live failed, the first: %v", n, w.failed[0])
		}
	}
	if usual, longest := slices.Max(gaps(quiet)), slices.Max(gaps(killed)); longest > maxGap*usual {
		t.Errorf("after a kill a client of another node waited %v for its next read, want %d times %v at most, the longest without a kill", longest, maxGap, usual)
	}
	for _, w := range killed {
		if max(w.outage, w.slowest) > limit {
			t.Errorf("writes were back %v after a kill, and the slowest took %v; want %v at most", w.outage, w.slowest, limit)
		}
	}
}

// The clients are observed briefly before the kill, and for longer after writes resume, to catch
// delayed effects.
const (
	beforeKill  = 250 * time.Millisecond
	afterOutage = time.Second
)

// killLeader returns a function that kills the leader, or lets it hang, and observes until writes
// resume. That function returns false if the leader had already changed.
func killLeader(hangs bool) func(*observers) (time.Duration, bool) {
	return func(b *observers) (time.Duration, bool) {
		b.look(beforeKill)
		if !b.undisturbed() {
			return 0, false
		}
		b.leave(b.leader)
		killed := time.Now()
		if hangs {
			b.leader.freeze()
			defer b.leader.crash()
		} else {
			b.leader.crash()
		}
		back := b.awaitWrite(time.Now())
		b.look(afterOutage)
		return back.Sub(killed), true
	}
}

// slowSyncs restarts the members under strace, which delays each sync.
func (f *deployment) slowSyncs(delay string) {
	f.t.Helper()
	path, err := exec.LookPath("strace")
	must(f.t, "finding strace", path, err)
	f.wrapper = []string{
		path, "-D", "-f", "--seccomp-bpf", "-o", os.DevNull, "-e", "signal=none",
		"-e", "trace=fsync,fdatasync", "-e", "inject=fsync,fdatasync:delay_exit=" + delay, "--",
	}
	for _, m := range f.members {
		m.crash()
	}
	f.restart()
	f.watch(killNobody(leaseTime + drift)) // a failover soon after a restart takes longer
}

// killNobody returns a function that only observes for d, and returns false if the leader changed
// anyway.
func killNobody(d time.Duration) func(*observers) (time.Duration, bool) {
	return func(b *observers) (time.Duration, bool) {
		b.look(d)
		return 0, b.undisturbed()
	}
}

// watch returns what clients observe while happen runs on a healthy cluster. It starts over if a
// busy machine caused a leader change.
func (f *deployment) watch(happen func(*observers) (outage time.Duration, ok bool)) window {
	f.t.Helper()
	for repeats := 0; ; repeats++ {
		b := f.startObservers(f.awaitHealthy())
		b.begin()
		outage, ok := happen(b)
		w := b.seen()
		w.outage, w.repeats = outage, repeats
		b.end()
		if ok {
			f.t.Log(w)
			return w
		}
		f.t.Log("another node has become the leader; repeating")
	}
}

// restart starts the node that was killed.
func (f *deployment) restart() {
	f.t.Helper()
	for _, m := range f.members {
		if !m.runs() {
			m.launch()
		}
	}
}

// awaitHealthy waits until all members serve, vote and follow one leader, and returns it.
func (f *deployment) awaitHealthy() *member {
	f.t.Helper()
	poll(f.t, pollInterval, "three healthy voters", func() bool {
		voters := 0
		for _, m := range f.list() {
			if m.Healthy && (m.Role == "leader" || m.Role == "voter") {
				voters++
			}
		}
		return voters == len(f.members) && !slices.ContainsFunc(f.members, func(m *member) bool { return !m.isReady() })
	})
	return f.leader()
}
