//go:build unix

package commands

import (
	"github.com/alecthomas/kong"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/admincmd"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/encryptcmd"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/nodecmd"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/settings"
	"github.com/kmsd/kmsd/server/config"
)

// Arguments returns the arguments for Run, given the program's name and arguments.
func Arguments(argv []string) []string { return encryptcmd.Arguments(argv) }

func systemOverview() string { return overview }

// limitToSystem refuses nothing, because commandTree has all commands.
func limitToSystem([]string, *cli.Streams) error { return nil }

// systemOptions returns the parser's options for the settings of nodes and of the cluster.
func systemOptions(p cli.Process) []kong.Option {
	return append(settings.FlagSources(p.LookupEnv), kong.Vars{"settingsHelp": admincmd.SettingsHelp()})
}

// settingFlags has the flags of a node's settings.
func settingFlags() map[string]bool {
	isSetting := map[string]bool{}
	for _, s := range config.Settings() {
		isSetting[s.Flag] = true
	}
	return isSetting
}

// letServerParseAgain lets kmsd server find out which settings its next start would get.
func letServerParseAgain(command *kong.Context, args []string, p cli.Process) {
	serverOf := func(parsed *kong.Context) *nodecmd.Server {
		server, _ := parsed.Selected().Target.Addr().Interface().(*nodecmd.Server)
		return server
	}
	server := serverOf(command)
	if server == nil {
		return
	}
	server.SetParser(func() (*nodecmd.Server, error) {
		again, err := parseArguments(ParserFor(args, p), args)
		if err != nil {
			return nil, err
		}
		return serverOf(again), nil
	})
}
