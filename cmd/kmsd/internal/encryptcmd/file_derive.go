package encryptcmd

import (
	"context"
	"io"
	"os"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

// Derive writes short binary data that is computed from the input, such as a signature.
func (f *FileStreams) Derive(ctx context.Context, std *cli.Streams, compute func(io.Reader) ([]byte, error)) error {
	if err := f.check(); err != nil {
		return cli.Usagef("%w", err)
	}
	in, err := openFileInput(ctx, std, f.Input)
	if err != nil {
		return err
	}
	defer in.close()
	if output, _ := os.Stat(f.Output); os.SameFile(in.info, output) || isTerminalStream(in.src) {
		return cli.Usagef("name the file to read, and another one with -o")
	}
	out, err := f.openOutput(ctx, std, in)
	if err != nil {
		return err
	}
	defer out.close()
	if _, terminal := out.(*terminalOutput); terminal {
		return errNotForTerminal
	}
	err = f.transfer(ctx, std, in, func() error {
		data, err := compute(in)
		if err == nil && in.isEmptyStream() {
			err = cli.Usagef("%s is empty: name the file to read", in.name)
		}
		if err == nil {
			_, err = out.Write(data)
		}
		return err
	})
	if err != nil {
		return err
	}
	return out.commit(ctx)
}
