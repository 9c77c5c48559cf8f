package commands

import (
	"github.com/alecthomas/kong"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

// commandTree is the whole command line.
type commandTree = clientTree

// Arguments returns the arguments for Run, given the program's name and arguments.
func Arguments(argv []string) []string { return argv[1:] }

func systemOverview() string { return clientOverview }

// limitToSystem refuses the commands and flags that Windows lacks, and marks them in the advice of the others.
func limitToSystem(args []string, std *cli.Streams) error {
	if err := refuseOutsideClient(args); err != nil {
		return err
	}
	std.Err = adviceMarker{std.Err}
	return nil
}

func systemOptions(cli.Process) []kong.Option { return []kong.Option{kong.PostBuild(hideLinuxFlags)} }

// There is no node, and so there are no settings.

func settingFlags() map[string]bool                            { return nil }
func letServerParseAgain(*kong.Context, []string, cli.Process) {}
