//go:build unix

package child

import (
	"errors"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

const (
	// exitSignalBase is added to the number of a fatal signal, as by a shell.
	exitSignalBase = 128
	// raiseTimeout limits the wait for a signal that this process has sent to itself.
	raiseTimeout = 5 * time.Second
)

// killedError is the result of a program that a signal has ended.
type killedError struct {
	error
	signal syscall.Signal
}

func (e killedError) Unwrap() error { return e.error }

// KilledBy returns an error with the exit code for a fatal signal.
func KilledBy(s syscall.Signal) error { return killedError{cli.Exit(exitSignalBase + int(s)), s} }

// RaiseAgain ends this process with SIGTERM, SIGINT or SIGHUP if that has ended the program, and otherwise
// returns. systemd counts those signals as a normal stop, but their exit codes as a failure.
func RaiseAgain(result error) {
	killed, _ := errors.AsType[killedError](result)
	s := killed.signal
	if s != syscall.SIGTERM && s != syscall.SIGINT && s != syscall.SIGHUP {
		return
	}
	if os.Getpid() == 1 { // a container's first process cannot kill itself, and Go would then exit with 2
		return
	}
	signal.Reset(s)
	_ = syscall.Kill(os.Getpid(), s)
	time.Sleep(raiseTimeout) // another thread may receive the signal
}
