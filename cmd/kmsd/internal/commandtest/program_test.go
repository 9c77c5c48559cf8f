package commandtest

import (
	"io"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/commands"
)

// The tests reach the program through these functions.
var (
	run          = commands.Run
	commandModel = commands.Model
)

// parse parses a command line without running it.
func parse(t *testing.T, args ...string) (*kong.Context, error) {
	return commands.ParserFor(args, newMachine(t).process(io.Discard, io.Discard)).Parse(args)
}
