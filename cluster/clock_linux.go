package cluster

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// bootClock counts suspended time on Linux (clock_gettime(2)); CLOCK_MONOTONIC
// does not.
const bootClock = unix.CLOCK_BOOTTIME

// readBootClock bypasses the scheduler, like package directtcp, because the clock is read for every
// message from a member.
func readBootClock(ts *unix.Timespec) error {
	if _, _, errno := unix.RawSyscall(unix.SYS_CLOCK_GETTIME, bootClock, uintptr(unsafe.Pointer(ts)), 0); errno != 0 {
		return errno
	}
	return nil
}
