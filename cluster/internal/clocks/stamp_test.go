package clocks

import (
	"testing"
	"time"

	"github.com/kmsd/kmsd/cluster/lease"
)

func TestRunningTime(t *testing.T) {
	// The term began at noon, an hour ago by the boot clock. All times are relative to noon.
	for _, tt := range []struct {
		name              string
		state, wall, want int64
	}{
		{"correct clocks", 0, hour, hour},
		{"the clocks jumped ahead", 0, 9 * day, hour},
		{"the state is a little ahead", hour + idle, hour, hour},
		{"the state followed a jump", hour + idle + 1, hour, hour + idle + 1},
		{"the clocks are a little behind", 0, hour - idle, hour},
		{"time does not count while they are further behind", 0, hour - idle - 1, 0},
		{"unless the state has kept up", hour - idle, -day, hour},
	} {
		var r Running
		r.Time(noon, lease.Reading{Wall: noon, Boot: time.Hour})
		got := r.Time(noon+tt.state, lease.Reading{Wall: noon + tt.wall, Boot: 2 * time.Hour})
		if got != noon+tt.want {
			t.Errorf("%s: got %d, want %d", tt.name, got-noon, tt.want)
		}
	}
}

func TestRunningTimeStartsFromTheState(t *testing.T) {
	for _, stateTime := range []int64{0, noon} {
		var r Running
		got := r.Time(stateTime, lease.Reading{Wall: noon + day, Boot: time.Hour})
		if got != stateTime {
			t.Errorf("got %d, want %d", got, stateTime)
		}
	}
}

func TestAllowedTimestamp(t *testing.T) {
	for _, tt := range []struct {
		name              string
		asked, confirmed  int64
		needsConfirmation bool
		want              int64
	}{
		{"before the state's time", noon - 1, 0, false, noon - 1},
		{"at the state's time", noon, 0, false, noon},
		{"confirmed", noon + 1, noon + 1, true, noon + 1},
		{"partly confirmed", noon + day, noon + hour, true, noon + hour},
		{"too few clocks", noon + day, 0, true, noon},
	} {
		s := State{Time: noon}
		got := s.Allow(tt.asked, tt.confirmed)
		if got != tt.want || s.NeedsConfirmation(tt.asked) != tt.needsConfirmation {
			t.Errorf("%s: got %d, needs confirmation: %t", tt.name, got, s.NeedsConfirmation(tt.asked))
		}
		s.TrustDates = true
		if s.NeedsConfirmation(tt.asked) {
			t.Errorf("%s: a trusted timestamp needs confirmation", tt.name)
		}
	}
}

func TestStamp(t *testing.T) {
	const write, resume = false, true
	current := State{}
	afterJumps := State{RecentJumps: day}
	// The running time is noon, and asked and allowed are relative to it.
	for _, tt := range []struct {
		name           string
		state          State
		resumes        bool
		asked, allowed int64
		want           Stamp
	}{
		{"no jump", current, write, idle, idle, Stamp{Time: noon + idle}},
		{"only the leader's clock jumped", current, write, 9 * day, 0, Stamp{Time: noon}},
		{"the smallest jump", current, write, idle + 1, idle + 1, Stamp{Time: noon + idle + 1, RecordJump: true}},
		{"the largest that is followed", current, write, day, day, Stamp{Time: noon + day, RecordJump: true}},
		{"a larger one affects only records", current, write, day + 1, day + 1, Stamp{Time: noon + day + 1, StateTime: noon}},
		{"so does one small jump too many", afterJumps, write, hour, hour, Stamp{Time: noon + hour, StateTime: noon}},
		{"an operator crosses a large jump", current, resume, 9 * day, 9 * day, Stamp{Time: noon + 9*day}},
		{"but only as far as confirmed", current, resume, 9 * day, 8 * day, Stamp{Time: noon + 8*day}},
		{"and not if a large jump would remain", current, resume, 9*day + 1, 8 * day, Stamp{Refused: true}},
	} {
		got := tt.state.Stamp(Proposal{Asked: noon + tt.asked, Allowed: noon + tt.allowed, Running: noon, Resumes: tt.resumes})
		if got != tt.want {
			t.Errorf("%s: got %+v, want %+v", tt.name, got, tt.want)
		}
	}
}

func TestBehindWatch(t *testing.T) {
	const long = 10 * time.Minute
	const later = noon + day + 1
	for _, tt := range []struct {
		name             string
		state            State
		other            lease.Member
		lasted           time.Duration
		record, restarts bool
	}{
		{"behind for ten minutes", State{Time: later}, voter(0), long, true, false},
		{"for less", State{Time: later}, voter(0), long - 1, false, false},
		{"by only a day", State{Time: later - 1}, voter(0), long, false, true},
		{"only the leader", State{Time: later}, voter(day), long, false, true},
		{"already recorded", State{Time: later, WasBehind: true}, voter(0), long, false, false},
	} {
		w := BehindWatch{Since: boot - tt.lasted}
		got := w.Observe(tt.state, sample(tt.other))
		if got != tt.record || (w.Since == boot) != tt.restarts {
			t.Errorf("%s: got %t and %+v", tt.name, got, w)
		}
	}
}
