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

	"github.com/kmsd/kmsd/internal/test/sweep"
)

// codeKilled is the exit code of a process that a signal has ended.
const codeKilled = -1

// A moment is a hit of a failpoint: point;detail;number. See package
// internal/failpoint.
type moment string

func (m moment) point() string {
	point, _, _ := strings.Cut(string(m), ";")
	return point
}

// hasty suits clusters with one voting member.
const hasty = "KMSD_FAILPOINT_SETTINGS=hasty"

// snapshots also suits such clusters, and makes them take snapshots constantly.
const snapshots = "KMSD_FAILPOINT_SETTINGS=hasty,snapshots"

// kill returns the setting that kills a process at this hit.
func (m moment) kill() string { return "KMSD_FAILPOINT=kill:" + string(m) }

// A trace is the file in which a process records its failpoint hits.
type trace string

func newTrace(t *testing.T) trace { return trace(filepath.Join(t.TempDir(), "trace")) }

func (tr trace) env() string { return "KMSD_FAILPOINT=trace:" + string(tr) }

func (tr trace) moments(t *testing.T) []moment {
	t.Helper()
	text, err := os.ReadFile(string(tr))
	must(t, "reading the moments", 0, err)
	var out []moment
	for line := range strings.Lines(string(text)) {
		out = append(out, moment(strings.TrimSpace(line)))
	}
	if len(out) == 0 {
		t.Fatal("no moments")
	}
	return out
}

// TestCrashPoints kills processes at failpoint hits, recovers as an operator would, and checks that
// nothing is lost. Each scenario is traced first. It is then repeated for a sample of its hits, or
// for all of them with KMSD_TEST_FULL=1.
func TestCrashPoints(t *testing.T) {
	c := &crashes{reached: map[string]bool{}, seen: map[string]int{}}
	t.Run("of", func(t *testing.T) {
		for name, run := range map[string]func(*testing.T){
			"init": c.ofInit, "join": c.ofJoin, "admission": c.ofAdmission, "rotation": c.ofRotation, "leave": c.ofLeave,
			"snapshots": c.ofSnapshots, "start": c.ofStart, "install": c.ofInstall, "farewell": c.ofFarewell,
			"seal change": c.ofSealChange, "new seal": c.ofNewSeal, "new root key": c.ofNewRoot, "new recovery identity": c.ofNewRecovery, "restore": c.ofRestore, "setback": c.ofSetback, "recover": c.ofRecover,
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
	missed  []moment        // guarded by mu; hits that did not occur
}

// account records whether a process was killed at a hit. The hit may not occur, because two changes
// in quick succession share one file write.
func (c *crashes) account(m moment, ended bool) {
	if ended {
		c.add(m)
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.missed = append(c.missed, m)
}

func (c *crashes) add(m moment) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reached[m.point()] = true
	c.seen[m.point()]++
}

// sample returns the hits at which a scenario kills a process: one of each failpoint, or all hits in
// a full run.
func (c *crashes) sample(t *testing.T, moments []moment) []moment {
	t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, m := range moments {
		c.reached[m.point()] = true
	}
	if sweep.Full() {
		return moments
	}
	random := rand.New(rand.NewPCG(sweep.Seed(t), 0))
	chosen := map[string]moment{}
	for _, i := range random.Perm(len(moments)) {
		chosen[moments[i].point()] = moments[i]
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
	t.Logf("processes have ended at %d moments of %d points; these did not come: %q", total, len(points), c.missed)
	if len(c.missed) > total/8 {
		t.Error("too many moments did not come")
	}
}

// each runs a test for every moment, some at once.
func each(t *testing.T, moments []moment, run func(t *testing.T, m moment)) {
	t.Helper()
	for _, m := range moments {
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
	code, err := m.wait(endTime)
	must(t, "waiting for the end of "+m.name, 0, err)
	text := m.stderr.String()
	if code != codeNotConfigured || !slices.ContainsFunc(remedies, func(r string) bool { return strings.Contains(text, r) }) {
		t.Errorf("%s ended with code %d, want %d; it says %q, want one of %q", m.name, code, codeNotConfigured, text, remedies)
	}
	return false
}

// awaitReadyOrExit waits until the server is ready or has exited, and reports whether it is ready.
func (m *member) awaitReadyOrExit() (ready bool) {
	m.f.t.Helper()
	probe := m.newProbe()
	defer probe.close()
	poll(m.f.t, unhurried, m.name+" to be ready or to exit", func() bool {
		ready = probe.isReady()
		return ready || !m.runs()
	})
	return ready
}

// dies checks that a command was killed at a failpoint hit.
func (f *fleet) dies(r result, at moment) {
	f.t.Helper()
	if r.code != codeKilled {
		f.t.Fatalf("kmsd %q ended with code %d instead of at %q: %s", r.args, r.code, at, r.stderr)
	}
}

// checkLeftovers checks that a running node has cleaned up after a crash.
func (m *member) checkLeftovers() {
	t := m.f.t
	t.Helper()
	for _, name := range []string{"genesis", "joined", "join.json", ".*.tmp-*", "*/.*.tmp-*", "raft/snapshots/*.tmp"} {
		poll(t, unhurried, fmt.Sprintf("%s to have removed %s", m.name, name), func() bool { return len(m.files(name)) == 0 })
	}
}

// arm sets a failpoint on a stopped member. Its hits count after fire is called.
func (m *member) arm(env string) {
	m.f.t.Helper()
	must(m.f.t, "disarming", 0, os.RemoveAll(m.armFile()))
	m.env = []string{hasty, env, "KMSD_FAILPOINT_ARM=" + m.armFile()}
}

func (m *member) armFile() string { return filepath.Join(m.dir, "arm") }

func (m *member) fire() {
	m.f.t.Helper()
	must(m.f.t, "arming", 0, os.WriteFile(m.armFile(), nil, 0o600))
}

// grace is how long a ready server may still take to reach a hit.
const grace = 10 * time.Second

// endsAt waits until a server is killed at a hit. It returns false if the server finishes its work
// or exits normally without reaching it.
func (m *member) endsAt(at moment) bool {
	t := m.f.t
	t.Helper()
	if m.awaitReadyOrExit() {
		select {
		case <-m.ended:
		case <-time.After(grace):
		}
	}
	if m.runs() {
		m.crash()
		return false
	}
	code, err := m.wait(patience)
	if err != nil || code != codeKilled && code != 0 {
		t.Fatalf("%s ended with code %d, %v, instead of at %q\n%s", m.name, code, err, at, m.tail())
	}
	return code == codeKilled
}

// awaitDeath waits until a server has been killed at a failpoint hit.
func (m *member) awaitDeath(at moment) {
	t := m.f.t
	t.Helper()
	code, err := m.wait(patience)
	if err != nil || code != codeKilled {
		t.Fatalf("%s ended with code %d, %v, instead of at %q\n%s", m.name, code, err, at, m.tail())
	}
}
