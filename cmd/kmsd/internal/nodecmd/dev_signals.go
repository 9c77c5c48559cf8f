package nodecmd

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/node"
)

var relayedSignals = []os.Signal{syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTERM, syscall.SIGUSR1, syscall.SIGUSR2}

// A signalRelay passes this process's signals to a command.
type signalRelay struct {
	signals chan os.Signal

	mu          sync.Mutex
	process     *os.Process // guarded by mu; nil until the command has started
	interrupted error       // guarded by mu; set by a signal before that
}

// relaySignals returns a context that a signal cancels if the command has not started. Its cause then
// has the exit code.
func relaySignals(ctx context.Context) (context.Context, *signalRelay) {
	ctx, cancel := context.WithCancelCause(ctx)
	r := &signalRelay{signals: make(chan os.Signal, len(relayedSignals))}
	for _, s := range relayedSignals {
		if !signal.Ignored(s) { // under nohup, the command must ignore SIGHUP too
			signal.Notify(r.signals, s)
		}
	}
	// The log queue ignores SIGPIPE, which a command would inherit. It does not inherit a handler.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	go func() {
		defer cancel(nil)
		for s := range r.signals {
			r.pass(s.(syscall.Signal), cancel)
		}
	}()
	return ctx, r
}

func (r *signalRelay) pass(s syscall.Signal, cancel context.CancelCauseFunc) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.process == nil:
		r.interrupted = cli.Exit(exitSignalBase + int(s))
		cancel(r.interrupted)
	case (s == syscall.SIGINT || s == syscall.SIGQUIT) && inForeground(r.process.Pid):
		// The terminal has sent it to the command too, and a second one makes many programs skip their cleanup.
	default:
		_ = r.process.Signal(s) // it may have exited
	}
}

// start starts the command, unless a signal has arrived.
func (r *signalRelay) start(cmd *exec.Cmd) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.interrupted != nil {
		return r.interrupted
	}
	err := startCommand(cmd)
	r.process = cmd.Process
	return err
}

func (r *signalRelay) stop() {
	signal.Stop(r.signals)
	close(r.signals)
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

// stopNodesOnSignal waits for the cluster. Each SIGUSR1 stops a node, except for the last one.
func stopNodesOnSignal(ctx context.Context, c *node.DevCluster, std *cli.Streams) error {
	for std.NotifyContext != nil && len(c.Nodes) > 1 {
		untilSignal, stop := std.NotifyContext(ctx, syscall.SIGUSR1)
		err := c.Wait(untilSignal)
		if stop(); err != nil || ctx.Err() != nil {
			return err
		}
		endpoint := c.Endpoint(0)
		if err := c.StopFirst(ctx); err != nil {
			return err
		}
		fmt.Fprintf(std.Err, "Stopped the node at %s.\n", endpoint)
	}
	return c.Wait(ctx)
}
