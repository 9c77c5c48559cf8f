package nodecmd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/goccy/go-yaml"
	"golang.org/x/sys/unix"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/machine"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/server/doctor"
)

// ConfigCheck is "kmsd config check".
type ConfigCheck struct {
	cli.ConfigFile
	Config config.Config `embed:""`
	JSON   bool          `help:"Print JSON."`
}

// Validate checks the configuration.
func (c *ConfigCheck) Validate() error { return c.Config.Finalize() }

// Run prints the configuration.
func (c *ConfigCheck) Run(ctx context.Context, std *cli.Streams) error {
	for _, warning := range c.Config.FileWarnings() {
		fmt.Fprintln(std.Err, "Warning:", warning)
	}
	service := machine.FindService(std, c.ConfigFile.Config, c.Config.Data, machine.Checker)
	env, err := service.EnvironmentFor(ctx, c.Config.Seal, c.Config.SealSpare)
	c.Config.SetEnvironment(env)
	serviceErr := machine.CredentialError(err)
	if err := service.FileError(); !errors.Is(err, fs.ErrPermission) { // the caller may have passed the variables
		serviceErr = errors.Join(serviceErr, err)
	}
	for _, flaw := range service.Flaws() {
		fmt.Fprintln(std.Err, "Warning:", flaw)
	}
	if err := c.becomeNodeUser(std); err != nil {
		return err
	}
	check := server.CheckStart(ctx, &c.Config, wallTime(std))
	defer check.HSMs.Close()
	if err := check.Err(server.StartInvalid); err != nil {
		return &cli.ExitError{Code: cli.ExitUsage, Err: err}
	}
	tree := effectiveSettings(&c.Config)
	var options []yaml.EncodeOption
	if c.JSON {
		options = append(options, yaml.JSON())
	}
	text, err := yaml.MarshalWithOptions(tree, options...)
	if err != nil {
		return err
	}
	if _, err := std.Out.Write(text); err != nil {
		return err
	}
	for _, warning := range c.Config.Backup.Inspect(c.Config.Data).Warnings {
		fmt.Fprintln(std.Err, "Warning:", safetext.Redact(warning))
	}
	if missing := machine.MissingVolume(c.Config.Data); missing != "" {
		fmt.Fprintf(std.Err, "Warning: the data directory's volume is not mounted\n  fix: sudo mount %s\n", safetext.ShellWord(missing))
	}
	for _, problem := range check.Problems {
		if problem.Severity < server.StartFails {
			printProblem(std, problem)
		}
	}
	if err := errors.Join(check.Err(server.StartFails), serviceErr, c.Config.CheckSeals(ctx, check.HSMs, std.Err)); err != nil {
		return withPermissionAdvice(&c.Config, err)
	}
	c.checkOwnKey(ctx, std)
	if err := c.Config.Backup.Check(ctx); err != nil {
		return fmt.Errorf("cannot write backups to %s: %w", c.Config.Backup.Dir, err)
	}
	return c.Config.Audit.Check(ctx)
}

// becomeNodeUser makes root continue as the node's user, unless it has named a seal that only root can use.
func (c *ConfigCheck) becomeNodeUser(std *cli.Streams) error {
	owner := machine.NodeOwner(c.Config.Data)
	if owner == nil {
		return nil
	}
	if why := owner.WhyOnlyRoot(unix.R_OK, c.callersSeals().Files()...); why != nil {
		return safetext.Fprintf(std.Err, "Warning: checking as root, because the user %s cannot use a seal: %s\n", owner.Name, why.Error())
	}
	return owner.Become()
}

func printProblem(std *cli.Streams, problem server.StartProblem) {
	fmt.Fprintf(std.Err, "Warning: %s\n", safetext.Line(problem.String()))
	_ = doctor.PrintFix(std.Err, 2, problem.Result().Fix)
}

// checkOwnKey only warns, because such a node starts while other members serve.
func (c *ConfigCheck) checkOwnKey(ctx context.Context, std *cli.Streams) {
	own, err := server.IsSealedUnderOwnKey(ctx, &c.Config, stateReader(std, &c.Config))
	if err != nil {
		fmt.Fprintln(std.Err, "kmsd: only the running node can tell whether its own cluster seals it:", safetext.Line(err.Error()))
	}
	if own {
		printProblem(std, server.SealUnderOwnKey)
	}
}

// callersSeals returns the seals whose files the service need not be able to read: those that are not in
// the configuration file, and credentials, of which each process gets its own copy.
func (c *ConfigCheck) callersSeals() config.Seals {
	seals, _ := c.Config.Seals() // checked by Validate
	if !canReadAgain(c.ConfigFile.Config) {
		return seals
	}
	file, _ := config.ReadYAML(c.ConfigFile.Config) // the parser has read it
	return slices.DeleteFunc(seals, func(s *config.Seal) bool {
		return s.Kind != config.SealCredential && (file["seal"] == s.String() || file["seal-spare"] == s.String())
	})
}

func wallTime(std *cli.Streams) time.Time {
	if std.Clock != nil {
		return std.Clock.Wall()
	}
	return time.Now()
}

// effectiveSettings returns the settings in the format of the configuration file, with sections in the
// order of config.Config. Credentials are redacted.
func effectiveSettings(c *config.Config) yaml.MapSlice {
	return settingsTree(c, config.Settings(), displayValue)
}

// settingsTree arranges the given settings in sections, and converts their values with format.
func settingsTree(c *config.Config, list []config.Setting, format func(any) any) yaml.MapSlice {
	var tree yaml.MapSlice
	for _, s := range list {
		value := format(settingValue(c, s).Interface())
		section, name, nested := strings.Cut(s.Key, ".")
		if !nested {
			tree = append(tree, yaml.MapItem{Key: s.Key, Value: value})
			continue
		}
		if n := len(tree); n == 0 || tree[n-1].Key != section {
			tree = append(tree, yaml.MapItem{Key: section, Value: yaml.MapSlice{}})
		}
		last := &tree[len(tree)-1]
		last.Value = append(last.Value.(yaml.MapSlice), yaml.MapItem{Key: name, Value: value})
	}
	return tree
}

// displayValue returns the value of a setting as it is printed.
func displayValue(value any) any {
	switch v := value.(type) {
	case time.Duration:
		return v.String()
	case string:
		return safetext.Redact(v)
	case []string:
		list := slices.Clone(v)
		for i, text := range list {
			list[i] = safetext.Redact(text)
		}
		return list
	}
	return value
}
