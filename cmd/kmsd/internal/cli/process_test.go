package cli

import (
	"os"
	"syscall"
	"testing"
)

func TestCurrentProcessRelaysHangups(t *testing.T) {
	t.Parallel()
	signals := make(chan os.Signal, 1)
	stop := CurrentProcess().NotifyHangup(signals)
	defer stop()
	if err := syscall.Kill(os.Getpid(), syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	if got := <-signals; got != syscall.SIGHUP {
		t.Errorf("got %v", got)
	}
}
