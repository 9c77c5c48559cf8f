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
	abandoned                int            // guarded by mu; calls that succeeded after an attempt with an unknown outcome
	reads, served            int            // guarded by mu
	views, leased            float64        // guarded by mu; of followers in quiet phases
	effects, injections      map[string]int // guarded by mu; by fault
	leaders                  int            // guarded by mu; number of leader changes
	backups                  int            // guarded by mu; backups that matched a node's state
	least                    minimums       // depends on the length of the run
	severeFaults             []fault        // severe faults that must also have occurred
	only                     bool           // only the severe faults are required
}

// The minimum counts for a valid run.
const (
	minWrites        = 1000
	minServed        = 0.6
	minLeased        = 0.9
	minSevereEffects = 1
)

// minimums are the counts for a valid run that grow with its length.
type minimums struct {
	effects int // of each ordinary fault and each concurrent fault
	leaders int // leader changes
}

var (
	shortMinimums = minimums{effects: 2, leaders: 5}
	longMinimums  = minimums{effects: 5, leaders: 20}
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

func (y *tally) injected(fault string, effective bool) {
	y.mu.Lock()
	defer y.mu.Unlock()
	if y.injections == nil {
		y.injections, y.effects = map[string]int{}, map[string]int{}
	}
	y.injections[fault]++
	if effective {
		y.effects[fault]++
	}
}

func (y *tally) led(changes int) {
	y.mu.Lock()
	defer y.mu.Unlock()
	y.leaders = changes
}

// A requirement is a minimum that a valid run must reach.
type requirement struct {
	what       string
	got, least float64
}

// isMet is also false for NaN, which is a fraction of a zero total.
func (d requirement) isMet() bool { return d.got >= d.least }

func (y *tally) requirements() []requirement {
	y.mu.Lock()
	defer y.mu.Unlock()
	var out []requirement
	count := func(faults []fault, least float64) {
		for _, f := range faults {
			out = append(out, requirement{fmt.Sprintf("%s, had an effect, of %d", f.name, y.injections[f.name]), float64(y.effects[f.name]), least})
		}
	}
	count(y.severeFaults, minSevereEffects)
	if y.only {
		return out
	}
	count(faults, float64(y.least.effects))
	count(concurrentFaults, float64(y.least.effects))
	return append(out,
		requirement{"acknowledged writes", float64(y.writes), minWrites},
		requirement{"reads served", float64(y.served) / float64(y.reads), minServed},
		requirement{"followers' quiet reads under a lease", y.leased / y.views, minLeased},
		requirement{"changes of leader", float64(y.leaders), float64(y.least.leaders)},
		requirement{"backups with a state that nodes had", float64(y.backups), minBackups})
}

// outstanding returns the faults that have not had an effect often enough.
func (y *tally) outstanding() (out []fault) {
	y.mu.Lock()
	defer y.mu.Unlock()
	pick := func(faults []fault, least int) {
		for _, f := range faults {
			if y.effects[f.name] < least {
				out = append(out, f)
			}
		}
	}
	pick(y.severeFaults, minSevereEffects)
	if !y.only {
		pick(faults, y.least.effects)
	}
	return out
}

// isValid reports whether the run is valid.
func (y *tally) isValid() bool {
	return !slices.ContainsFunc(y.requirements(), func(d requirement) bool { return !d.isMet() })
}

// checkValid fails the test if the run is not valid.
func (y *tally) checkValid(t *testing.T) {
	t.Helper()
	for _, d := range y.requirements() {
		line := fmt.Sprintf("%-36s %8.2f, at least %v", d.what, d.got, d.least)
		if d.isMet() {
			t.Log(line)
		} else {
			t.Error("the run is not valid: ", line)
		}
	}
	y.mu.Lock()
	defer y.mu.Unlock()
	t.Logf("writes refused: %d, of unknown outcome: %d, after an abandoned attempt: %d; reads: %d; views of followers in quiet phases: %.0f",
		y.refused, y.unknown, y.abandoned, y.reads, y.views)
}
