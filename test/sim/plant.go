package main

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/kmsd/kmsd/test/sim/overlay"
)

// bugVariable is the environment variable that switches a planted bug on.
const bugVariable = "KMSD_SIM_BUG"

// bugBudget is the number of seeds within which a planted bug must be found, apart from failedSeeds and the trials.
const bugBudget = 300

// focusBudget is the number of seeds that are tried with a bug's focus before that.
const focusBudget = 40

// A bug is a deliberate mistake in the product's source. It exists only in the simulator's overlay.
// Consecutive bugs with the same name are one bug with several edits.
type bug struct {
	name string
	edit
}

// An edit replaces text that occurs once in a file. In the new text, BUG is true if the bug is
// switched on, so one build serves all bugs.
type edit struct{ file, old, new string }

// plantBugs adds all bugs to an overlay, each behind its switch.
func plantBugs(o *overlay.Overlay, module string) {
	for _, b := range bugs {
		path := filepath.Join(module, b.file)
		o.Replace(path, b.old, strings.ReplaceAll(b.new, "BUG", "(plantedBug == "+strconv.Quote(b.name)+")"))
		dir := filepath.Dir(path)
		o.Add(filepath.Join(dir, "planted.go"), fmt.Sprintf(
			"package %s\n\nimport \"os\"\n\nvar plantedBug = os.Getenv(%q)\n", filepath.Base(dir), bugVariable))
	}
}

// selectBugs returns the names that the flag -bugs asks for.
func selectBugs(list string) ([]string, error) {
	var all []string
	for _, b := range bugs {
		all = append(all, b.name)
	}
	all = slices.Compact(all)
	if list == "all" {
		return all, nil
	}
	names := strings.FieldsFunc(list, func(r rune) bool { return r == ',' })
	for _, name := range names {
		if !slices.Contains(all, name) {
			return nil, fmt.Errorf("there is no bug %q. The bugs are: %s", name, strings.Join(all, ", "))
		}
	}
	return names, nil
}

// findBugs searches for each bug, and fails if one is missed.
func (s *simulator) findBugs(ctx context.Context, names []string) error {
	queue := searchOrder(names)
	var found, passing sync.Map // bugs; plans that pass without a bug
	isFound := func(name string) bool {
		_, ok := found.Load(name)
		return ok
	}
	err := inParallel(func() (more bool, err error) {
		j, ok := <-queue
		if !ok || isFound(j.bug) {
			return ok, nil
		}
		with, err := s.run(ctx, j)
		if err != nil || with.Failure == "" {
			return true, err
		}
		if _, known := passing.LoadOrStore(j.plan, true); !known {
			if err := s.checkPasses(ctx, j.plan); err != nil {
				return false, err
			}
		}
		found.Store(j.bug, true)
		summary, _, _ := strings.Cut(with.Failure, "\n")
		fmt.Printf("%-32s found by %v: %.150s\n", j.bug, j.plan, summary)
		return true, nil
	})
	if missed := slices.DeleteFunc(names, isFound); err == nil && len(missed) > 0 {
		return fmt.Errorf("these planted bugs were not found: %s", strings.Join(missed, ", "))
	}
	return err
}

// searchOrder returns all jobs of a search, beginning with those of lastFound. Then each seed is tried with
// every bug before the next one, so that a rare bug does not delay the others.
func searchOrder(names []string) <-chan job {
	var seeds []uint64
	for i := range cmp.Or(*maxSeeds, bugBudget) {
		seeds = append(seeds, *firstSeed+uint64(i))
	}
	seeds = slices.Concat(seeds, failedSeeds, trialSeeds(100))
	queue := make(chan job, len(names)*(1+focusBudget+len(seeds)))
	defer close(queue)
	queued := map[job]bool{}
	addAll := func(choose func(last plan) plan) {
		for _, name := range names {
			j := job{choose(lastFound[name]), name}
			if j.seed != 0 && !queued[j] {
				queued[j] = true
				queue <- j
			}
		}
	}
	if *maxSeeds == 0 && planOf(*firstSeed) == (plan{seed: 1}) { // no flag chooses the runs
		addAll(func(last plan) plan { return last })
		for i := range uint64(focusBudget) {
			addAll(func(last plan) plan { return last.similar(i) })
		}
	}
	for _, seed := range seeds {
		addAll(func(plan) plan { return planOf(seed) })
	}
	return queue
}

// similar returns the i-th run with the same focus or, after a trial, with the same kind of trial.
func (p plan) similar(i uint64) plan {
	if p.focus != "" {
		return plan{i + 1, p.focus}
	}
	return plan{seed: p.seed%1000 + 1000*(i+1)} // the seeds of trials repeat in every thousand
}

func (s *simulator) checkPasses(ctx context.Context, p plan) error {
	out, err := s.run(ctx, job{plan: p})
	if err == nil && out.Failure != "" {
		return fmt.Errorf("%v fails without a planted bug too: %s", p, out.Failure)
	}
	return err
}
