package nodecmd

import (
	"cmp"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/server/config"
)

// nodeLabel returns what a message calls the local node: its name on a terminal, and otherwise its ID.
func nodeLabel(std *cli.Streams, c *config.Config, id string) string {
	if !std.OnTerminal() {
		return id
	}
	return cmp.Or(c.NodeName(), id)
}
