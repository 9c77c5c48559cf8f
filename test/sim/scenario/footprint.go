package main

import (
	"fmt"
	"maps"
	"os"
	"runtime"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/test/sim/simrt"
)

// A footprint is what all nodes together use, by resource.
type footprint map[string]int64

func (f footprint) max(other footprint) footprint {
	both := maps.Clone(other)
	for name, n := range f {
		both[name] = max(both[name], n)
	}
	return both
}

// diskAreas name the parts of a disk. The first one that a path contains applies.
var diskAreas = []string{"data", "audit/nodes", "audit/index", "audit/usage.db", "audit", "backups", ""}

func (w *world) measure() footprint {
	for _, m := range w.members {
		m.disk.Flush()
	}
	simrt.CollectGarbage()
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	f := footprint{
		"heap bytes": int64(memory.HeapAlloc), "heap objects": int64(memory.HeapObjects),
		"goroutines": int64(runtime.NumGoroutine()), "open files": int64(len(must(os.ReadDir("/proc/self/fd")))),
	}
	for _, path := range filesIn(".") {
		i := slices.IndexFunc(diskAreas, func(area string) bool { return strings.Contains(path, area) })
		f["bytes in "+diskAreas[i]] += must(os.Stat(path)).Size()
	}
	return f
}

const (
	// levelDays is the length of the periods whose peaks are compared.
	levelDays = 10
	// levelGrowth is by how many percent the last period may exceed all earlier ones. Steady growth from zero would be 20.
	levelGrowth = 3
)

// checkLevels prints the peak of each period, and fails the run if one still grows.
func (w *world) checkLevels(days []footprint) {
	var growing []string
	w.event("peaks of all nodes together, for every %d days:", levelDays)
	for _, name := range slices.Sorted(maps.Keys(days[len(days)-1])) {
		peaks := make([]int64, len(days)/levelDays)
		for i, f := range days {
			peaks[i/levelDays] = max(peaks[i/levelDays], f[name])
		}
		w.event("%-24s %s", name, strings.Trim(fmt.Sprintf("%10d", peaks), "[]"))
		if last := len(peaks) - 1; 100*peaks[last] > (100+levelGrowth)*slices.Max(peaks[:last]) {
			growing = append(growing, name)
		}
	}
	w.event("calls: %v; deleted by retention: %v; leader changes: %d", w.result.Calls, w.result.Destroyed, w.result.LeaderChanges)
	if len(growing) > 0 {
		w.fail("still growing after %d days: %s", len(days), strings.Join(growing, ", "))
	}
}
