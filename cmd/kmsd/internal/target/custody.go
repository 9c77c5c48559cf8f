package target

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// Custody is Admin for a custody call that is signed if there are credentials. At the admin socket it needs
// none, unless it has --profile: that may be meant for another cluster, and only a signature would show the mistake.
type Custody struct {
	Admin
	NoSignRequest bool `help:"At the admin socket, ignore the credentials in the environment and in the AWS configuration. The audit log then shows the local user."`
}

func (c *Custody) prepare(ctx context.Context, std *cli.Streams, parsed *kong.Context) (*Admin, error) {
	isOnNode := HasNode(std, c.Data) || std.CanSee(c.socket(std)) // elsewhere, missing credentials get the advice to name an endpoint
	c.mayOmitSignature = c.NoSignRequest || (isOnNode && c.Profile == "")
	c.isCustody = true
	c.ignoresCredentials = c.NoSignRequest
	admin, err := c.Admin.prepare(ctx, std, parsed)
	if err == nil && c.NoSignRequest && (c.HasEndpoint() || c.Profile != "") {
		err = cli.Usagef("--no-sign-request works only at a node's admin socket, not with an endpoint or --profile")
	}
	return admin, err
}

// explainCustody adds the next step to the error of a custody call that needs the admin socket, or that has
// failed there because of credentials that are meant for something else, such as a bucket.
func (a *Admin) explainCustody(args []string, err error) error {
	failure, called := errors.AsType[*adminclient.Error](err)
	if called && failure.NeedsSocket() {
		where := "a node"
		if a.reach.Has(Node) {
			where = "the node itself"
		}
		run := "run: sudo"
		if !a.isCustody && !a.reach.Has(Unsigned) {
			run = "with your credentials in the environment, run: sudo --preserve-env=AWS_ACCESS_KEY_ID,AWS_SECRET_ACCESS_KEY,AWS_SESSION_TOKEN"
		}
		advised := fmt.Sprintf("%s On %s, %s kmsd %s", safetext.Line(failure.Message), where, run, withoutServerFlags(args))
		text := strings.Replace(err.Error(), failure.Error(), advised, 1)
		return &cli.ExitError{Code: cli.ExitRefused, Err: errors.New(text)}
	}
	_, unusable := errors.AsType[configError](err)
	rejected := called && slices.Contains(credentialCodes, failure.Code)
	if a.mayOmitSignature && !a.HasEndpoint() && (unusable || rejected) {
		return fmt.Errorf("%w\nAt the admin socket, this command needs no credentials. To ignore those that it has found, add --no-sign-request", err)
	}
	return err
}

// withoutServerFlags returns a command line without the flags of Server, quoted for a shell.
func withoutServerFlags(args []string) string {
	var kept []string
	for i := 0; i < len(args); i++ {
		name, _, hasValue := strings.Cut(args[i], "=")
		switch {
		case name != "--endpoint" && name != "--profile" && name != "--ca-bundle":
			kept = append(kept, safetext.ShellWord(args[i]))
		case !hasValue:
			i++
		}
	}
	return strings.Join(kept, " ")
}
