package child

import (
	"cmp"
	"context"
	"fmt"
	"syscall"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

// editorStopTimeout is the time in which an editor can restore the terminal before it is killed.
const editorStopTimeout = 2 * time.Second

// Edit opens a file in the user's editor, and waits until that has exited. Canceling ctx stops the editor.
// Its output shows the file, so it goes to a terminal or nowhere. With a pipe, vim would also wait forever.
func Edit(ctx context.Context, std *cli.Streams, path string) error {
	editor := cmp.Or(std.Getenv("VISUAL"), std.Getenv("EDITOR"))
	if editor == "" && !std.Interactive() {
		return cli.Usagef("there is no terminal, and neither VISUAL nor EDITOR names an editor. In a script, use kmsd secret put --field")
	}
	editor = cmp.Or(editor, defaultEditor())
	cmd, err := editorCommand(editor, path)
	if err != nil {
		return err
	}
	if std.Interactive() {
		cmd.Stdin = std.In
	}
	if std.OnTerminal() {
		cmd.Stdout = std.Raw
	} else if std.ErrOnTerminal() {
		cmd.Stdout = std.RawErr
	}
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		return cli.StartError(err)
	}
	stop := context.AfterFunc(ctx, func() {
		if cmd.Process.Signal(syscall.SIGTERM) == nil { // Windows can only kill
			time.Sleep(editorStopTimeout)
		}
		_ = cmd.Process.Kill() // it may have exited
	})
	defer stop()
	err = cmd.Wait()
	if ctx.Err() != nil {
		return cli.ErrInterrupted
	}
	if err != nil && !std.Interactive() {
		return fmt.Errorf("the editor %q has failed: %w\nIt must exist, and work without a terminal. In a script, use kmsd secret put --field", editor, err)
	}
	if err != nil {
		return fmt.Errorf("the editor %q has failed: %w\nTo use another one, set VISUAL", editor, err)
	}
	return nil
}
