package harden

import (
	"runtime/debug"
	"sync"

	"golang.org/x/sys/unix"
)

// originalUmask restricts the umask, and returns the one with which the process started.
var originalUmask = sync.OnceValue(func() int { return unix.Umask(0o077) })

// WithOriginalUmask runs start, which starts a user's program, with the user's umask.
func WithOriginalUmask(start func() error) error {
	defer unix.Umask(unix.Umask(originalUmask()))
	return start()
}

// Memory keeps the process's memory out of core dumps and unreadable to other processes of the same
// user. It also sets the umask so that other users cannot read new files, including those that
// libraries create. The process starts even if the kernel refuses any of this.
func Memory() {
	originalUmask()
	_ = unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0)
	_ = unix.Setrlimit(unix.RLIMIT_CORE, &unix.Rlimit{})
}

// AbortOnPanic makes a panic terminate the process with SIGABRT instead of exit code 2. Code 2
// means invalid settings, after which supervisors do not restart the process. SIGABRT would write a
// core dump, so the exit code stays 2 unless Memory has disabled core dumps.
//
// The traceback then shows all goroutines, with call arguments as numbers. It contains no secrets,
// because they are passed by pointer and never as arrays by value.
func AbortOnPanic() {
	if dumpable, err := unix.PrctlRetInt(unix.PR_GET_DUMPABLE, 0, 0, 0, 0); err == nil && dumpable == 0 {
		debug.SetTraceback("crash")
	}
}
