package main

import (
	"testing"

	"github.com/kmsd/kmsd/test/sim/overlay"
)

// TestBugsApply keeps the planted bugs and the lowered limits in step with the product's source, without building them.
func TestBugsApply(t *testing.T) {
	o := overlay.New()
	lowerLimits(o, "../..")
	plantBugs(o, "../..")
	if err := o.Err(); err != nil {
		t.Errorf("update bugs.go or limits.go:\n%v", err)
	}
}
