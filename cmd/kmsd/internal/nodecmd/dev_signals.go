package nodecmd

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"sync"
	"syscall"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/child"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/server"
)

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
	r := &signalRelay{signals: child.CatchSignals()}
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
	if r.process == nil {
		r.interrupted = child.KilledBy(s)
		cancel(r.interrupted)
		return
	}
	child.Forward(r.process, s)
}

// start starts the command, unless a signal has arrived.
func (r *signalRelay) start(cmd *exec.Cmd) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.interrupted != nil {
		return r.interrupted
	}
	err := child.Start(cmd)
	r.process = cmd.Process
	return err
}

func (r *signalRelay) stop() {
	signal.Stop(r.signals)
	close(r.signals)
}

// signalHint says how to stop a node, if the cluster has one to spare.
func signalHint(c *server.DevCluster) string {
	if len(c.Nodes) == 1 {
		return ""
	}
	return fmt.Sprintf("To try a failover, stop one node with: kill -USR1 %d\n", os.Getpid())
}

// stopNodesOnSignal waits for the cluster. Each SIGUSR1 stops a node, except for the last one.
func stopNodesOnSignal(ctx context.Context, c *server.DevCluster, std *cli.Streams) error {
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
		fmt.Fprintf(std.Err, "Stopped the node at %s. To use another one, run:\n  export AWS_ENDPOINT_URL=%s\n", endpoint, c.Endpoint(0))
	}
	return c.Wait(ctx)
}
