package cli

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"slices"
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

// notifyContext is like signal.NotifyContext, but under nohup SIGHUP stays ignored.
func notifyContext(ctx context.Context, signals ...os.Signal) (context.Context, context.CancelFunc) {
	signals = slices.DeleteFunc(slices.Clone(signals), func(s os.Signal) bool { return s == syscall.SIGHUP && signal.Ignored(s) })
	if len(signals) == 0 { // which would mean all signals
		return context.WithCancel(ctx)
	}
	return signal.NotifyContext(ctx, signals...)
}
