// Package launcher builds kmsd, and starts, watches and stops servers for tests and benchmarks. It
// imports only the standard library, and is not part of the product.
package launcher

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"syscall"
	"time"
)

// ExitTimeout is how long a process may take to exit after SIGTERM on a busy machine.
const ExitTimeout = time.Minute

// A Process is one run of a program.
type Process struct {
	// Cmd may be changed until Start.
	Cmd            *exec.Cmd
	Stdout, Stderr *Output
	// Exited is closed when the process has exited.
	Exited chan struct{}
	// Err is the result of Cmd.Wait. It is set before Exited is closed.
	Err error
}

// New prepares a process whose output is captured.
func New(cmd *exec.Cmd) *Process {
	p := &Process{Cmd: cmd, Stdout: newOutput(), Stderr: newOutput(), Exited: make(chan struct{})}
	cmd.Stdout, cmd.Stderr = p.Stdout, p.Stderr
	cmd.WaitDelay = ExitTimeout // a child of the process may hold its output open
	return p
}

// Start starts the process.
func (p *Process) Start() error {
	if err := p.Cmd.Start(); err != nil {
		return err
	}
	go func() {
		p.Err = p.Cmd.Wait()
		close(p.Exited)
	}()
	return nil
}

// Running reports whether a started process has not exited yet.
func (p *Process) Running() bool {
	select {
	case <-p.Exited:
		return false
	default:
		return true
	}
}

// Wait waits for the process to exit and returns the exit code.
func (p *Process) Wait(timeout time.Duration) (int, error) {
	select {
	case <-p.Exited:
	case <-time.After(timeout):
		return -1, fmt.Errorf("%s did not exit within %v", p.Cmd.Path, timeout)
	}
	if _, hasCode := errors.AsType[*exec.ExitError](p.Err); p.Err != nil && !hasCode {
		return -1, p.Err
	}
	return p.Cmd.ProcessState.ExitCode(), nil
}

// Stop sends SIGTERM, and kills the process after ExitTimeout. It returns an error unless the process
// was running and exits cleanly.
func (p *Process) Stop() error {
	err := p.Cmd.Process.Signal(syscall.SIGTERM)
	_, late := p.Wait(ExitTimeout)
	p.Kill()
	if err := errors.Join(err, late, p.Err); err != nil {
		return fmt.Errorf("stopping %s: %w\n%s", p.Cmd, err, p.Tail())
	}
	return p.Raced()
}

// Kill kills the process and waits for it to exit. It may be called again.
func (p *Process) Kill() {
	_ = p.Cmd.Process.Kill() // it may have exited
	<-p.Exited
}

// Raced reports what a race detector in the process has found.
func (p *Process) Raced() error {
	if log := p.Stderr.String(); strings.Contains(log, "WARNING: DATA RACE") {
		return errors.New("the race detector found:\n" + log)
	}
	return nil
}

// Tail returns the end of the log.
func (p *Process) Tail() string {
	lines := strings.Split(strings.TrimSuffix(p.Stderr.String(), "\n"), "\n")
	return strings.Join(lines[max(0, len(lines)-40):], "\n")
}

// Dead returns an error with the log of each process that has exited, or nil if all are running.
func Dead(processes ...*Process) (err error) {
	for _, p := range processes {
		if !p.Running() {
			err = errors.Join(err, fmt.Errorf("%s has exited (%s):\n%s", p.Cmd, p.Cmd.ProcessState, p.Tail()))
		}
	}
	return err
}

// Await polls ready until it succeeds. It fails as soon as one of the processes exits, with that
// process's log, or after the timeout, with the logs of all.
func Await(ctx context.Context, timeout, interval time.Duration, ready func() error, processes ...*Process) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for {
		if err := Dead(processes...); err != nil {
			return err
		}
		err := ready()
		if err == nil {
			return nil
		}
		select {
		case <-time.After(interval):
		case <-ctx.Done():
			for _, p := range processes {
				err = fmt.Errorf("%w\nlog of %s:\n%s", err, p.Cmd, p.Tail())
			}
			return errors.Join(ctx.Err(), err)
		}
	}
}
