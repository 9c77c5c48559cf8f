package cli

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/term"
)

const (
	// repeatWindow is the time in which further signals count as the first one. Programs such as timeout and npm
	// pass on a signal that the process group has already received.
	repeatWindow = 100 * time.Millisecond
	// hintDelay is how long an interrupted command may take before the terminal is told how to end it.
	hintDelay = time.Second
)

// CatchInterrupts returns a context that Ctrl-C or SIGTERM cancels, so that the command can clean up. A second
// signal ends the process, wherever it waits, unless keepCatching has been called.
func CatchInterrupts() (ctx context.Context, keepCatching func()) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	var keeps atomic.Bool
	context.AfterFunc(ctx, func() {
		time.Sleep(repeatWindow)
		if keeps.Load() {
			return
		}
		stop()
		time.Sleep(hintDelay)
		if term.IsTerminal(int(os.Stderr.Fd())) {
			fmt.Fprintln(os.Stderr, "\nStopping. To quit at once, without cleaning up, press Ctrl-C again.")
		}
	})
	return ctx, func() { keeps.Store(true) }
}

// UntilSignal returns a context that one of some signals cancels.
func (s *Streams) UntilSignal(ctx context.Context, signals ...os.Signal) (context.Context, context.CancelFunc) {
	if s.NotifyContext == nil {
		return context.WithCancel(ctx)
	}
	return s.NotifyContext(ctx, signals...)
}

// UntilHangup makes a closed terminal interrupt the command like Ctrl-C, except under nohup.
func (s *Streams) UntilHangup(ctx context.Context) (context.Context, context.CancelFunc) {
	if s.ignoresHangup {
		return context.WithCancel(ctx)
	}
	return s.UntilSignal(ctx, syscall.SIGHUP)
}
