package encryptcmd

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/kmsd/kmsd/cmd/kmsd/client/luks"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

// DiskPassphrase is embedded by the commands that may need a volume's recovery passphrase.
type DiskPassphrase struct {
	PassphraseFile string `placeholder:"FILE" help:"Read the recovery passphrase from this file: its first line, or all of a binary key file. Default: ask on the terminal, or read standard input if that is not one."`
}

// read returns the passphrase's possible spellings.
func (p *DiskPassphrase) read(ctx context.Context, std *cli.Streams) ([][]byte, error) {
	if p.PassphraseFile != "" && p.PassphraseFile != standardStream {
		return cli.Interruptible(ctx, p.readFile)
	}
	if isTerminalStream(std.In) {
		return askDiskPassphrase(ctx, std)
	}
	spellings, err := cli.Interruptible(ctx, func() ([][]byte, error) { return luks.ReadPassphrase(std.In) })
	if err != nil {
		return nil, fmt.Errorf("reading the recovery passphrase from standard input: %w\nRun the command on a terminal, or pass --passphrase-file", err)
	}
	return spellings, nil
}

func (p *DiskPassphrase) readFile() ([][]byte, error) {
	f, err := os.Open(p.PassphraseFile)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	spellings, err := luks.ReadPassphrase(f)
	if err != nil {
		return nil, fmt.Errorf("reading the recovery passphrase from %s: %w", p.PassphraseFile, err)
	}
	return spellings, nil
}

func askDiskPassphrase(ctx context.Context, std *cli.Streams) ([][]byte, error) {
	typed, err := std.PromptHidden(ctx, "Recovery passphrase: ")
	if err != nil {
		return nil, err
	}
	if len(typed) == 0 {
		return nil, errors.New("no passphrase was entered")
	}
	return [][]byte{typed}, nil
}
