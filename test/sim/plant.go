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

// bugBudget is the number of seeds within which a planted bug must be found, apart from failedSeeds.
const bugBudget = 300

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
	queue := make(chan string, len(names))
	for _, name := range names {
		queue <- name
	}
	close(queue)
	var missed sync.Map
	err := inParallel(func() (more bool, err error) {
		name, ok := <-queue
		if !ok {
			return false, nil
		}
		found, err := s.findBug(ctx, name)
		if !found {
			missed.Store(name, true)
		}
		return true, err
	})
	names = slices.DeleteFunc(names, func(name string) bool {
		_, ok := missed.Load(name)
		return !ok
	})
	if err == nil && len(names) > 0 {
		return fmt.Errorf("these planted bugs were not found: %s", strings.Join(names, ", "))
	}
	return err
}

// findBug runs seeds until one fails with the bug and passes without it.
func (s *simulator) findBug(ctx context.Context, name string) (bool, error) {
	var seeds []uint64
	for i := range cmp.Or(*maxSeeds, bugBudget) {
		seeds = append(seeds, *firstSeed+uint64(i))
	}
	seeds = append(seeds, failedSeeds...)
	for _, seed := range seeds {
		with, err := s.run(ctx, job{seed, name})
		if err != nil {
			return false, err
		}
		if with.Failure == "" {
			continue
		}
		without, err := s.run(ctx, job{seed: seed})
		if err != nil {
			return false, err
		}
		if without.Failure != "" {
			return false, fmt.Errorf("seed %d fails without a planted bug too: %s", seed, without.Failure)
		}
		summary, _, _ := strings.Cut(with.Failure, "\n")
		fmt.Printf("%-32s found by seed %3d: %.150s\n", name, seed, summary)
		return true, nil
	}
	fmt.Printf("%-32s NOT FOUND in %d seeds\n", name, len(seeds))
	return false, nil
}
