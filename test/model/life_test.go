package model_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// defaultSteps is the length of a run. KMSD_TEST_STEPS overrides it for TestLife.
const defaultSteps = 120

// TestLife runs random key lifecycles against the model. KMSD_TEST_SEED repeats the
// steps of a run.
func TestLife(t *testing.T) {
	t.Parallel()
	synctest.Test(t, testLife)
}

func testLife(t *testing.T) {
	seed, steps := sweep.Seed(t), defaultSteps
	if n, err := strconv.Atoi(os.Getenv("KMSD_TEST_STEPS")); err == nil {
		steps = n
	}
	t.Logf("KMSD_TEST_SEED=%d KMSD_TEST_STEPS=%d", seed, steps)
	c := startNodes(t)
	g := &lifeRun{t: t, c: c, count: map[string]int{}, stopped: -1}
	g.generator = &generator{Rand: rand.New(rand.NewPCG(seed, 0)), w: &world{now: c.clock.Load(), aliases: map[string]*key{}}}
	for n := range steps {
		g.turn(n)
		if t.Failed() {
			g.logTrace()
			return
		}
	}
	g.finish()
	if t.Failed() {
		g.logTrace()
	}
}

// lifeRun runs random steps against the nodes and the model.
type lifeRun struct {
	*generator
	t       *testing.T
	c       *nodes
	trace   []string
	count   map[string]int // of what happened
	stopped int            // a node that is stopped, or -1
}

func (g *lifeRun) tracef(format string, args ...any) {
	g.trace = append(g.trace, fmt.Sprintf(format, args...))
}

// logTrace logs the steps that led to a failure.
func (g *lifeRun) logTrace() {
	g.t.Logf("%v", g.count)
	for _, line := range g.trace[max(0, len(g.trace)-40):] {
		g.t.Log(line)
	}
}

// turn runs one step. Every few turns it also advances the clock or disturbs the cluster.
func (g *lifeRun) turn(n int) {
	switch {
	case n%20 == 4:
		g.pauseScheduler(true)
	case n%20 == 14:
		g.pauseScheduler(false)
	case n%4 == 1:
		g.advance(g.pass())
	case n%25 == 12:
		g.snapshot()
	case n%50 == 18:
		g.restartFollower()
	case n%50 == 43:
		g.stopLeaderUnder(g.draw())
	case n%50 == 48 && g.stopped >= 0:
		g.restart(g.stopped)
	case n%20 == 19:
		g.rotateOften(4 + g.IntN(6))
	default:
		g.runStep(g.draw(), nil)
	}
}

// runStep makes a call through any node, while something happens to the cluster, and
// compares all nodes with the model.
func (g *lifeRun) runStep(s step, meanwhile func()) {
	through := pick(g.generator, g.c.Running()...)
	var busy sync.WaitGroup
	if meanwhile != nil {
		up := slices.DeleteFunc(g.c.Running(), func(i int) bool { return i == g.stopped })
		through = pick(g.generator, up...)
		busy.Go(meanwhile)
	}
	g.tracef("node %d: %s", through, s.String())
	answer, code, message := g.c.call(through, s.op, s.body)
	busy.Wait()
	if !s.accepts(code) {
		g.t.Errorf("%s: answered %q, %q", s.String(), code, message)
		return
	}
	g.count[s.op+" "+code]++
	if code == ok {
		for _, wrong := range s.missing(answer) {
			g.t.Errorf("%s: %s", s.String(), wrong)
		}
		if s.apply != nil {
			s.apply(answer)
		}
		for _, k := range s.uses {
			g.wantUse(through, k, s.op)
		}
	}
	g.settle(meanwhile != nil)
}

// wantUse checks that the node that served a use shows it.
func (g *lifeRun) wantUse(i int, k *key, op string) {
	answer, code, _ := g.c.call(i, "GetKeyLastUsage", obj{"KeyId": k.id})
	last, _ := answer["KeyLastUsage"].(obj)
	if code != ok || millis(last["Timestamp"]) != g.w.now || last["Operation"] == nil {
		g.t.Errorf("after %s the last use of %v is %v, %q", op, k, last, code)
	}
}

// settle applies scheduled changes to the model and compares. Only background changes may lag. The
// effect of a completed call must be visible on every node immediately.
func (g *lifeRun) settle(disturbed bool) {
	g.t.Helper()
	late := g.w.applyDue() || disturbed
	diff := g.compare()
	if late && diff != "" {
		testkit.Eventually(func() bool {
			diff = g.compare()
			return diff == ""
		})
	}
	if diff != "" {
		g.t.Error(diff)
	}
}

// compare returns how the nodes differ from the model.
func (g *lifeRun) compare() string {
	up := g.c.Running()
	g.c.learn(up[0], g.w)
	want := g.w.facts()
	diffs := make([]string, len(up))
	var all sync.WaitGroup
	for n, i := range up {
		all.Go(func() {
			if diff := cmp.Diff(g.c.facts(i, g.w), want); diff != "" {
				diffs[n] = fmt.Sprintf("node %d: -got+want:\n%s", i, diff)
			} else {
				diffs[n] = g.c.decryptOldest(i, g.w)
			}
		})
	}
	all.Wait()
	for _, diff := range diffs {
		if diff != "" {
			return diff
		}
	}
	return ""
}

// decryptOldest decrypts the oldest ciphertext of every key that decrypts.
func (c *nodes) decryptOldest(i int, w *world) string {
	done := map[*key]bool{}
	for _, b := range w.blobs {
		if done[b.key] || b.readable() != ok {
			continue
		}
		done[b.key] = true
		s := step{op: "Decrypt", body: obj{"CiphertextBlob": b.text, "EncryptionContext": b.context}, shows: b.shows()}
		answer, code, message := c.call(i, s.op, s.body)
		if wrong := s.missing(answer); code != ok || len(wrong) > 0 {
			return fmt.Sprintf("node %d: the oldest ciphertext of %v: %s %s %v", i, b.key, code, message, wrong)
		}
	}
	return ""
}

// advance lets time pass.
func (g *lifeRun) advance(d int64) {
	g.w.now += d
	g.tracef("%d days, %d ms pass", d/day, d%day)
	before := g.rotations("AUTOMATIC")
	g.c.clock.Store(g.w.now)
	g.settle(false)
	g.count["automatic"] += g.rotations("AUTOMATIC") - before
	g.count["days"] += int(d / day)
}

// rotations counts all of a kind.
func (g *lifeRun) rotations(kind string) (n int) {
	for _, k := range g.w.keys {
		for _, m := range k.materials {
			if m.kind == kind {
				n++
			}
		}
	}
	return n
}

// pauseScheduler pauses or resumes the leader's scheduled work.
func (g *lifeRun) pauseScheduler(paused bool) {
	g.tracef("what is due waits: %t", paused)
	g.w.paused = paused
	g.c.paused.Store(paused)
	g.settle(false)
}

// rotateOften rotates a key on demand, again and again.
func (g *lifeRun) rotateOften(times int) {
	k := g.mostRotated()
	for range times {
		if g.runStep(g.rotateKey(k), nil); g.t.Failed() {
			return
		}
	}
}

// mostRotated returns the enabled key with the most on-demand rotations, in order to reach the
// limit. If no key is enabled, it returns any key.
func (p *generator) mostRotated() *key {
	rank := func(k *key) int {
		if k.state != enabled {
			return k.askedEver - 100
		}
		return k.askedEver
	}
	return slices.MaxFunc(p.w.alive(), func(a, b *key) int { return rank(a) - rank(b) })
}

func (g *lifeRun) snapshot() {
	for _, i := range g.c.Running() {
		g.tracef("node %d writes a snapshot", i)
		if err := g.c.Nodes[i].Snapshot(g.t.Context()); err != nil {
			g.t.Errorf("writing a snapshot on node %d: %v", i, err)
		}
	}
	g.count["snapshots"]++
}

// restart restarts a node, stopping it first if necessary.
func (g *lifeRun) restart(i int) {
	g.tracef("node %d starts again", i)
	g.c.StopAbruptly(i)
	g.c.Start(i)
	g.c.Ready()
	g.stopped = -1
	g.count["restarts"]++
	g.settle(true)
}

func (g *lifeRun) restartFollower() {
	if g.stopped >= 0 {
		g.restart(g.stopped)
		return
	}
	lead := g.c.Leader()
	g.restart((lead + 1 + g.IntN(2)) % 3)
}

// stopLeaderUnder stops the leader while a call is in flight through another node. It stays down
// for a few turns.
func (g *lifeRun) stopLeaderUnder(s step) {
	if g.stopped >= 0 {
		g.restart(g.stopped)
	}
	lead := g.c.Leader()
	g.stopped = lead
	g.tracef("node %d, which leads, stops", lead)
	g.count["leaders stopped"]++
	g.runStep(s, func() { g.c.StopAbruptly(lead) })
}

// finish starts stopped nodes and runs all scheduled work. It checks that the nodes have the same
// state, that every event was recorded once, and that the run covered enough.
func (g *lifeRun) finish() {
	g.pauseScheduler(false)
	if g.stopped >= 0 {
		g.restart(g.stopped)
	}
	g.settle(false)
	if g.t.Failed() {
		return
	}
	g.c.CheckDigests()
	g.wantEvents()
	g.count["deletions"] = len(g.w.keys) - len(g.w.alive())
	g.count["rotations"] = g.rotations("AUTOMATIC") + g.rotations("ON_DEMAND")
	g.t.Logf("%v", g.count)
	for _, some := range []string{"rotations", "snapshots", "restarts", "leaders stopped"} {
		if g.count[some] == 0 {
			g.t.Errorf("the run proves nothing about %s", some)
		}
	}
}

// wantEvents waits until the audit logs hold one event for each rotation and each
// deletion, and checks that there is no other.
func (g *lifeRun) wantEvents() {
	want := map[string]int{}
	for _, k := range g.w.keys {
		for i, m := range k.materials[1:] {
			want[fmt.Sprintf("RotateKey %s %s: %s to %s", k.id, m.kind, k.materials[i].id, m.id)]++
		}
		if k.state == deleted {
			want["DeleteKey "+k.id]++
		}
	}
	var diff string
	if !testkit.Eventually(func() bool {
		got := map[string]int{}
		for _, rec := range g.c.events() {
			d := rec["serviceEventDetails"].(obj)
			what := fmt.Sprint(rec["eventName"], " ", d["keyId"])
			if rec["eventName"] == "RotateKey" {
				what += fmt.Sprintf(" %v: %v to %v", d["rotationType"], d["previousKeyMaterialId"], d["currentKeyMaterialId"])
			}
			got[what]++
		}
		diff = cmp.Diff(got, want)
		return diff == ""
	}) {
		g.t.Errorf("the events of the audit logs: -got+want:\n%s", diff)
	}
}
