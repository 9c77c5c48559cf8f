package main

import (
	"path/filepath"

	"github.com/kmsd/kmsd/test/sim/overlay"
)

// limits are constants of the product that a run of two minutes would never reach.
var limits = []edit{
	{"audit/forecast.go", "defaultMaxFileBytes = 64 << 20", "defaultMaxFileBytes = 128 << 10"},
	{"audit/nodelogs/sampling.go", "busyRate    = 1000", "busyRate = 8"},
}

func lowerLimits(o *overlay.Overlay, module string) {
	for _, e := range limits {
		o.Replace(filepath.Join(module, e.file), e.old, e.new)
	}
}
