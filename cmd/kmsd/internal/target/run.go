package target

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"syscall"

	"github.com/alecthomas/kong"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// An adminCommand finds its target before it runs. Commands get that from Admin, AdminRemote or Local.
type adminCommand interface {
	// prepare finds the target, and returns the Admin that calls it, also after an error.
	prepare(context.Context, *cli.Streams, *kong.Context) (*Admin, error)
}

// Run runs the selected command. For a command that uses the admin API, it first finds the target, and
// afterward gives the error of a call its exit code.
func Run(ctx context.Context, std *cli.Streams, parsed *kong.Context) error {
	command, ok := selected(parsed).(interface{ serverFlags() *Server })
	if !ok {
		_, err := run(ctx, std, parsed)
		return err
	}
	std.AsksForMFA = hasTwoSides(parsed)
	server := command.serverFlags()
	std.Target = server.Flags(std)
	admin, err := run(ctx, std, parsed)
	if explained := server.explainVariables(ctx, std, parsed, admin, err); explained != nil {
		return explained
	}
	return server.offerLogins(ctx, std, parsed, admin, err)
}

// run runs the command, and returns its Admin if it has one.
func run(ctx context.Context, std *cli.Streams, parsed *kong.Context) (*Admin, error) {
	command, ok := selected(parsed).(adminCommand)
	if !ok {
		return nil, parsed.Run(std)
	}
	admin, err := command.prepare(ctx, std, parsed)
	if err == nil {
		err = parsed.Run(std)
	}
	return admin, admin.explain(admin.explainCustody(parsed.Args, err))
}

func selected(parsed *kong.Context) any { return parsed.Selected().Target.Addr().Interface() }

// explain gives the error of a call its exit code, unless the command has chosen one.
func (a *Admin) explain(err error) error {
	_, decided := errors.AsType[*cli.ExitError](err)
	failure, called := errors.AsType[*adminclient.Error](err)
	switch {
	case decided:
		return err
	case errors.Is(err, adminclient.ErrNoCredentials) && a.reach.Has(Account):
		return NeedsCredentials(err, "this command needs your credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE")
	case errors.Is(err, adminclient.ErrNoCredentials):
		return &cli.ExitError{Code: cli.ExitUsage, Err: err}
	case !called:
		return err
	case failure.Outcome == adminclient.Refused:
		return &cli.ExitError{Code: cli.ExitRefused, Err: err}
	case failure.Outcome == adminclient.Unknown:
		return &cli.ExitError{Code: cli.ExitUnknown, Err: err}
	}
	if failure.Code == awstypes.CodeServiceUnavailable {
		return fmt.Errorf("%w\nIf this lasts, run kmsd doctor on a node", err)
	}
	isStopped := errors.Is(failure, fs.ErrNotExist) || errors.Is(failure, syscall.ECONNREFUSED)
	if isStopped && !a.HasEndpoint() {
		return a.explainNoServer(err)
	}
	return err
}

// NeedsCredentials rewords adminclient.ErrNoCredentials for a command that needs other credentials than the
// operator's. It keeps the cause, so that the user's logins are offered.
func NeedsCredentials(err error, text string) error {
	text = strings.Replace(err.Error(), adminclient.ErrNoCredentials.Error(), text, 1)
	return &cli.ExitError{Code: cli.ExitUsage, Err: cli.Summaryf(err, "%s", text)}
}

func (a *Admin) explainNoServer(err error) error {
	if a.socketOnly {
		return fmt.Errorf("no server is running in %s: start it, or specify its data directory with --data: %w", a.Data, err)
	}
	if a.ignored != "" {
		err = fmt.Errorf("%w\nCommands that change the cluster or name a local node ignore the endpoint from %s", err, a.ignored)
	}
	if a.loginUnused {
		err = fmt.Errorf("%w\nFor the cluster that you logged in to, pass --profile %s", err, kmsclient.LoginProfile)
	}
	return fmt.Errorf("no server is running in %s: specify its data directory with --data, or a remote node with --endpoint: %w", a.Data, err)
}
