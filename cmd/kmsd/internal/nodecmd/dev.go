package nodecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/seed"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/sys/harden"
	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/server/config"
)

// Dev is "kmsd dev".
type Dev struct {
	Command []string `arg:"" optional:"" passthrough:"partial" help:"A command to run against the cluster, after --. kmsd then stops, and returns the command's exit code."`

	Nodes    int    `default:"3" help:"Number of nodes: 1, 3 or 5. With a command and without --data, the default is 1."`
	Listen   string `default:"127.0.0.1:9400" help:"Listen address of the first node's API. Each further node uses the next port. With port 0, the kernel chooses all ports, which is the default with a command."`
	Data     string `placeholder:"DIR" help:"Store the cluster's data in this directory. Without it, all data is discarded when the process exits."`
	Account  string `default:"123456789012" help:"The 12-digit account ID."`
	Region   string `default:"us-east-1" help:"The Region in the printed environment variables. All Regions are served."`
	Demo     bool   `help:"Add sample teams, people, applications, keys and calls, so that the console has something to show. Samples that exist are left unchanged."`
	Seed     string `placeholder:"FILE" help:"Create the users, roles, keys, aliases, secrets and parameters of this YAML file, with the same IDs and key material in every run. Those that exist are left unchanged."`
	EnvFile  string `placeholder:"FILE" help:"Write the printed environment variables to this file when the cluster is ready, one export per line. A file with other content is refused."`
	JSON     bool   `help:"Print the environment variables as a JSON object."`
	LogLevel string `default:"error" enum:"debug,info,warn,error" help:"Minimum log level: debug, info, warn or error. warn also shows Raft's records, and info the nodes' metrics addresses."`

	Expose          bool   `help:"Allow --listen and --kmip-listen to name an address other than loopback, as is needed in a container. The API is plain HTTP."`
	TestCredentials bool   `help:"Use the public root credential kmsdtestaccesskey with the secret kmsdtestsecretkey, instead of a random one."`
	Socket          string `env:"KMSD_DEV_SOCKET" placeholder:"PATH" help:"Create the first node's admin socket at this path. The container image sets it, so that kmsd status works there."`

	// Console has its own variables, because those of a server on this host must not affect dev.
	Console config.Console `embed:"" prefix:"console-" envprefix:"KMSD_DEV_CONSOLE_"`

	KMIPListen string   `name:"kmip-listen" placeholder:"HOST:PORT" help:"Listen address of the first node's KMIP listener, usually 127.0.0.1:5696. Each further node uses the next port. Default: none."`
	KMIPName   []string `name:"kmip-name" placeholder:"NAME" help:"Host names by which KMIP clients connect, besides localhost and the host of --kmip-listen."`

	// The root credential, which Run reads from variables. It is random if these are empty.
	accessKeyID, secretAccessKey string
}

// Validate checks the rules that need more than one flag.
func (d *Dev) Validate() error {
	host, port, err := net.SplitHostPort(d.Listen)
	switch {
	case d.Nodes != 1 && d.Nodes != 3 && d.Nodes != 5:
		return errors.New("--nodes must be 1, 3 or 5")
	case err != nil:
		return fmt.Errorf("--listen: %w", err)
	case !isLoopback(host) && !d.Expose:
		return errors.New("--listen must be a loopback address unless you add --expose: dev serves plain HTTP")
	case d.Socket != "" && isNodeDir(filepath.Dir(d.Socket)):
		return fmt.Errorf("--socket: %s is a server's data directory, which kmsd dev must not use", filepath.Dir(d.Socket))
	case !awstypes.ValidAccount(d.Account):
		return errors.New("--account must be 12 digits")
	case !awstypes.ValidRegion(d.Region):
		return errors.New("--region is not a valid Region name")
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || int(n)+d.Nodes > 65536 {
		return errors.New("--listen: the port must be a number, and the last node's port must not exceed 65535")
	}
	return errors.Join(d.Console.Check(), d.checkKMIP(), d.checkCommand())
}

// readCredential reads the root credential. It has no flags, which would show the secret to other users.
func (d *Dev) readCredential(getenv func(string) string) error {
	d.accessKeyID = getenv("KMSD_ROOT_ACCESS_KEY_ID")
	d.secretAccessKey = getenv("KMSD_ROOT_SECRET_ACCESS_KEY")
	switch {
	case d.TestCredentials && d.accessKeyID+d.secretAccessKey != "":
		return cli.Usagef("--test-credentials cannot be used with KMSD_ROOT_ACCESS_KEY_ID or KMSD_ROOT_SECRET_ACCESS_KEY")
	case (d.accessKeyID == "") != (d.secretAccessKey == ""):
		return cli.Usagef("KMSD_ROOT_ACCESS_KEY_ID and KMSD_ROOT_SECRET_ACCESS_KEY must be set together")
	case d.accessKeyID != "" && !seed.ValidAccessKeyID(d.accessKeyID):
		return cli.Usagef("KMSD_ROOT_ACCESS_KEY_ID %s", seed.AccessKeyIDRule)
	}
	return nil
}

func (d *Dev) checkKMIP() error {
	if d.KMIPListen == "" {
		return nil
	}
	host, port, _ := net.SplitHostPort(d.KMIPListen)
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || int(n)+d.Nodes > 65536 {
		return errors.New("--kmip-listen must be HOST:PORT, and the last node's port must not exceed 65535")
	}
	if !isLoopback(host) && !d.Expose {
		return errors.New("--kmip-listen must be a loopback address unless you add --expose")
	}
	return nil
}

func isLoopback(host string) bool {
	ip := net.ParseIP(host)
	return host == "localhost" || (ip != nil && ip.IsLoopback())
}

func isNodeDir(dir string) bool {
	_, err := os.Lstat(filepath.Join(dir, "node.json"))
	return err == nil
}

// warnIfExposed prints a warning if other machines may reach a listener.
func (d *Dev) warnIfExposed(std *cli.Streams, root server.Credential) {
	if host, _, err := net.SplitHostPort(d.KMIPListen); err == nil && !isLoopback(host) {
		fmt.Fprintf(std.Err, "WARNING: kmsd dev serves KMIP on %s. Never use it for real keys or secrets.\n", d.KMIPListen)
	}
	if host, _, _ := net.SplitHostPort(d.Listen); isLoopback(host) { // checked by Validate
		return
	}
	risk := "Anyone on the network path can read the traffic"
	if root.IsPublic() {
		risk = "Anyone who can connect has full access with the public test credentials"
	}
	fmt.Fprintf(std.Err, "WARNING: kmsd dev listens on %s over plain HTTP. %s. Never use it for real keys or secrets.\n", d.Listen, risk)
}

// Run runs the cluster until ctx is canceled, or until the command exits if there is one.
func (d *Dev) Run(ctx context.Context, std *cli.Streams) error {
	if err := d.readCredential(std.Getenv); err != nil {
		return err
	}
	if err := d.checkEnvFile(); err != nil {
		return err
	}
	log := config.Log{Level: d.LogLevel}
	std.QueueLog(log.Handler)
	harden.AbortOnPanic()
	std.ControlCollector(func() { tuneGC(std.Getenv) })
	if len(d.Command) > 0 {
		return d.runCommand(ctx, std)
	}
	return d.withCluster(ctx, std, func(c *server.DevCluster) error { return d.serve(ctx, c, std) })
}

// withCluster starts and fills the cluster, calls use unless ctx is canceled by then, and stops the cluster.
func (d *Dev) withCluster(ctx context.Context, std *cli.Streams, use func(*server.DevCluster) error) error {
	cfg := &server.DevConfig{
		Nodes: d.Nodes, Listen: d.Listen, Data: d.Data, Account: d.Account, KMIPListen: d.KMIPListen, KMIPNames: d.KMIPName,
		AccessKeyID: d.accessKeyID, SecretAccessKey: d.secretAccessKey, DroppedLogLines: std.Queue.Dropped,
		Host: clusterHost(std), Clock: std.Clock, Console: d.Console, Socket: d.Socket,
	}
	if d.TestCredentials {
		cfg.AccessKeyID, cfg.SecretAccessKey = server.TestAccessKeyID, server.TestSecretAccessKey
	}
	seeding, err := d.readSeed(cfg)
	if err != nil {
		return err
	}
	c, err := server.StartDev(ctx, cfg, d.logger(std))
	if err != nil && ctx.Err() != nil {
		return nil // interrupted before it was ready; StartDev has stopped the nodes
	}
	if err != nil {
		return withExitCode(err)
	}
	d.warnIfExposed(std, c.Root)
	err = d.prepare(ctx, c, seeding, std)
	if err == nil && ctx.Err() == nil {
		err = use(c)
	}
	stopping, cancel := context.WithTimeout(context.WithoutCancel(ctx), server.DevStopTimeout)
	defer cancel()
	return errors.Join(withExitCode(err), c.Stop(stopping))
}

// prepare fills the cluster.
func (d *Dev) prepare(ctx context.Context, c *server.DevCluster, s *seeding, std *cli.Streams) error {
	if err := s.apply(ctx, c, std); err != nil && ctx.Err() == nil {
		return err
	}
	if err := d.fill(ctx, c, std); err != nil && ctx.Err() == nil {
		return err
	}
	s.done.Store(ctx.Err() == nil)
	return nil
}

// serve announces the cluster and waits. The hints go to standard error, because a shell
// may evaluate standard output.
func (d *Dev) serve(ctx context.Context, c *server.DevCluster, std *cli.Streams) error {
	hint := signalHint(c) + d.consoleHint(ctx, c, std)
	if ctx.Err() != nil {
		return nil // stopped before it was ready
	}
	if err := d.Announce(ctx, c, std); err != nil {
		return err
	}
	_, _ = io.WriteString(std.Err, hint) // like a log line, it may be lost
	return stopNodesOnSignal(ctx, c, std)
}

// Announce waits until every node is ready and prints how to reach the cluster. The
// environment file is renamed into place: once the new one exists, it is complete and the
// cluster is ready.
func (d *Dev) Announce(ctx context.Context, c *server.DevCluster, std *cli.Streams) error {
	starting, cancel := context.WithTimeout(ctx, server.DevStartTimeout)
	defer cancel()
	if err := c.WaitReady(starting); err != nil {
		if ctx.Err() != nil {
			return nil // stopped before it was ready
		}
		return err
	}
	env := "export " + strings.Join(d.quotedVariables(c), " ") + "\n"
	if d.EnvFile != "" {
		if err := d.writeEnvFile(d.quotedVariables(c)); err != nil {
			return fmt.Errorf("writing the environment file: %w", err)
		}
	}
	if !c.Root.IsPublic() {
		std.ProtectOutput()
	}
	if d.JSON {
		values := map[string]string{}
		for _, variable := range d.variables(c) {
			name, value, _ := strings.Cut(variable, "=")
			values[name] = value
		}
		return std.JSON(values)
	}
	program, _ := os.Executable() // after an error, the line is left out
	env += pathLine(program)
	if std.OnTerminal() {
		return d.greet(std, env)
	}
	_, err := fmt.Fprint(std.Out, env)
	return err
}
