package model_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

const (
	historySteps = 150    // unless KMSD_TEST_STEPS is set
	extraSteps   = 20_000 // at most, until a history has reached every outcome
)

// TestSecretHistories and TestParameterHistories play random calls against a model, while time jumps
// and nodes fail. KMSD_TEST_SEED selects the history.
func TestSecretHistories(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h := newHistory(t, "secretsmanager", secretOutcomes)
		h.play([]subject{&secret{history: h, name: "db"}, &secret{history: h, name: "db/replica"}})
	})
}

func TestParameterHistories(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h := newHistory(t, "ssm", parameterOutcomes)
		h.play([]subject{&parameter{history: h, name: "/app/db"}, &parameter{history: h, name: "/app/db/user"}})
	})
}

// A subject is the model of one name, whether or not a secret or parameter has it at the moment.
type subject interface {
	// draw returns a random call.
	draw() prediction
	// fill returns the next call on the way to the limit of versions, or false at its end.
	fill() (prediction, bool)
	// due returns the time of the next scheduled change, or 0.
	due() int64
	// applyDue makes the changes that are due, and reports whether there were any.
	applyDue() bool
	// observe returns how a node differs from the model. With all, it reads every value.
	observe(node int, all bool) string
}

// A prediction is a call and its expected response.
type prediction struct {
	op      string
	body    obj
	outcome string   // names the rule that decides the call
	codes   []string // the acceptable errors; none if the call succeeds
	shows   obj      // members of the response; nil ones are absent or empty
	apply   func(answer obj)
}

func (p prediction) fails(outcome string, codes ...string) prediction {
	p.outcome, p.codes = outcome, codes
	return p
}

func (p prediction) succeeds(outcome string, shows obj, apply func(answer obj)) prediction {
	p.outcome, p.shows, p.apply = outcome, shows, apply
	return p
}

// history is one run against three nodes.
type history struct {
	*rand.Rand
	t        *testing.T
	c        *nodes
	service  string
	now      int64
	serial   int
	subjects []subject
	reached  map[string]int // has an entry for every outcome of the model
	trace    []string
}

func newHistory(t *testing.T, service string, outcomes []string) *history {
	h := &history{Rand: rand.New(rand.NewPCG(sweep.Seed(t), 0)), t: t, c: startNodes(t), service: service, reached: map[string]int{}}
	h.now = h.c.clock.Load()
	for _, outcome := range append([]string{"snapshot", "restart of all nodes", "leader stopped"}, outcomes...) {
		h.reached[outcome] = 0
	}
	return h
}

func oneOf[T any](h *history, choices ...T) T { return choices[h.IntN(len(choices))] }

// next returns a number that the history has not used yet.
func (h *history) next() int {
	h.serial++
	return h.serial
}

func (h *history) reach(outcome string) {
	if _, listed := h.reached[outcome]; !listed {
		h.t.Fatalf("the outcome %q is not listed", outcome)
	}
	h.reached[outcome]++
}

func (h *history) unreached() (outcomes []string) {
	for outcome, count := range h.reached {
		if count == 0 {
			outcomes = append(outcomes, outcome)
		}
	}
	return outcomes
}

func (h *history) fatalf(format string, args ...any) {
	h.t.Helper()
	for _, line := range h.trace[max(0, len(h.trace)-25):] {
		h.t.Log(line)
	}
	h.t.Fatalf(format, args...)
}

func (h *history) play(subjects []subject) {
	h.subjects = subjects
	steps, err := strconv.Atoi(os.Getenv("KMSD_TEST_STEPS"))
	if err != nil {
		steps = historySteps
	}
	n := 0
	for ; n < steps || len(h.unreached()) > 0; n++ {
		if n == steps+extraSteps {
			h.t.Fatalf("the history never reached %q", h.unreached())
		}
		h.turn(n, oneOf(h, subjects...))
	}
	h.compare(true, subjects...)
	h.c.CheckDigests()
	h.t.Logf("%d steps: %v", n, h.reached)
}

func (h *history) turn(n int, s subject) {
	switch {
	case n%250 == 30:
		h.fillUp(s)
	case n%500 == 60:
		h.snapshot()
	case n%500 == 80:
		h.restartAll()
	case n%150 == 45:
		h.stopLeaderUnder(s)
	case n%12 == 11:
		h.jump(s.due())
	default:
		p := s.draw()
		h.run(h.IntN(3), p)
		if !strings.HasPrefix(p.op, "Get") {
			h.compare(false, s)
		}
		h.advance(second)
	}
}

// run makes a call through a node, checks the response, and updates the model.
func (h *history) run(node int, p prediction) {
	h.trace = append(h.trace, fmt.Sprintf("node %d: %s %v: %s", node, p.op, p.body, p.outcome))
	answer, code := h.call(node, p.op, p.body)
	if code != ok && !slices.Contains(p.codes, code) || code == ok && len(p.codes) > 0 {
		h.fatalf("got %q %v, want %q", code, answer, p.codes)
	}
	if diff := differences(p.shows, answer); diff != "" {
		h.fatalf("-want +got:\n%s", diff)
	}
	if p.apply != nil {
		p.apply(answer)
	}
	h.reach(p.outcome)
	h.advance(0)
}

func (h *history) call(node int, op string, body obj) (answer obj, code string) {
	answer, refusal := h.c.DoIn(node, testkit.Root, h.service, op, body)
	if refusal != nil {
		return obj{"message": refusal.Message}, refusal.Code
	}
	return answer, ok
}

// pages returns the entries of all pages of a list.
func (h *history) pages(node int, op string, body obj, list string) (entries []any, code string) {
	for {
		answer, code := h.call(node, op, body)
		page, _ := answer[list].([]any)
		entries = append(entries, page...)
		if body["NextToken"] = answer["NextToken"]; body["NextToken"] == nil {
			return entries, code
		}
	}
}

// compare checks every running node at once: only scheduled changes may lag.
func (h *history) compare(all bool, subjects ...subject) {
	for _, s := range subjects {
		if diff := h.observe(s, all); diff != "" {
			h.fatalf("%s", diff)
		}
	}
}

func (h *history) observe(s subject, all bool) string {
	for _, node := range h.c.Running() {
		if diff := s.observe(node, all); diff != "" {
			return fmt.Sprintf("node %d: -want +got:\n%s", node, diff)
		}
	}
	return ""
}

// advance lets time pass, and waits for the changes that become due.
func (h *history) advance(d int64) {
	h.now += d
	h.c.clock.Store(h.now)
	time.Sleep(time.Duration(min(d, 25)) * time.Millisecond) // lets the nodes' timers run
	for _, s := range h.subjects {
		if s.applyDue() {
			h.await(s)
		}
	}
}

func (h *history) await(s subject) {
	for waited := 0; waited < 120 && h.observe(s, false) != ""; waited++ {
		time.Sleep(time.Second)
	}
	h.compare(false, s)
}
