package sweep

import (
	"flag"
	"os"
	"testing"
)

// Long skips a test in a plain "go test". CONTRIBUTING.md says which tests call it.
func Long(t testing.TB) {
	t.Helper()
	if !RunsLong() {
		t.Skip("a long test: select it with -run, or set KMSD_TEST_ALL=1")
	}
}

// RunsLong reports whether the long tests run.
func RunsLong() bool {
	selected := flag.Lookup("test.run").Value.String() != ""
	return selected || Full() || os.Getenv("KMSD_TEST_ALL") == "1"
}
