//go:build !race

package cluster_test

import "github.com/kmsd/kmsd/test/kit/sweep"

var (
	// failovers is the default number of leader changes in TestFailovers.
	failovers = sweep.Size(60, 300)
	// replacements is how many members TestReplacedMembers replaces.
	replacements = sweep.Size(5, 20)
)
