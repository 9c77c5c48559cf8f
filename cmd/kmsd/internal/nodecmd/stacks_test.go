package nodecmd

import (
	"runtime"
	"runtime/metrics"
	"testing"
)

// TestStartWithLargerStacks fails if a new Go release chooses the initial stack size differently.
func TestStartWithLargerStacks(t *testing.T) {
	defer startWithLargerStacks()()
	runtime.GC()
	size := []metrics.Sample{{Name: "/gc/stack/starting-size:bytes"}}
	metrics.Read(size)
	if got := size[0].Value.Uint64(); got < 8<<10 {
		t.Errorf("goroutines start with %d bytes of stack, want at least 8 KiB", got)
	}
}
