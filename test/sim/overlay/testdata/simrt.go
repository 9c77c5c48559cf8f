package simrt

import (
	"net"
	"runtime"
	"syscall"
)

// This file replaces the stubs in simrt/runtime.go.

type group = runtime.SimProcess

var (
	run          = runtime.SimRun
	waitIdle     = runtime.SimWait
	currentGroup = runtime.SimCurrent
	wallOffset   = &runtime.SimWallOffset
)

func hookFiles(before func(FileCall) error, modTime func() int64) {
	syscall.SimBefore = func(c syscall.SimCall) error { return before(FileCall(c)) }
	syscall.SimModTime = modTime
}

func hookNames(r Resolver) { net.SimLookup = r }
