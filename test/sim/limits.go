package main

import (
	"path/filepath"

	"github.com/kmsd/kmsd/test/sim/overlay"
)

// limits are constants of the product that a run of two minutes would never reach.
var limits = []edit{
	{"audit/store/forecast.go", "defaultMaxFileBytes = 64 << 20", "defaultMaxFileBytes = 64 << 10"},
	{"audit/nodelogs/sampling.go", "busyRate    = 1000", "busyRate = 8"},
	{"cluster/config.go", "&h.hash: hashEvery", "&h.hash: 10 * time.Second"},
	// A table keeps each of its 16,384 leaves once it has used it. With -churn it has 16, which fill up within days.
	{"fsm/store_shards.go", "	return slot{h[0]", "if fewLeaves { h[0], h[1] = 0, h[1]%16 }; return slot{h[0]"},
}

// addFailingEntry makes the command that names a certain parameter panic, after it has changed the state.
func addFailingEntry(o *overlay.Overlay, module string) {
	o.Add(filepath.Join(module, "fsm/failing_sim.go"),
		`package fsm; import "bytes"; func failIfNamed(body []byte) { if bytes.Contains(body, []byte("failing-log-entry")) { panic("simulated") } }`)
	o.Before(filepath.Join(module, "fsm/machine.go"), "return t.finish(cmd.ReqKey, refusal), nil", "defer failIfNamed(cmd.Body)")
}

// addStallPoint lets the scenario block a node's Apply.
func addStallPoint(o *overlay.Overlay, module string) {
	o.Add(filepath.Join(module, "cluster/stall_sim.go"),
		`package cluster; import "github.com/kmsd/kmsd/test/sim/simrt"; var stallPoint = simrt.StallPoint`)
	o.Before(filepath.Join(module, "cluster/raft_fsm.go"), "known := a.machine.Index()", "stallPoint()")
}

func lowerLimits(o *overlay.Overlay, module string) {
	o.Add(filepath.Join(module, "fsm/limits_sim.go"), `package fsm; import ("os"; "slices"); var fewLeaves = slices.Contains(os.Args, "-churn=true")`)
	for _, e := range limits {
		o.Replace(filepath.Join(module, e.file), e.old, e.new)
	}
}
