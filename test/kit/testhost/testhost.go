// Package testhost keeps the results of tests independent of the machine that runs them. It is not
// part of the product.
//
// Importing it resets a test binary's umask, and hides the developer's AWS and kmsd settings, profiles
// and proxy from it.
package testhost

import (
	"os"
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

// Lacks skips a test because the machine lacks something that it needs. When CI runs the long tests
// too, it must provide everything, so the test fails instead.
func Lacks(t testing.TB, what string) {
	t.Helper()
	if os.Getenv("CI") != "" && sweep.RunsLong() {
		t.Fatal("this test needs", what)
	} else {
		t.Skip("this test needs", what)
	}
}
