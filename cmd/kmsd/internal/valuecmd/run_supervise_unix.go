//go:build unix

package valuecmd

import (
	"context"
	"fmt"
	"os/signal"
	"sync"
	"syscall"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/child"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

// supervise runs the program as a child, until it exits for another reason than a restart.
func (c *Run) supervise(ctx context.Context, std *cli.Streams, w *watcher, first programValues) error {
	signals := child.CatchSignals(syscall.SIGWINCH, syscall.SIGALRM)
	defer signal.Stop(signals)
	supervisor := &child.Supervisor{Signals: signals, Restartable: c.Watch != nil, StopTimeout: c.StopTimeout, OnKill: func() {
		std.PrintError(fmt.Errorf("warning: the program was killed after %s: if it needs longer to stop, raise --stop-timeout", c.StopTimeout))
	}}
	next, err := c.prepare(std, first)
	for next != nil {
		next, err = c.runOnce(ctx, supervisor, w, next)
	}
	child.RaiseAgain(err)
	return err
}

// runOnce runs one launch. It returns the next one if the values have changed, and otherwise the program's result.
func (c *Run) runOnce(ctx context.Context, supervisor *child.Supervisor, w *watcher, current *launch) (*launch, error) {
	defer current.removeFiles()
	if ctx.Err() != nil {
		return nil, cli.ErrInterrupted
	}
	cmd, handOver, err := current.command()
	if err != nil {
		return nil, err
	}
	var next *launch
	var watching sync.WaitGroup
	restart := make(chan struct{})
	ctx, cancel := context.WithCancel(ctx)
	watch := func() {
		next = w.awaitChange(ctx, releaseMemory)
		if next != nil {
			close(restart)
		}
	}
	again, err := supervisor.Run(cmd, func() {
		handOver()
		releaseMemory()
		if c.Watch != nil {
			watching.Go(watch)
		}
	}, restart)
	cancel()
	watching.Wait()
	if again {
		return next, nil
	}
	if next != nil {
		next.removeFiles()
	}
	return nil, err
}
