//go:build scale

package integration_test

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"
)

// scaleTimeout bounds each command and each wait of TestScale.
const scaleTimeout = 30 * time.Minute

// measured runs a command with the member's configuration and the root credential, once. It logs the
// command's wall time, CPU time and peak memory, and fails the test unless the exit code is 0.
func (m *member) measured(what string, args ...string) result {
	m.f.t.Helper()
	r, _ := m.costOf(what, args...)
	return r
}

type commandCost struct {
	elapsed time.Duration
	peakMB  int
}

// costOf is measured, and also returns the figures.
func (m *member) costOf(what string, args ...string) (result, commandCost) {
	t := m.f.t
	t.Helper()
	p := commandOf(m.program, args...)
	setenv("KMSD_CONFIG="+m.config, "AWS_ACCESS_KEY_ID="+m.f.root.AccessKeyID, "AWS_SECRET_ACCESS_KEY="+m.f.root.SecretAccessKey)(p)
	setenv(m.env...)(p)
	began := time.Now()
	must(t, "starting "+what, 0, p.Start())
	// The peak that wait4 reports includes the memory of the parent, so /proc is sampled instead.
	peak := 0
	stop := sampleUntilStopped(func() { peak = max(peak, megabytes(p, "VmHWM")) })
	code, err := p.Wait(scaleTimeout)
	stop()
	if err != nil {
		p.Kill()
		t.Fatalf("%s: %v\n%s", what, err, p.Tail())
	}
	cpu := p.Cmd.ProcessState.UserTime() + p.Cmd.ProcessState.SystemTime()
	t.Logf("%s: %.2f s, CPU %.2f s, peak %d MB", what, time.Since(began).Seconds(), cpu.Seconds(), peak)
	if code != 0 {
		t.Fatalf("%s exited with code %d:\n%s", what, code, p.Tail())
	}
	return result{args, code, p.Stdout.String(), p.Stderr.String()}, commandCost{time.Since(began), peak}
}

// measureNodes runs work, and logs the CPU time and peak memory of each running node meanwhile.
func (f *deployment) measureNodes(what string, work func()) {
	f.t.Helper()
	nodes, began := f.alive(), time.Now()
	cpu, before, peak := make([]time.Duration, len(nodes)), make([]int, len(nodes)), make([]int, len(nodes))
	for i, m := range nodes {
		cpu[i], before[i] = cpuTime(m.process), megabytes(m.process, "VmRSS")
	}
	stop := sampleUntilStopped(func() {
		for i, m := range nodes {
			peak[i] = max(peak[i], megabytes(m.process, "VmRSS"))
		}
	})
	defer stop()
	work()
	stop()
	var lines strings.Builder
	for i, m := range nodes {
		fmt.Fprintf(&lines, "\n%s: CPU %.2f s, %d MB before, peak %d MB", m.name, (cpuTime(m.process) - cpu[i]).Seconds(), before[i], peak[i])
	}
	f.t.Logf("the nodes during %s (%.2f s):%s", what, time.Since(began).Seconds(), &lines)
}

// measuredStart starts a node, and logs what it needed to become ready.
func (m *member) measuredStart(what string) {
	t := m.f.t
	t.Helper()
	began := time.Now()
	m.launch()
	m.f.awaitLong(m.name+" to be ready", func() bool {
		if !m.runs() {
			t.Fatalf("%s exited before it was ready: %v\n%s", m.name, m.Err, m.Tail())
		}
		return m.isReady()
	})
	t.Logf("%s: %.2f s, CPU %.2f s, peak %d MB", what, time.Since(began).Seconds(), cpuTime(m.process).Seconds(), megabytes(m.process, "VmHWM"))
}

// awaitLong is poll for work that grows with the number of keys.
func (f *deployment) awaitLong(what string, ok func() bool) {
	f.t.Helper()
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	for deadline := time.Now().Add(scaleTimeout); !ok(); <-tick.C {
		if time.Now().After(deadline) {
			f.t.Fatalf("timed out waiting for %s", what)
		}
	}
}

// sampleUntilStopped calls sample every 10 ms. stop returns after the last call, and may be
// repeated.
func sampleUntilStopped(sample func()) (stop func()) {
	done := make(chan struct{})
	var sampling sync.WaitGroup
	sampling.Go(func() {
		tick := time.NewTicker(10 * time.Millisecond)
		defer tick.Stop()
		for {
			sample()
			select {
			case <-tick.C:
			case <-done:
				return
			}
		}
	})
	return sync.OnceFunc(func() {
		close(done)
		sampling.Wait()
	})
}

// procFile reads a file of proc(5). It is empty once the process has exited.
func procFile(p *process, name string) string {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/%s", p.Cmd.Process.Pid, name))
	return string(text)
}

// megabytes returns a memory field of the process's status.
func megabytes(p *process, field string) int {
	_, rest, _ := strings.Cut(procFile(p, "status"), field+":")
	value, _, _ := strings.Cut(rest, "kB")
	kib, _ := strconv.Atoi(strings.TrimSpace(value))
	return kib * 1024 / 1e6
}

// cpuTime is the sum of utime and stime, which count hundredths of a second.
func cpuTime(p *process) time.Duration {
	_, rest, _ := strings.Cut(procFile(p, "stat"), ") ")
	fields := strings.Fields(rest)
	if len(fields) < 13 {
		return 0
	}
	user, _ := strconv.Atoi(fields[11])
	system, _ := strconv.Atoi(fields[12])
	return time.Duration(user+system) * 10 * time.Millisecond
}
