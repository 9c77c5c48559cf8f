package main

import "slices"

// failedSeeds once found a fault for which no directed test is known. Add none: a change to the product gives a seed
// a new history, so a new bug needs a directed test. Once a test covers a seed's fault, remove the seed, or move it
// to finaleSeeds if no other seed has its finale.
var failedSeeds = []uint64{
	33963,  // a flapping follower that forced a re-election stalled writes three times
	500154, // a late message from an ended process was reported as a clone
	500242, // a backup expired early after all clocks had jumped while the leader was cut off

	// The faults of these seeds were not recorded.
	9, 13, 445, 475, 33623, 33671, 33813, 33848,
}

// finaleSeeds add the finales that the other seeds lack.
var finaleSeeds = []uint64{
	12,     // a failing entry with later writes
	15,     // clones of running nodes
	23,     // a reverted majority that outgrows the log in the same term
	80,     // altered memory on a majority
	17149,  // a failing entry without later writes
	500123, // a clone with its own address
}

// trialKinds is the number of consecutive seeds that play every trial once (scenario/trials.go).
const trialKinds = 20

// trialSeeds returns the first seeds that play a trial.
func trialSeeds(count uint64) (seeds []uint64) {
	for i := range count {
		seeds = append(seeds, 400+i)
	}
	return seeds
}

// ordinarySeeds is the number of seeds, from 1 on, that -fixed runs.
const ordinarySeeds = 10

// fixedSeeds returns the seeds of -fixed.
func fixedSeeds() []uint64 {
	seeds := slices.Concat(failedSeeds, finaleSeeds, trialSeeds(trialKinds))
	for seed := range uint64(ordinarySeeds) {
		seeds = append(seeds, seed+1)
	}
	slices.Sort(seeds)
	return slices.Compact(seeds)
}
