package nodecmd

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/earlygc"
	"github.com/kmsd/kmsd/server"
)

// maxGarbage is how much garbage may accumulate on top of a small heap, in bytes. Beyond that,
// collecting less often gains almost nothing.
const maxGarbage = 256 << 20

// tuneGC makes the garbage collector run less often than by default. With a state of a few
// MiB, Go's default collects many times a second and uses a fifth of the CPU time. GOGC and
// GOMEMLIMIT take precedence if the operator has set them.
//
// A memory limit makes the collector run more often as the process approaches its available memory.
// The limit is soft, so a state that needs more slows the node down instead of terminating it.
func tuneGC(getenv func(string) string) {
	earlygc.Restore()
	memory := server.AvailableMemory()
	if getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(memory / 4 * 3)
	}
	if getenv("GOGC") == "" {
		last := 100
		afterEachCollection(func() {
			if next := garbagePercent(liveHeap(), memory); next != last {
				debug.SetGCPercent(next) // briefly stops the world, as the collection itself has done
				last = next
			}
		})
	}
}

// garbagePercent returns the amount of garbage that triggers the next collection, as a percentage
// of the live heap. It is four times the heap while the heap is small, and never less than the
// heap, which is Go's default. Heap and garbage together stay below half of the memory if possible.
func garbagePercent(live, memory int64) int {
	live = max(live, 1<<20)
	garbage := min(4*live, maxGarbage, memory/2-live)
	return int(100 * max(garbage, live) / live)
}

// liveHeap returns the size of the live heap after the last collection, in bytes.
func liveHeap() int64 {
	sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(sample)
	return int64(sample[0].Value.Uint64())
}

// afterEachCollection calls f after every future garbage collection. It uses a finalizer that
// re-arms itself on a new object each time it runs.
func afterEachCollection(f func()) {
	type mark struct{ _ *byte } // the pointer avoids the tiny allocator, whose objects may never be finalized
	var arm func(*mark)
	arm = func(*mark) {
		f()
		runtime.SetFinalizer(new(mark), arm)
	}
	runtime.SetFinalizer(new(mark), arm)
}
