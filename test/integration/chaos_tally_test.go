//go:build netns

package integration_test

import (
	"fmt"
	"slices"
	"sync"
	"testing"
)

// A tally counts the events of a run. A run is only valid if enough has happened.
type tally struct {
	mu                       sync.Mutex
	writes, refused, unknown int            // guarded by mu
	reads, served            int            // guarded by mu
	views, leased            float64        // guarded by mu; of followers in calm phases
	bites, blows             map[string]int // guarded by mu; by fault
	leaders                  int            // guarded by mu; number of leader changes
	backups                  int            // guarded by mu; backups that matched a node's state
	least                    minimums       // depends on the length of the run
	torments                 []fault        // torments that must also have occurred
	only                     bool           // only the torments are required
}

// The minimum counts for a valid run.
const (
	leastWrites   = 1000
	leastServed   = 0.6
	leastLeased   = 0.9
	leastTorments = 1
)

// minimums are the counts for a valid run that grow with its length.
type minimums struct {
	bites   int // of each ordinary fault and each companion
	leaders int // leader changes
}

var (
	shortMinimums = minimums{bites: 2, leaders: 5}
	longMinimums  = minimums{bites: 5, leaders: 20}
)

func (y *tally) add(to *int) {
	y.mu.Lock()
	defer y.mu.Unlock()
	*to++
}

func (y *tally) read(served bool) {
	y.mu.Lock()
	defer y.mu.Unlock()
	y.reads++
	if served {
		y.served++
	}
}

func (y *tally) viewed(leased bool, n float64) {
	y.mu.Lock()
	defer y.mu.Unlock()
	y.views += n
	if leased {
		y.leased += n
	}
}

func (y *tally) inflicted(fault string, bit bool) {
	y.mu.Lock()
	defer y.mu.Unlock()
	if y.blows == nil {
		y.blows, y.bites = map[string]int{}, map[string]int{}
	}
	y.blows[fault]++
	if bit {
		y.bites[fault]++
	}
}

func (y *tally) led(changes int) {
	y.mu.Lock()
	defer y.mu.Unlock()
	y.leaders = changes
}

// A demand is a minimum that a valid run must reach.
type demand struct {
	what       string
	got, least float64
}

// isMet is also false for NaN, which is a fraction of a zero total.
func (d demand) isMet() bool { return d.got >= d.least }

func (y *tally) demands() []demand {
	y.mu.Lock()
	defer y.mu.Unlock()
	var out []demand
	count := func(faults []fault, least float64) {
		for _, f := range faults {
			out = append(out, demand{fmt.Sprintf("%s, seen to bite, of %d", f.name, y.blows[f.name]), float64(y.bites[f.name]), least})
		}
	}
	count(y.torments, leastTorments)
	if y.only {
		return out
	}
	count(faults, float64(y.least.bites))
	count(companions, float64(y.least.bites))
	return append(out,
		demand{"acknowledged writes", float64(y.writes), leastWrites},
		demand{"reads served", float64(y.served) / float64(y.reads), leastServed},
		demand{"followers' calm reads under a lease", y.leased / y.views, leastLeased},
		demand{"changes of leader", float64(y.leaders), float64(y.least.leaders)},
		demand{"backups with a state that nodes had", float64(y.backups), leastBackups})
}

// lacking returns the faults that have not had an effect often enough.
func (y *tally) lacking() (out []fault) {
	y.mu.Lock()
	defer y.mu.Unlock()
	pick := func(faults []fault, least int) {
		for _, f := range faults {
			if y.bites[f.name] < least {
				out = append(out, f)
			}
		}
	}
	pick(y.torments, leastTorments)
	if !y.only {
		pick(faults, y.least.bites)
	}
	return out
}

// isEnough reports whether the run is valid.
func (y *tally) isEnough() bool {
	return !slices.ContainsFunc(y.demands(), func(d demand) bool { return !d.isMet() })
}

// judge fails the test if the run is not valid.
func (y *tally) judge(t *testing.T) {
	t.Helper()
	for _, d := range y.demands() {
		line := fmt.Sprintf("%-36s %8.2f, at least %v", d.what, d.got, d.least)
		if d.isMet() {
			t.Log(line)
		} else {
			t.Error("the run does not count: ", line)
		}
	}
	y.mu.Lock()
	defer y.mu.Unlock()
	t.Logf("writes refused: %d, of unknown outcome: %d; reads: %d; views of followers in calm phases: %.0f", y.refused, y.unknown, y.reads, y.views)
}
