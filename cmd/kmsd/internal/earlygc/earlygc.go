// Package earlygc postpones the first garbage collection, which would otherwise run while the packages
// are initialized and take a sixth of a short command's CPU time. Having few imports, it is among the
// first packages to be initialized. It does nothing if the user has set GOGC.
//
// Trust: its only input is GOGC.
package earlygc

import (
	"os"
	"runtime"
	"runtime/debug"
	"sync"
	"time"
)

const (
	// At this percentage, the first collection is due at 16 MiB.
	percent = 400
	// shortCommand is the time after which one collection no longer matters to a command's cost.
	shortCommand = time.Second
)

var restore = postpone()

// postpone raises the threshold for a collection, and returns a function that undoes that once.
func postpone() func() {
	if os.Getenv("GOGC") != "" {
		return func() {}
	}
	original := debug.SetGCPercent(percent)
	return sync.OnceFunc(func() { debug.SetGCPercent(original) })
}

// Restore returns to Go's default. Call it before you choose another setting, which RestoreSoon
// would otherwise overwrite.
func Restore() { restore() }

// RestoreSoon returns to Go's default after the first collection or one second, whichever comes first.
// A command that needs much memory or stays alive thus collects as usual.
func RestoreSoon() {
	time.AfterFunc(shortCommand, restore)
	garbage := new(*byte) // the pointer avoids the tiny allocator, whose objects may never be cleaned up
	runtime.AddCleanup(garbage, func(f func()) { f() }, restore)
}
