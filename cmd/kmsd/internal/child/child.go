//go:build unix

package child

import (
	"errors"
	"os"
	"os/exec"
	"os/signal"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/sys/harden"
)

// Start starts a program with the user's umask.
func Start(cmd *exec.Cmd) error { return cli.StartError(harden.WithOriginalUmask(cmd.Start)) }

// Wait waits for a program, and returns an error with its exit code unless that is 0.
func Wait(cmd *exec.Cmd) error {
	err := cmd.Wait()
	exit, exited := errors.AsType[*exec.ExitError](err)
	if !exited {
		return err
	}
	if status := exit.Sys().(syscall.WaitStatus); status.Signaled() {
		return KilledBy(status.Signal())
	}
	return cli.Exit(exit.ExitCode())
}

// CatchSignals delivers the signals that are meant for a program, until signal.Stop is called.
func CatchSignals(more ...os.Signal) chan os.Signal {
	caught := append(more, syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTERM, syscall.SIGUSR1, syscall.SIGUSR2)
	signals := make(chan os.Signal, len(caught))
	for _, s := range caught {
		if !signal.Ignored(s) { // under nohup, the program must ignore SIGHUP too
			signal.Notify(signals, s)
		}
	}
	// A closed log must not end kmsd. The program would inherit an ignored SIGPIPE, but not a handler.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	return signals
}

// Forward passes a signal to a program, unless the terminal has sent it there too. A second interrupt
// makes many programs skip their cleanup.
func Forward(p *os.Process, s os.Signal) {
	typed := s == syscall.SIGINT || s == syscall.SIGQUIT
	if !typed || !inForeground(p.Pid) {
		_ = p.Signal(s) // it may have exited
	}
}

// inForeground reports whether a standard stream is a terminal whose foreground group has the process.
func inForeground(pid int) bool {
	group, _ := unix.Getpgid(pid) // -1 if it has exited
	for fd := range 3 {
		if foreground, err := unix.IoctlGetInt(fd, unix.TIOCGPGRP); err == nil && foreground == group {
			return true
		}
	}
	return false
}
