// Package doctorcmd is kmsd doctor, which checks a machine, a cluster or a backup.
//
// Trust: it prints what nodes report only as text. With a recovery identity and a backup, the process
// holds every key of the cluster, in memory only.
package doctorcmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/alecthomas/kong"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/admincmd"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/backupfile"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/settings"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/server/doctor"
)

// Doctor is "kmsd doctor".
type Doctor struct {
	ConfigFile    string `name:"config" env:"KMSD_CONFIG" fallback:"/etc/kmsd/kmsd.yaml" placeholder:"FILE" help:"Read the node's settings from this YAML file. Default: /etc/kmsd/kmsd.yaml, if it is readable."`
	target.Server `set:"endpointHelp=Check the cluster at this URL instead of this machine. Default without a node or its settings: the selected profile's endpoint_url. Requests are signed with the operator account's credentials, as for kmsd status."`
	Backup        string `placeholder:"FILE" help:"Prove that this backup restores, in memory. Requires --recovery-identity. Without --endpoint, nothing else is checked. Default with --recovery-identity: a new backup from --endpoint."`
	backupfile.RecoveryFlags
	Gone    []string `enum:"nodes,all,seal" placeholder:"nodes|all|seal" help:"Say what is lost for good: the nodes that do not answer, all nodes, or the seal that does not open. Without it, the advice is to bring them back."`
	Bundle  string   `placeholder:"FILE" help:"Also write a support bundle, a JSON file without secrets. The file must not exist."`
	Strict  bool     `help:"Also exit with code 1 after a warning, or a check that could not be made."`
	Verbose bool     `help:"On a terminal, also print each check that passed."`
	JSON    bool     `help:"Print JSON."`

	Config config.Config `embed:""`
}

// Reach implements target.Command.
func (*Doctor) Reach() target.Reach { return target.Cluster | target.Unsigned }

// Validate leaves the node's settings to the checks, because a machine may not have any yet.
func (c *Doctor) Validate() error {
	proves := len(c.RecoveryIdentity) > 0
	switch {
	case c.Backup != "" && !proves:
		return errors.New("--backup requires --recovery-identity")
	case proves && c.Backup == "" && !c.HasEndpoint():
		return errors.New("--recovery-identity requires --backup or --endpoint: use it on a workstation, not on a node")
	}
	return nil
}

// Run runs the checks and prints their findings.
func (c *Doctor) Run(ctx context.Context, std *cli.Streams, parsed *kong.Context) error {
	if err := c.locate(ctx, std, parsed); err != nil {
		return err
	}
	c.Config.SetEnvironment(settings.Environment(std))
	for _, warning := range c.Config.FileWarnings() {
		fmt.Fprintln(std.Err, "kmsd: warning:", warning)
	}
	keys, err := c.Keys()
	if err != nil {
		return &cli.ExitError{Code: cli.ExitUsage, Err: err}
	}
	bundleFile, err := c.createBundle(std) // before root's privileges are dropped
	if err != nil {
		return &cli.ExitError{Code: cli.ExitUsage, Err: err}
	}
	e := &examination{Doctor: c, std: std, keys: keys}
	err = e.run(ctx)
	e.report.finish()
	e.report.conclude(e.situation())
	if bundleFile != nil {
		err = errors.Join(err, e.writeBundle(bundleFile))
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if printErr := e.printReport(); printErr != nil {
		return printErr
	}
	if err != nil {
		return err
	}
	return e.report.verdict(c.Strict)
}

func (c *Doctor) createBundle(std *cli.Streams) (*os.File, error) {
	if c.Bundle == "" {
		return nil, nil
	}
	f, err := os.OpenFile(c.Bundle, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, fmt.Errorf("--bundle: %w", err)
	}
	cli.GiveToCaller(f, std.Getenv)
	return f, nil
}

// An examination is one run of the command.
type examination struct {
	*Doctor
	std    *cli.Streams
	keys   *backupfile.Keys
	report Report
	// start is set once the node's settings have passed validation.
	start *server.StartCheck
	// hasEnvironment is set if the service's environment file was loaded.
	hasEnvironment bool
	// environmentErr is set if the service's environment file exists but could not be loaded.
	environmentErr error
	cluster        clusterState
	// stray has the files in a data directory without a node.
	stray []string

	// These describe a machine whose node does not serve. contact is the cluster address of a member that
	// accepts connections, and backupDir is backup.dir if it has automatic backups.
	state     nodeState
	contact   string
	backupDir string
}

// run returns an error only if it decides the exit code. All problems are in the report.
func (e *examination) run(ctx context.Context) (err error) {
	switch {
	case e.HasEndpoint():
		err = e.checkEndpoint(ctx)
	case e.Backup == "":
		err = e.checkMachine(ctx)
	}
	if len(e.RecoveryIdentity) > 0 {
		e.proveRestore(ctx)
	} else if e.HasEndpoint() {
		e.add(doctor.Restore.Skip("no backup was restored, because that needs the recovery identity", nil, fixProve))
	}
	return err
}

func (e *examination) printReport() error {
	switch {
	case e.JSON:
		return e.std.JSON(&e.report)
	case e.std.OnTerminal():
		s := screen{width: e.std.Width(), names: admincmd.NamesOf(e.cluster.members), verbose: e.Verbose}
		return s.print(e.std.Out, &e.report)
	}
	return e.report.print(e.std.Out)
}

// add adds results that concern no particular member.
func (e *examination) add(results ...doctor.Result) { e.report.add("", results...) }

func (e *examination) now() time.Time {
	if e.std.Clock != nil {
		return e.std.Clock.Wall()
	}
	return time.Now()
}
