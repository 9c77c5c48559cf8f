package divergence_test

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cluster/internal/divergence"
)

const turnLimit = time.Hour

// A member is described by a letter for its state, followed by any of: ! damaged memory, n non-voter,
// r another release, d down, b behind, c cut off from the leader.
type member struct {
	*divergence.Monitor
	spec string
}

func (m *member) has(flag string) bool { return strings.Contains(m.spec[1:], flag) }

type group struct {
	members map[string]*member
	index   uint64
	now     time.Duration
}

// newGroup returns members with the IDs "0", "1" and so on.
func newGroup(specs string) *group {
	g := &group{members: map[string]*member{}, index: 10}
	for i, spec := range strings.Fields(specs) {
		g.add(string(rune('0'+i)), spec)
	}
	return g
}

func (g *group) add(id, spec string) {
	m := &member{spec: spec}
	release := "v1"
	if m.has("r") {
		release = "v2"
	}
	m.Monitor = divergence.New(divergence.Config{
		ID: id, Release: release, Log: slog.New(slog.DiscardHandler), TurnLimit: turnLimit,
		Boot: func() time.Duration { return g.now },
		Checkpoint: func() (uint64, [32]byte) {
			if m.has("b") {
				return g.index - 1, [32]byte{m.spec[0]}
			}
			return g.index, [32]byte{m.spec[0]}
		},
		Verify: func() error {
			if m.has("!") {
				return errors.New("damaged")
			}
			return nil
		},
		Others:    func() []string { return g.without(func(other string) bool { return other == id }) },
		Voters:    func() []string { return g.without(func(other string) bool { return g.members[other].has("n") }) },
		Name:      func(id string) string { return "node" + id },
		IsCurrent: func(context.Context) bool { return !m.has("c") },
		Ask: func(_ context.Context, ids []string, claim bool) map[string]divergence.Report {
			replies := map[string]divergence.Report{}
			for _, other := range ids {
				if !g.members[other].has("d") {
					replies[other] = g.members[other].Answer(id, claim)
				}
			}
			return replies
		},
	})
	g.members[id] = m
}

func (g *group) without(omit func(id string) bool) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(g.members)), omit)
}

// compare lets each running member compare, and returns the IDs of those that rebuild.
func (g *group) compare(t *testing.T) (rebuilding string) {
	for _, id := range g.without(func(id string) bool { return g.members[id].has("d") }) {
		if g.members[id].Compare(t.Context()) == divergence.Rebuild {
			rebuilding += id
		}
	}
	return rebuilding
}

func TestWhoRebuilds(t *testing.T) {
	t.Parallel()
	for specs, want := range map[string]struct{ rebuilds, firstWarns string }{
		"A A A":       {"", ""},
		"A":           {"", ""},
		"A Bb A":      {"", ""},
		"B A A":       {"0", "node1 and node2. This node is in the minority"},
		"A A B":       {"2", "node2. This node agrees with the majority"},
		"A! A A":      {"0", "damaged in this node's memory"},
		"A A A Bn":    {"3", "agrees with the majority"},
		"B A A A Ad":  {"0", "in the minority"},
		"A!":          {"", "damaged in this node's memory"},
		"A! A! A!":    {"", "damaged in this node's memory"},
		"A B C":       {"", "no majority"},
		"A B Ad":      {"", "no majority"},
		"A B Ab":      {"", "no majority"},
		"A Bn":        {"", "no majority"},
		"B A Cd An":   {"", "no majority"},
		"B A A Ad Ad": {"", "no majority"},
		"Br A A":      {"", "different releases"},
		"B A Ar":      {"", "different releases"},
		"Bc A A":      {"", "in the minority"},
	} {
		g := newGroup(specs)
		rebuilds := g.compare(t)
		warning := g.members["0"].Warning()
		if rebuilds != want.rebuilds || !strings.Contains(warning, want.firstWarns) || (warning == "") != (want.firstWarns == "") {
			t.Errorf("%s: %q rebuilds, and the first member warns %q", specs, rebuilds, warning)
		}
	}
}

func TestOneMemberRebuildsAtATime(t *testing.T) {
	t.Parallel()
	g := newGroup("B C A A A")
	steps := []struct{ first, want string }{{"B", "0"}, {"Bd", ""}, {"B", "0"}, {"Ab", ""}, {"A", ""}, {"A", "1"}}
	for i, step := range steps {
		g.add("0", step.first) // a new process
		if got := g.compare(t); got != step.want {
			t.Fatalf("step %d: %q rebuilds, want %q", i, got, step.want)
		}
	}
	g.add("1", "A")
	g.compare(t)
	if warning := g.members["2"].Warning(); warning != "" {
		t.Errorf("the warning remains: %s", warning)
	}
}

func TestTurnOfALostMemberExpires(t *testing.T) {
	t.Parallel()
	g := newGroup("B C A A A")
	g.compare(t)
	g.members["0"].spec = "Bd"
	g.now += turnLimit
	if got := g.compare(t); got != "1" {
		t.Errorf("%q rebuilds", got)
	}
}
