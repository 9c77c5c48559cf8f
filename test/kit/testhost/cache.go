package testhost

import (
	"flag"
	"os"
	"sync"
	"testing"
)

var disableCache sync.Once

// DisableCache keeps "go test" from caching this run's result. A test or TestMain that builds a program
// must call it, because the cache does not notice when the sources that a child process reads change.
func DisableCache() {
	if testing.Testing() {
		disableCache.Do(dropTestLog)
	}
}

// dropTestLog removes the list of the files that the tests have read. Without it, go test caches nothing.
func dropTestLog() {
	if !flag.Parsed() {
		flag.Parse()
	}
	path := flag.Lookup("test.testlogfile").Value
	_ = os.Remove(path.String()) // it does not exist before the tests start, or with -count=1
	_ = path.Set("")
}
