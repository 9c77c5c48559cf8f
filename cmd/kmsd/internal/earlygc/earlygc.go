// Package earlygc postpones the first garbage collection, which would otherwise run while the packages
// are initialized and take a sixth of a short command's CPU time. Having few imports, it is among the
// first packages to be initialized.
//
// Trust: it has no input.
package earlygc

import "runtime/debug"

// At this percentage, the first collection is due at 16 MiB.
var original = debug.SetGCPercent(400)

// Restore applies GOGC again.
func Restore() { debug.SetGCPercent(original) }
