package rows

import (
	"context"
	"fmt"
	"io"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

// atomicWrite is the most bytes that a pipe on Linux takes whole or not at all, even if the writer is killed
// (pipe(7), PIPE_BUF).
const atomicWrite = 4096

// An output buffers lines. Unlike a bufio.Writer, it never splits one between two writes.
type output struct {
	w       io.Writer
	pending []byte
}

func (o *output) add(ctx context.Context, line string) error {
	if len(o.pending)+len(line) > atomicWrite {
		if err := o.flush(ctx); err != nil {
			return err
		}
	}
	o.pending = append(o.pending, line...)
	return nil
}

// flush writes the pending lines. A reader that hangs does not keep the user from interrupting it.
func (o *output) flush(ctx context.Context) error {
	lines := o.pending
	o.pending = o.pending[:0]
	if len(lines) == 0 {
		return nil
	}
	if ctx.Err() != nil { // the process could exit in the middle of the write
		return cli.ErrInterrupted
	}
	if _, err := cli.Interruptible(ctx, func() (int, error) { return o.w.Write(lines) }); err != nil {
		return fmt.Errorf("writing the output: %w", err)
	}
	return nil
}
