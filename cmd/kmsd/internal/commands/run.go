package commands

import (
	"context"
	"slices"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
)

// servers are the commands that serve, or run a program. A second signal must not end them, because a supervisor may
// send one during their orderly stop.
var servers = []string{"server", "dev", "kubernetes run", "k8s-plugin", "disk serve", "ssh-agent", "pkcs11-agent", "run", "run-child"}

// Run parses the arguments, runs the command until it finishes or ctx is canceled, and returns the
// exit code.
func Run(ctx context.Context, args []string, p cli.Process) (code int) {
	if slices.Equal(args, []string{"--version"}) { // the conventional spelling
		args = []string{"version"}
	}
	std := cli.NewStreams(p)
	std.Interrupt = ctx
	std.Run = Run
	if err := limitToSystem(args, std); err != nil {
		std.PrintError(err)
		return cli.ExitUsage
	}
	defer func() {
		if r := recover(); r != nil {
			if r != errHelp {
				panic(r)
			}
			code = cli.ExitOK
		}
	}()
	parser := ParserFor(args, p)
	command, err := parseArguments(parser, args)
	if err != nil {
		std.PrintError(withExample(commandIn(parser.Model.Node, args), err))
		return cli.ExitUsage
	}
	warnOfEmptyTargets(command, std)
	// A change must clean up and say what it has done. A listing ends silently, as in "kmsd key list | head".
	if p.SurviveClosedPipe != nil && effectOf(command) != reading && !isDryRun(command) {
		p.SurviveClosedPipe()
	}
	path := command.Selected().Path()
	handlesSignals := slices.Contains(servers, path) || path == "secret edit" // which must remove its file
	if p.KeepCatchingSignals != nil && handlesSignals {
		p.KeepCatchingSignals()
	}
	command.BindTo(ctx, (*context.Context)(nil))
	letServerParseAgain(command, args, p)
	defer std.Flush()
	if err := target.Run(ctx, std, command); err != nil {
		advised := adviseList(command, nameRefusedFlag(command, err))
		if needsExample(advised) {
			advised = withExample(command.Selected(), advised)
		}
		std.PrintError(advised)
		return cli.ExitCode(err)
	}
	return cli.ExitOK
}
