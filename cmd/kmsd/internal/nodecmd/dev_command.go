package nodecmd

import (
	"cmp"
	"context"
	"errors"
	"os"
	"os/exec"
	"slices"

	"github.com/alecthomas/kong"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/child"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/server"
)

func (d *Dev) checkCommand() error {
	switch {
	case len(d.Command) == 0:
	case d.Command[0] != "--" || len(d.Command) == 1:
		return errors.New("a command must follow --, as in: kmsd dev -- make test")
	case d.EnvFile != "":
		return errors.New("--env-file cannot be used with a command, which gets the variables in its environment")
	}
	return nil
}

// AfterApply changes the defaults for a command, so that it starts soon and shares nothing with other runs.
func (d *Dev) AfterApply(line *kong.Context) error {
	if len(d.Command) == 0 {
		return nil
	}
	given := func(name string) bool {
		return slices.ContainsFunc(line.Path, func(p *kong.Path) bool { return p.Flag != nil && p.Flag.Name == name })
	}
	if !given("listen") {
		d.Listen = "127.0.0.1:0"
	}
	if !given("nodes") && d.Data == "" {
		d.Nodes = 1
	}
	if !given("socket") {
		d.Socket = ""
	}
	return nil
}

// runCommand runs the cluster until the command exits. It handles signals itself instead of ending with
// ctx, because an interrupted command may need the cluster to clean up.
func (d *Dev) runCommand(ctx context.Context, std *cli.Streams) error {
	starting, signals := relaySignals(context.WithoutCancel(ctx))
	defer signals.stop()
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	var outcome error
	err := d.withCluster(starting, std, func(c *server.DevCluster) error {
		defer c.Watch(starting, std.PrintError)()
		outcome = d.execute(c, std, signals)
		return nil
	})
	if outcome = cmp.Or(outcome, context.Cause(starting)); outcome != nil && err != nil {
		std.PrintError(err)
	}
	return cmp.Or(outcome, err)
}

func (d *Dev) execute(c *server.DevCluster, std *cli.Streams, signals *signalRelay) error {
	empty, err := os.MkdirTemp("", "kmsd-dev-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(empty)
	cmd := exec.Command(d.Command[1], d.Command[2:]...)
	cmd.Env, cmd.Stdin, cmd.Stdout, cmd.Stderr = d.commandEnvironment(c, std, empty), std.In, std.Raw, std.RawErr
	defer child.EndWithParent(cmd)()
	if err := signals.start(cmd); err != nil {
		return err
	}
	return child.Wait(cmd)
}
