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

// chooseTorments selects the severe faults that must have an effect on the first or second cluster
// (index 0 or 1). In a long run each cluster gets all of them. In a short run the seed divides them
// between the two. If KMSD_TEST_FAULTS has a comma-separated list, both get only those, and no
// ordinary faults.
func (c *chaos) chooseTorments(length time.Duration, seed uint64, index int) {
	named := os.Getenv("KMSD_TEST_FAULTS")
	switch {
	case named != "":
		names := strings.Split(named, ",")
		c.torments = slices.DeleteFunc(slices.Clone(torments), func(f fault) bool { return !slices.Contains(names, f.name) })
		if len(c.torments) != len(names) {
			c.t.Fatalf("KMSD_TEST_FAULTS=%q has an unknown or repeated name", named)
		}
		c.faults, c.tally.only = c.torments, true
	case length >= longRun:
		c.torments = torments
	default:
		for i, at := range rand.New(rand.NewPCG(seed, 0)).Perm(len(torments)) {
			if i%2 == index {
				c.torments = append(c.torments, torments[at])
			}
		}
		c.tally.least = shortMinimums
	}
	c.tally.torments = c.torments
}
