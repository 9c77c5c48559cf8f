//go:build failpoint

package integration_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/realcluster/launcher"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// codeKilled is the exit code of a process that a signal has killed.
const codeKilled = -1

// A hit identifies one pass of a failpoint: point;detail;number. See package internal/sys/failpoint.
type hit string

func (m hit) point() string {
	point, _, _ := strings.Cut(string(m), ";")
	return point
}

// fastElections suits clusters with one voting member.
const fastElections = "KMSD_FAILPOINT_SETTINGS=hasty"

// snapshots also suits such clusters, and makes them take snapshots constantly.
const snapshots = "KMSD_FAILPOINT_SETTINGS=hasty,snapshots"

// kill returns the setting that kills a process at this hit.
func (m hit) kill() string { return "KMSD_FAILPOINT=kill:" + string(m) }

// A trace is the file in which a process records its failpoint hits.
type trace string

func newTrace(t *testing.T) trace { return trace(filepath.Join(t.TempDir(), "trace")) }

func (tr trace) env() string { return "KMSD_FAILPOINT=trace:" + string(tr) }

func (tr trace) hits(t *testing.T) []hit {
	t.Helper()
	text, err := os.ReadFile(string(tr))
	must(t, "reading the trace", 0, err)
	var out []hit
	for line := range strings.Lines(string(text)) {
		out = append(out, hit(strings.TrimSpace(line)))
	}
	if len(out) == 0 {
		t.Fatal("the trace is empty")
	}
	return out
}

// TestCrashPoints kills processes at failpoint hits, recovers as an operator would, and checks that
// nothing is lost. Each scenario is traced first. It is then repeated for a sample of its hits, or
// for all of them with KMSD_TEST_FULL=1.
func TestCrashPoints(t *testing.T) {
	t.Parallel()
	c := &crashes{reached: map[string]bool{}, seen: map[string]int{}}
	t.Run("of", func(t *testing.T) {
		for name, run := range map[string]func(*testing.T){
			"init": c.ofInit, "setup": c.ofSetup, "join": c.ofJoin, "admission": c.ofAdmission, "rotation": c.ofRotation, "leave": c.ofLeave,
			"snapshots": c.ofSnapshots, "start": c.ofStart, "install": c.ofInstall, "leader during leave": c.ofLeaderDuringLeave,
			"seal change": c.ofSealChange, "new seal": c.ofNewSeal, "new root key": c.ofNewRoot, "new recovery identity": c.ofNewRecovery, "restore": c.ofRestore, "rollback": c.ofRollback, "recover": c.ofRecover,
		} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				run(t)
			})
		}
	})
	c.checkAll(t)
}

// crashes tracks the failpoints at which processes were killed.
type crashes struct {
	mu      sync.Mutex
	reached map[string]bool // guarded by mu; the points at which some scenario can kill a process
	seen    map[string]int  // guarded by mu; by point
	missed  []hit           // guarded by mu; hits that did not occur
}

// account records whether a process was killed at a hit. The hit may not occur, because two changes
// in quick succession share one file write.
func (c *crashes) account(m hit, exited bool) {
	if exited {
		c.add(m)
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.missed = append(c.missed, m)
}

func (c *crashes) add(m hit) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reached[m.point()] = true
	c.seen[m.point()]++
}

// sample returns the hits at which a scenario kills a process: one of each failpoint, or all hits in
// a full run.
func (c *crashes) sample(t *testing.T, hits []hit) []hit {
	t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, m := range hits {
		c.reached[m.point()] = true
	}
	if sweep.Full() {
		return hits
	}
	random := rand.New(rand.NewPCG(sweep.Seed(t), 0))
	chosen := map[string]hit{}
	for _, i := range random.Perm(len(hits)) {
		chosen[hits[i].point()] = hits[i]
	}
	return slices.Sorted(maps.Values(chosen))
}

// checkAll asks the program for its failpoints, and checks that some scenario reaches each. In a
// full run a process must have been killed at each. A sample may have drawn only hits that did not
// occur again.
func (c *crashes) checkAll(t *testing.T) {
	t.Helper()
	r := runCommand(t, []string{"KMSD_FAILPOINT=list"}, "version")
	points := strings.Split(strings.TrimSpace(r.stdout), "\n")
	if r.code != 0 || len(points) < 10 {
		t.Fatalf("the program lists %q: code %d, %s", points, r.code, r.stderr)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	total := 0
	for _, p := range points {
		total += c.seen[p]
		switch {
		case !c.reached[p]:
			t.Errorf("no scenario reaches the failpoint %q", p)
		case c.seen[p] == 0 && sweep.Full():
			t.Errorf("no process was killed at the failpoint %q", p)
		}
	}
	t.Logf("processes were killed at %d hits of %d failpoints; these hits did not occur: %q", total, len(points), c.missed)
	if len(c.missed) > total/8 {
		t.Error("too many hits did not occur")
	}
}

// each runs a test for every hit, some at once.
func each(t *testing.T, hits []hit, run func(t *testing.T, m hit)) {
	t.Helper()
	for _, m := range hits {
		t.Run(string(m), func(t *testing.T) {
			t.Parallel()
			run(t, m)
		})
	}
}

// starts starts the server. It returns true if the server becomes ready, and false if it refuses to
// start and suggests one of the remedies.
func (m *member) starts(remedies ...string) bool {
	t := m.f.t
	t.Helper()
	m.launch()
	if m.awaitReadyOrExit() {
		return true
	}
	code, err := m.Wait(launcher.ExitTimeout)
	must(t, "waiting for the end of "+m.name, 0, err)
	text := m.Stderr.String()
	if code != codeNotConfigured || !slices.ContainsFunc(remedies, func(r string) bool { return strings.Contains(text, r) }) {
		t.Errorf("%s exited with code %d, want %d; it says %q, want one of %q", m.name, code, codeNotConfigured, text, remedies)
	}
	return false
}

// awaitReadyOrExit waits until the server is ready or has exited, and reports whether it is ready.
func (m *member) awaitReadyOrExit() (ready bool) {
	m.f.t.Helper()
	probe := m.newProbe()
	defer probe.close()
	poll(m.f.t, pollInterval, m.name+" to be ready or to exit", func() bool {
		ready = probe.isReady()
		return ready || !m.runs()
	})
	return ready
}

// checkKilled checks that a command was killed at a failpoint hit.
func (f *deployment) checkKilled(r result, at hit) {
	f.t.Helper()
	if r.code != codeKilled {
		f.t.Fatalf("kmsd %q exited with code %d instead of at %q: %s", r.args, r.code, at, r.stderr)
	}
}

// checkLeftovers checks that a running node has cleaned up after a crash.
func (m *member) checkLeftovers() {
	t := m.f.t
	t.Helper()
	for _, name := range []string{"genesis", "joined", "join.json", ".*.tmp-*", "*/.*.tmp-*", "raft/snapshots/*.tmp"} {
		poll(t, pollInterval, fmt.Sprintf("%s to have removed %s", m.name, name), func() bool { return len(m.files(name)) == 0 })
	}
}

// arm sets a failpoint on a stopped member. Its hits count after fire is called.
func (m *member) arm(env string) {
	m.f.t.Helper()
	must(m.f.t, "disarming", 0, os.RemoveAll(m.armFile()))
	m.env = []string{fastElections, env, "KMSD_FAILPOINT_ARM=" + m.armFile()}
}

func (m *member) armFile() string { return filepath.Join(m.dir, "arm") }

func (m *member) fire() {
	m.f.t.Helper()
	must(m.f.t, "arming", 0, os.WriteFile(m.armFile(), nil, 0o600))
}

// grace is how long a ready server may still take to reach a hit.
const grace = 10 * time.Second

// killedAt waits until a server is killed at a hit. It returns false if the server finishes its work
// or exits normally without reaching it.
func (m *member) killedAt(at hit) bool {
	t := m.f.t
	t.Helper()
	if m.awaitReadyOrExit() {
		select {
		case <-m.Exited:
		case <-time.After(grace):
		}
	}
	if m.runs() {
		m.crash()
		return false
	}
	code, err := m.Wait(waitTimeout)
	if err != nil || code != codeKilled && code != 0 {
		t.Fatalf("%s exited with code %d, %v, instead of at %q\n%s", m.name, code, err, at, m.Tail())
	}
	return code == codeKilled
}

// awaitKill waits until a server has been killed at a failpoint hit.
func (m *member) awaitKill(at hit) {
	t := m.f.t
	t.Helper()
	code, err := m.Wait(waitTimeout)
	if err != nil || code != codeKilled {
		t.Fatalf("%s exited with code %d, %v, instead of at %q\n%s", m.name, code, err, at, m.Tail())
	}
}
