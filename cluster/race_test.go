//go:build race

// Under the race detector, ML-KEM would dominate the thousands of TLS handshakes in these tests.
//go:debug tlsmlkem=0

package cluster_test

import "github.com/kmsd/kmsd/internal/test/sweep"

// The race detector makes the long simulations several times slower.
var (
	// failovers is the default number of leader changes in TestFailovers.
	failovers = sweep.Size(20, 40)
	// replacements is how many members TestReplacedMembers replaces.
	replacements = sweep.Size(2, 3)
)
