package main

import (
	"testing"

	"github.com/kmsd/kmsd/test/sim/overlay"
)

// TestBugsApply keeps the planted bugs in step with the product's source, without building them.
func TestBugsApply(t *testing.T) {
	o := overlay.New()
	plantBugs(o, "../..")
	if err := o.Err(); err != nil {
		t.Errorf("update the planted bugs in bugs.go:\n%v", err)
	}
}
