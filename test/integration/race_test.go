//go:build race

package integration_test

const (
	// raceDetector reports whether the tests run with the race detector.
	raceDetector = true
	// parallelTests is how many tests run in parallel. Even idle nodes need much CPU time here.
	parallelTests = 6
)
