package nodecmd

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/backupfile"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/machine"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/server/config"
)

// Setup is "kmsd setup". Each step checks whether it has been done, so a second run continues where
// the first one stopped.
type Setup struct {
	Init            bool          `xor:"action" help:"Create a new cluster. Use it on the first node only."`
	Join            []string      `xor:"action" placeholder:"HOST:PORT" help:"Join the cluster that has members at these cluster addresses."`
	Reseal          bool          `xor:"action" help:"Repair a node that uses --seal tpm. If the TPM no longer unseals it, unseal it with the spare seal, or with the root key in --from-backup, and create a new credential. Otherwise, replace the spare passphrase."`
	Token           string        `env:"KMSD_TOKEN" placeholder:"TOKEN" help:"The join token, or - to read it from standard input, which keeps it out of the process list. Default: ask for it."`
	NonVoter        bool          `help:"With --join, never promote this node to a voter. Use it in the second of two sites."`
	Account         string        `placeholder:"ID" help:"With --init, the 12-digit ID of the operator account. Default: random."`
	Regions         []string      `placeholder:"NAME,…" help:"With --init, the Regions in which KMS is served. Default: all."`
	Nodes           int           `default:"3" enum:"1,3,5" help:"The number of nodes that the cluster will have: 1, 3 or 5. --init prints a command line for each of the others."`
	SparePassphrase string        `placeholder:"FILE" help:"With --reseal, the file that contains the spare passphrase, or - for standard input. Default: ask for it."`
	ConfigPath      string        `name:"config" creates:"" env:"KMSD_CONFIG" default:"/etc/kmsd/kmsd.yaml" placeholder:"FILE" help:"The configuration file. It is created from the settings that you pass as flags or variables, and never changed if it exists. In addition to the usual seals, --seal accepts tpm, which is the default on a machine with a TPM."`
	User            string        `default:"kmsd" placeholder:"NAME" help:"The user that the server runs as, and that owns its files. It is created if it is missing."`
	UnitDir         string        `default:"/etc/systemd/system" placeholder:"DIR" help:"Where to create the systemd unit's drop-in directory."`
	NoStart         bool          `help:"Do not enable or start the systemd unit."`
	Wait            time.Duration `default:"2m" help:"How long to wait for the cluster to respond, and for the node to become ready."`
	restoreFlags
	backupfile.SplitFlags
	Config config.Config `embed:""`
}

// Validate checks the rules that do not depend on the machine.
func (c *Setup) Validate() error {
	switch {
	case c.Wait <= 0:
		return errors.New("--wait must be longer than 0s")
	case c.ConfigPath == "":
		return errors.New("--config must name a file")
	case len(c.Join) > 0 && (c.Account != "" || len(c.Regions) > 0):
		return errors.New("--account and --regions cannot be used with --join")
	case c.Splits() && (len(c.Join) > 0 || c.Reseal):
		return errors.New("--holder requires --init")
	case c.NonVoter && len(c.Join) == 0:
		return errors.New("--non-voter requires --join")
	case c.restores() && !c.Init && !c.Reseal:
		return errors.New("--from-backup requires --init or --reseal")
	case c.SparePassphrase != "" && !c.Reseal:
		return errors.New("--spare-passphrase requires --reseal")
	}
	for _, addr := range c.Join {
		if err := config.CheckAdvertised("--join", addr); err != nil {
			return err
		}
	}
	return c.restoreFlags.validate(c.Account != "" || len(c.Regions) > 0, &c.SplitFlags)
}

// A setupRun is one run of "kmsd setup".
type setupRun struct {
	*Setup
	std    *cli.Streams
	host   machine.Host
	unit   machine.Unit
	hasTPM bool
	user   *machine.User
	// service opens the seals and buckets, through env.
	service *machine.Service
	env     *config.Environment

	clusterID string             // empty until the data directory contains a node
	chosen    config.Config      // Config before it was finalized: the contents of the file
	inherited []string           // the flags that other nodes should get too
	backup    *backupfile.Backup // nil unless the cluster is created from a backup
	asked     bool               // whether the operator has answered a question
	invited   bool               // whether command lines with tokens have been printed
}

// Run sets up the node.
func (c *Setup) Run(ctx context.Context, std *cli.Streams) (err error) {
	s := &setupRun{Setup: c, std: std, host: machine.NewHost(std.Getenv("PATH"))}
	if c.ConfigPath, err = filepath.Abs(c.ConfigPath); err != nil {
		return err
	}
	if err := s.plan(ctx); err != nil {
		return usageError(err)
	}
	if err := s.findService(ctx); err != nil {
		return err
	}
	for _, flaw := range s.service.Flaws() {
		fmt.Fprintln(std.Err, "Warning:", flaw)
	}
	unlock, err := machine.Lock(filepath.Dir(c.ConfigPath))
	if err != nil {
		return err
	}
	err = s.apply(ctx)
	return errors.Join(err, unlock())
}

// apply carries out the plan. The configuration is written after everything has been checked, so that a
// mistyped flag can simply be corrected, and before the node is created, so that no node lacks one.
func (s *setupRun) apply(ctx context.Context) error {
	if id, _ := cluster.IDOf(s.Config.Data); id != s.clusterID { // the plan was made without the lock
		return errors.New("another command has just changed the data directory: run this one again")
	}
	steps := []func(context.Context) error{
		s.makeDirectories, s.prepareSeal, s.checkSettings, s.writeConfig,
		s.createNode, s.writeDropIns, s.start,
	}
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// say prints progress, whose loss does no harm.
func (s *setupRun) say(format string, args ...any) { _ = s.std.Printf(format+"\n", args...) }

// again returns the command that continues the setup of this node.
func (s *setupRun) again() string {
	if s.ConfigPath == defaultConfigPath {
		return "sudo kmsd setup"
	}
	return fmt.Sprintf("sudo kmsd setup --config %s", safetext.ShellWord(s.ConfigPath))
}
