//go:build failpoint || netns || drill

package integration_test

// buildTags give the program its failpoints.
const buildTags = "failpoint"
