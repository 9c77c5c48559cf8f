package cached

import (
	"os"
	"testing"

	"github.com/kmsd/kmsd/test/kit/testhost"
)

func TestMain(m *testing.M) {
	if os.Getenv("CALLER") == "main" {
		testhost.DisableCache()
	}
	m.Run()
}

// TestSubject is the run whose caching TestDisableCache observes.
func TestSubject(*testing.T) {
	if os.Getenv("CALLER") == "test" {
		testhost.DisableCache()
	}
}
