package lease_test

import (
	"testing"
	"time"

	"github.com/kmsd/kmsd/cluster/lease"
)

const (
	year = 365 * 24 * time.Hour
	noon = int64(1_800_000_000_000) // the correct time, in ms
)

// A voters is the leader of an open term that began at 1 s, and its peers.
type voters struct {
	t     *testing.T
	l     *lease.Leader
	shows map[string]int64 // the wall clocks of the members that answer
}

func newVoters(t *testing.T, peers ...string) *voters {
	return &voters{t, lead(second, peers...), map[string]int64{}}
}

// report makes a member reply to a Beat at now with the given wall clock time.
func (v *voters) report(id string, wall int64, now time.Duration) {
	v.t.Helper()
	v.shows[id] = wall
	b, ok := v.l.Next(id, at(now))
	if !ok {
		v.t.Fatalf("no Beat for %s", id)
	}
	r := lease.Reply{Term: 7, Applied: 1000, Now: lease.Reading{Boot: now, Wall: wall}}
	if counts, _ := v.l.Answer(id, b.Round, r, at(now)); !counts {
		v.t.Fatalf("the answer of %s does not count", id)
	}
}

// passed samples the clocks at now, makes all reachable members reply again, and returns the result
// of Passed for a node that has run since started.
func (v *voters) passed(own int64, started, now time.Duration) (int64, bool) {
	v.t.Helper()
	r := lease.Reading{Boot: now, Wall: own}
	before := v.l.SampleClocks(r)
	for id, wall := range v.shows {
		v.report(id, wall, now)
	}
	return v.l.Passed(before, started, r)
}

// want checks the result of Passed at now for a node that has run since 0.
func (v *voters) want(own int64, now time.Duration, want int64, ok bool) {
	v.t.Helper()
	if got, known := v.passed(own, 0, now); known != ok || got != want {
		v.t.Errorf("passed at %v: %d, %v; want %d, %v", now, got-noon, known, want-noon, ok)
	}
}

const unknown = int64(0)

func TestWhatAMajorityOfClocksHasPassed(t *testing.T) {
	t.Parallel()
	ahead, behind := noon+year.Milliseconds(), noon-year.Milliseconds()
	for name, row := range map[string]struct {
		own   int64
		peers []int64
		want  int64
	}{
		"all are right":           {noon, []int64{noon, noon}, noon},
		"they differ a little":    {noon + 3, []int64{noon + 2, noon + 1}, noon + 2},
		"one is ahead":            {noon, []int64{ahead, noon}, noon},
		"the leader's is ahead":   {ahead, []int64{noon, noon}, noon},
		"one is behind":           {noon, []int64{noon, behind}, noon},
		"the leader's is behind":  {behind, []int64{noon, noon + 1}, noon},
		"one ahead, one behind":   {noon, []int64{ahead, behind}, noon},
		"two voters":              {noon, []int64{noon + 5}, noon},
		"two, one ahead":          {ahead, []int64{noon}, noon},
		"two, one behind":         {noon, []int64{behind}, behind},
		"four, one ahead":         {noon, []int64{ahead, noon, noon}, noon},
		"four, two ahead":         {ahead, []int64{ahead, noon, noon}, noon},
		"five, two ahead":         {noon, []int64{ahead, ahead, noon, noon}, noon},
		"five, two ahead, behind": {noon, []int64{ahead, ahead, behind, noon}, noon},
		"five, two behind":        {noon, []int64{behind, behind, noon, noon}, noon},
		"most are ahead":          {noon, []int64{ahead, ahead}, ahead}, // undetectable
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ids := []string{"a", "b", "c", "d"}[:len(row.peers)]
			v := newVoters(t, ids...)
			for i, id := range ids {
				v.report(id, row.peers[i], 2*second)
			}
			v.want(row.own, 2*second, row.want, true)
		})
	}
}

// This test covers every cluster of up to five voters in which each clock is correct, a year ahead,
// a year behind or unreachable. The result is correct unless a majority is wrong, and is known as
// long as a majority replies.
func TestEveryCombinationOfClocks(t *testing.T) {
	t.Parallel()
	const kinds = 4
	readings := [kinds]int64{noon, noon + year.Milliseconds(), noon - year.Milliseconds(), 0}
	const right, ahead, behind, silent = 0, 1, 2, 3
	for n := 1; n <= 5; n++ {
		ids := []string{"a", "b", "c", "d"}[:n-1]
		combinations := 1
		for range n {
			combinations *= kinds
		}
		for c := range combinations {
			var count [kinds]int
			v := newVoters(t, ids...)
			own := c % kinds
			if own == silent {
				continue // a node knows its own clock
			}
			count[own]++
			for i, rest := 0, c/kinds; i < n-1; i, rest = i+1, rest/kinds {
				kind := rest % kinds
				count[kind]++
				if kind != silent {
					v.report(ids[i], readings[kind], lease.Uptime)
				}
			}
			majority := n/2 + 1
			want := readings[behind]
			switch {
			case n-count[silent] < majority:
				want = unknown
			case count[ahead] >= majority:
				want = readings[ahead]
			case count[ahead]+count[right] >= majority:
				want = noon
			}
			if got, ok := v.passed(readings[own], 0, lease.Uptime); got != want || ok != (want != unknown) {
				t.Fatalf("%d voters, %d right, %d ahead, %d behind, %d silent: passed %d, %v; want %d",
					n, count[right], count[ahead], count[behind], count[silent], got-noon, ok, want-noon)
			}
		}
	}
}

func TestClocksOfAMemberThatFallsSilent(t *testing.T) {
	t.Parallel()
	v := newVoters(t, "a", "b")
	ahead := noon + year.Milliseconds()
	v.report("a", ahead, 2*second)
	v.report("b", noon, 2*second)
	v.want(noon, 2*second, noon, true)
	// a fails with a wrong clock, and then b's clock becomes wrong. A majority was never wrong
	// simultaneously.
	delete(v.shows, "a")
	v.report("b", ahead, 2500*time.Millisecond)
	v.want(noon+500, 2500*time.Millisecond, noon+500, true) // a was heard half a second ago
	v.want(noon+1400, 3400*time.Millisecond, noon+1400, true)
	delete(v.shows, "b")
	v.want(noon+1500, 3500*time.Millisecond, unknown, false) // nobody answers
	// A reply counts with the time that it carries, without the time elapsed since.
	v.report("a", noon+3000, 5*second)
	v.want(noon+3900, 6*second-1, noon+3000, true)
	// A clock that was moved backward counts with its new time.
	v.report("a", noon-60_000, 6*second)
	v.want(noon+4000, 6*second, noon-60_000, true)
}

// Two clocks are wrong one after the other, so a majority is never wrong simultaneously.
func TestClocksThatAreWrongInTurn(t *testing.T) {
	t.Parallel()
	const ahead = noon + 1_000_000_000
	type turn struct{ own, a int64 } // what the clocks show
	for name, row := range map[string]struct{ heard, looked, answered turn }{
		"a's was put right, then the leader's went wrong": {turn{noon, ahead}, turn{ahead, noon}, turn{ahead, noon}},
		"so it is while the members are asked":            {turn{noon, ahead}, turn{noon, ahead}, turn{ahead, noon}},
		"a's before it answers, the leader's after":       {turn{noon, noon}, turn{noon, ahead}, turn{ahead, noon}},
		"the leader's was put right, then a's went wrong": {turn{ahead, noon}, turn{ahead, noon}, turn{noon, ahead}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			v := newVoters(t, "a", "b")
			v.report("a", row.heard.a, 2*second)
			v.report("b", noon, 2*second)
			look := lease.Reading{Boot: 2*second + 1, Wall: row.looked.own}
			before := v.l.SampleClocks(look)
			if got, ok := v.l.Passed(before, 0, look); ok {
				t.Errorf("before anybody has answered since: passed %d", got-noon)
			}
			v.report("a", row.looked.a, 2*second+2)
			v.report("a", row.answered.a, 2*second+3)
			v.report("b", noon, 2*second+3)
			if got, ok := v.l.Passed(before, 0, lease.Reading{Boot: 2*second + 4, Wall: row.answered.own}); got != noon || !ok {
				t.Errorf("passed %d, %v; want 0", got-noon, ok)
			}
		})
	}
}

func TestNewLeaderHearsARoundFirst(t *testing.T) {
	t.Parallel()
	v := newVoters(t, "a", "b", "c", "d")
	v.want(noon, second, unknown, false)
	v.report("a", noon, second+200*time.Millisecond)
	v.report("b", noon, second+200*time.Millisecond)
	v.report("c", noon, second+200*time.Millisecond)
	v.want(noon, second+200*time.Millisecond, unknown, false) // d may be about to answer
	v.report("d", noon, second+300*time.Millisecond)
	v.want(noon, second+300*time.Millisecond, noon, true)

	dead := newVoters(t, "a", "b")
	dead.report("a", noon, second+900*time.Millisecond)
	dead.want(noon, 2*second-1, unknown, false)
	dead.want(noon, 2*second, noon, true) // b did not answer for lease.Silence
}

func TestNodeThatVotesAloneMustHaveRun(t *testing.T) {
	t.Parallel()
	v := newVoters(t)
	v.want(noon, 10*time.Minute-1, unknown, false)
	v.want(noon, 10*time.Minute, noon, true)
	if _, ok := v.passed(noon, 5*time.Minute, 10*time.Minute); ok {
		t.Error("something has passed for a node that has run for five minutes")
	}
	// Members without a vote change nothing.
	v.l.Add("watcher", false, at(0))
	v.report("watcher", noon+year.Milliseconds(), 10*time.Minute)
	v.want(noon, 10*time.Minute, noon, true)
	if _, ok := v.passed(noon, 5*time.Minute, 10*time.Minute); ok {
		t.Error("a member without a vote stands for uptime")
	}
}

func TestClocksWhenMembersChange(t *testing.T) {
	t.Parallel()
	now := lease.Uptime
	ahead := noon + year.Milliseconds()
	v := newVoters(t)
	v.l.Add("a", false, at(now))
	v.l.Add("b", false, at(now))
	v.report("a", ahead, now)
	v.report("b", noon-1000, now)
	v.want(noon, now, noon, true) // neither votes
	v.l.Add("a", true, at(now))
	v.want(noon, now, noon, true) // two voters: the one that is behind
	v.l.Add("b", true, at(now))
	v.want(noon, now, noon, true)
	v.l.Remove("a")
	delete(v.shows, "a")
	v.want(noon, now, noon-1000, true)
	v.l.Add("b", false, at(now))
	v.want(noon, now, noon, true)

	// The leader waits no longer for a new voter that never replied than for any other.
	v.l.Add("c", false, at(now))
	v.l.Add("c", true, at(now))
	v.want(noon, now, unknown, false) // one of two
	v.l.Add("b", true, at(now))
	v.want(noon, now, noon-1000, true) // two of three
}
