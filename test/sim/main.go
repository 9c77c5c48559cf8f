// Command sim runs whole kmsd nodes under faults, deterministically and in virtual time. DESIGN.md
// describes how. It builds the program in ./scenario with a modified Go runtime, and runs it once for
// each seed.
//
//	go run ./test/sim -time 10m     # seeds from 1 on, for ten minutes
//	go run ./test/sim -fixed        # the same seeds on every machine
//	go run ./test/sim -seed 17      # one seed, with its timeline
//	go run ./test/sim -churn        # check that memory and disk level off
//	go run ./test/sim -bugs all     # check that every planted bug is found
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"syscall"
	"time"
)

var (
	fixed     = flag.Bool("fixed", false, "run the fixed seeds, without a time limit")
	duration  = flag.Duration("time", time.Minute, "start no seed after this `duration`, not counting the build")
	firstSeed = flag.Uint64("first", 1, "the first `seed`")
	maxSeeds  = flag.Int("seeds", 0, "run at most this `number` of seeds")
	twice     = flag.Int("twice", 10, "run every `n`th seed twice, and compare the checksums")
	keepGoing = flag.Bool("keep-going", false, "continue after a failure")
	parallel  = flag.Int("parallel", runtime.NumCPU(), "the `number` of seeds that run at the same time")

	oneSeed = flag.Uint64("seed", 0, "run only this `seed`, and print its whole timeline")
	profile = flag.String("cpuprofile", "", "with -seed: write a CPU profile to this `file`")
	keep    = flag.Bool("keep", false, "with -seed: keep the nodes' files")

	churn      = flag.Bool("churn", false, "check that memory and disk level off over two months of steady churn")
	onlyFinale = flag.Bool("finale", false, "skip the rounds of faults, and play only each seed's finale")
	focus      = flag.String("focus", "", "play only the faults with this `name` in scenario/focus.go")

	bugNames = flag.String("bugs", "", "search for these planted bugs, separated by commas, or for `all`")
)

func main() {
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx); err != nil {
		fmt.Println("FAIL test/sim:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	if flag.NArg() > 0 || *parallel < 1 || (*onlyFinale && *focus != "") {
		return errors.New("invalid arguments: see -help")
	}
	bugs, err := selectBugs(*bugNames)
	if err != nil {
		return err
	}
	sim, err := build(ctx, len(bugs) > 0)
	if err != nil {
		return err
	}
	defer sim.close()
	switch {
	case *oneSeed != 0 || *churn:
		return sim.showSeed(ctx, job{planOf(*oneSeed), *bugNames})
	case len(bugs) > 0:
		return sim.findBugs(ctx, bugs)
	}
	return sim.explore(ctx)
}
