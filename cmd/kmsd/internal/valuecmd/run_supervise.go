package valuecmd

import (
	"context"
	"errors"
	"fmt"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/child"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

// minWatch limits the audit records that polling writes.
const minWatch = 10 * time.Second

// supervisorFlags make kmsd stay as the program's parent.
type supervisorFlags struct {
	FileDir     *string        `placeholder:"DIR" help:"Write the values of --file as ordinary files into a new private subdirectory of DIR, and remove that at the end. DIR must be in memory, like /dev/shm."`
	Watch       *time.Duration `placeholder:"INTERVAL" help:"Check this often, such as 1m, and restart the program when its values have changed. An outage or an invalid value leaves it running."`
	StopTimeout time.Duration  `default:"30s" help:"With --watch, how long the program may take to stop before it is killed."`
}

func (c *Run) checkSupervisorFlags() error {
	switch {
	case c.Watch != nil && *c.Watch < minWatch:
		return fmt.Errorf("--watch must be at least %s, because every check is audited", minWatch)
	case c.StopTimeout <= 0:
		return errors.New("--stop-timeout must be positive")
	case c.FileDir == nil:
		return nil
	case *c.FileDir == "":
		return errors.New("--file-dir is empty: name a directory in memory, such as /dev/shm")
	case len(c.File) == 0:
		return errors.New("--file-dir needs --file")
	}
	_, err := memoryDirectory(*c.FileDir)
	return err
}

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
