//go:build netns

package integration_test

import (
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"time"
)

// longRun is the run time from which one cluster must get all severe faults and reach longMinimums.
const longRun = 2 * time.Minute

// chooseSevereFaults selects the severe faults that must have an effect on the first or second
// cluster (index 0 or 1). In a long run each cluster gets all of them. In a short run the seed
// divides them between the two. If KMSD_TEST_FAULTS has a comma-separated list, both get only
// those, and no ordinary faults.
func (c *chaos) chooseSevereFaults(length time.Duration, seed uint64, index int) {
	named := os.Getenv("KMSD_TEST_FAULTS")
	switch {
	case named != "":
		names := strings.Split(named, ",")
		c.severeFaults = slices.DeleteFunc(slices.Clone(severeFaults), func(f fault) bool { return !slices.Contains(names, f.name) })
		if len(c.severeFaults) != len(names) {
			c.t.Fatalf("KMSD_TEST_FAULTS=%q has an unknown or repeated name", named)
		}
		c.faults, c.tally.only = c.severeFaults, true
	case length >= longRun:
		c.severeFaults = severeFaults
	default:
		for i, at := range rand.New(rand.NewPCG(seed, 0)).Perm(len(severeFaults)) {
			if i%2 == index {
				c.severeFaults = append(c.severeFaults, severeFaults[at])
			}
		}
		c.tally.least = shortMinimums
	}
	c.tally.severeFaults = c.severeFaults
}
