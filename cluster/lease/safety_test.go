package lease_test

import (
	"fmt"
	"os"
	"runtime"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

// seeds is the number of seeds for each scenario of TestNoNodeServesAnOldState.
var seeds = setting("KMSD_TEST_SEEDS", sweep.Size(40, 1000))

// firstSeed returns the first of those seeds. Different values of KMSD_TEST_SEED select disjoint
// ranges.
func firstSeed(t *testing.T) int64 { return int64(sweep.Seed(t)-1)*int64(seeds) + 1 }

const minute = 60_000 // ms of virtual time

func setting(name string, fallback int) int {
	if n, err := strconv.Atoi(os.Getenv(name)); err == nil {
		return n
	}
	return fallback
}

// A scenario changes the parameters of a simulation.
type scenario func(*params)

func five(p *params) { p.voters = 5 }

// fixed turns membership changes off and leaves one that does not vote.
func fixed(p *params) { p.membership, p.spare = false, 1 }

// churn makes most faults linkChurn, and more of them.
func churn(p *params) { p.churn, p.faultMin, p.fault, p.quietGap = 0.9, 50, 1000, 1000 }

func unleased(p *params) { p.off = true }

func (s scenario) and(t scenario) scenario { return func(p *params) { s(p); t(p) } }

// totals are counters summed over many simulations.
type totals struct {
	violations, acks, elections, changes, restores, served, asked int
	example                                                       string
}

// simulate runs a scenario with many seeds, until one finds a violation.
func simulate(sc scenario, first int64, seeds int, dur float64) totals {
	p := defaultParams()
	sc(&p)
	var mu sync.Mutex
	var sum totals
	var wg sync.WaitGroup
	next := make(chan int64)
	for range runtime.GOMAXPROCS(0) {
		wg.Go(func() {
			for seed := range next {
				s := runSafety(p, seed, dur)
				mu.Lock()
				sum.add(s, seed)
				mu.Unlock()
			}
		})
	}
	for i := range seeds {
		mu.Lock()
		found := sum.violations > 0
		mu.Unlock()
		if found {
			break
		}
		next <- first + int64(i)
	}
	close(next)
	wg.Wait()
	return sum
}

func (t *totals) add(s *sim, seed int64) {
	if s.violation != "" {
		t.violations++
		if t.example == "" {
			t.example = fmt.Sprintf("seed %d: %s", seed, s.violation)
		}
	}
	t.acks += s.acks
	t.elections += s.elections
	t.changes += s.cfgChanges
	t.restores += s.restores
	t.served += s.served
	t.asked += s.asked
}

// TestNoNodeServesAnOldState simulates the protocol with all faults, and on fewer seeds without
// some of them.
func TestNoNodeServesAnOldState(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	fewer := max(seeds/4, min(seeds/2, 20)) // enough for the activity check to hold in any range of seeds
	for _, tt := range []struct {
		name  string
		sc    scenario
		seeds int
	}{
		{"three", func(*params) {}, seeds},
		{"five", five, seeds},
		{"three-churn", churn, seeds},
		{"five-churn", scenario(five).and(churn), seeds},
		{"three-fixed", fixed, fewer},
		{"five-fixed", scenario(five).and(fixed), fewer},
		{"three-fixed-churn", scenario(fixed).and(churn), fewer},
		{"five-fixed-churn", scenario(five).and(fixed).and(churn), fewer},
		{"three-off", unleased, fewer},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			began := time.Now()
			got := simulate(tt.sc, firstSeed(t), tt.seeds, minute)
			t.Logf("%d seeds, %d writes, %d elections, %d membership changes, %d restores, %d reads, %d of them asked the leader; %v",
				tt.seeds, got.acks, got.elections, got.changes, got.restores, got.served, got.asked, time.Since(began).Round(time.Millisecond))
			if got.violations > 0 {
				t.Fatal(got.example)
			}
			if got.acks < 25*tt.seeds || got.elections < 10*tt.seeds || got.served < 1000*tt.seeds {
				t.Errorf("too little happened to prove anything")
			}
		})
	}
}
