package main

import (
	"path/filepath"

	"github.com/kmsd/kmsd/test/sim/overlay"
)

// limits are constants of the product that a run of two minutes would never reach.
var limits = []edit{
	{"audit/forecast.go", "defaultMaxFileBytes = 64 << 20", "defaultMaxFileBytes = 64 << 10"},
	{"audit/nodelogs/sampling.go", "busyRate    = 1000", "busyRate = 8"},
	// A table keeps each of its 16,384 leaves once it has used it. With -churn it has 16, which fill up within days.
	{"fsm/store_shards.go", "	return slot{h[0]", "if fewLeaves { h[0], h[1] = 0, h[1]%16 }; return slot{h[0]"},
}

func lowerLimits(o *overlay.Overlay, module string) {
	o.Add(filepath.Join(module, "fsm/limits_sim.go"), `package fsm; import ("os"; "slices"); var fewLeaves = slices.Contains(os.Args, "-churn=true")`)
	for _, e := range limits {
		o.Replace(filepath.Join(module, e.file), e.old, e.new)
	}
}
