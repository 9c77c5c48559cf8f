//go:build !failpoint && !netns && !drill

package integration_test

// buildTags build the program with the same tags as the test.
const buildTags = ""
