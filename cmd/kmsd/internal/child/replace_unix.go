//go:build unix

package child

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/sys/harden"
)

// CheckArguments returns nil, because a program gets all arguments as they are.
func CheckArguments(program string, arguments []string) error { return nil }

// Replace replaces this process with a program, which thus gets its signals and decides its exit code.
func Replace(ctx context.Context, path string, args, env []string) error {
	signal.Reset(os.Interrupt, syscall.SIGTERM)
	if ctx.Err() != nil {
		return cli.ErrInterrupted
	}
	return cli.StartError(harden.WithOriginalUmask(func() error { return syscall.Exec(path, args, env) }))
}
