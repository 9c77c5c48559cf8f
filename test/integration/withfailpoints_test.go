//go:build failpoint || netns

package integration_test

// buildTags give the program its failpoints.
const buildTags = "failpoint"
