package clientcmd

import (
	"context"
	"errors"
	"os/signal"
	"syscall"
)

var errInterrupted = errors.New("interrupted")

// interruptible runs a function that may block on a pipe or a terminal. If ctx is canceled, it
// abandons the function, so that the command can clean up and exit.
func interruptible[T any](ctx context.Context, f func() (T, error)) (T, error) {
	type result struct {
		value T
		err   error
	}
	done := make(chan result, 1)
	go func() {
		value, err := f()
		done <- result{value, err}
	}()
	select {
	case r := <-done:
		return r.value, r.err
	case <-ctx.Done():
		var none T
		return none, errInterrupted
	}
}

// cancelOnHangup makes a closed terminal interrupt the command like Ctrl-C, except under nohup.
func cancelOnHangup(ctx context.Context) (context.Context, context.CancelFunc) {
	if signal.Ignored(syscall.SIGHUP) {
		return context.WithCancel(ctx)
	}
	return signal.NotifyContext(ctx, syscall.SIGHUP)
}
