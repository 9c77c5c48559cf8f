//go:build !race

package integration_test

const (
	// raceDetector reports whether the tests run with the race detector.
	raceDetector = false
	// parallelTests is how many tests run in parallel.
	parallelTests = 10
)
