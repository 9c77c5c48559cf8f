package valuecmd

import (
	"context"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

func (*Run) supervise(context.Context, *cli.Streams, *watcher, programValues) error {
	return cli.Usagef("--watch and --file-dir need Linux or WSL")
}
