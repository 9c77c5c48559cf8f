package encryptcmd

import (
	"context"
	"os/signal"
	"syscall"
)

// cancelOnHangup makes a closed terminal interrupt the command like Ctrl-C, except under nohup.
func cancelOnHangup(ctx context.Context) (context.Context, context.CancelFunc) {
	if signal.Ignored(syscall.SIGHUP) {
		return context.WithCancel(ctx)
	}
	return signal.NotifyContext(ctx, syscall.SIGHUP)
}
