package nodecmd

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/goccy/go-yaml"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/settings"
	"github.com/kmsd/kmsd/internal/node/config"
	"github.com/kmsd/kmsd/internal/text/safetext"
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
	c.Config.SetEnvironment(settings.Environment(std))
	_, err := c.Config.Attestation.Read()
	stores, hsmErr := c.Config.HSM.Read(ctx, slog.New(slog.DiscardHandler))
	//lint:ignore SA5001 Read also returns the stores that it opened before an error.
	defer stores.Close()
	if err := errors.Join(c.Config.CheckOwnSealDisk(), c.Config.TLS.Check(), err, c.Config.OIDC.Check(), hsmErr); err != nil {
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
	if err := c.Config.CheckSeals(ctx, stores, std.Err); err != nil {
		return err
	}
	if err := c.Config.Backup.Check(ctx); err != nil {
		return fmt.Errorf("cannot write backups to %s: %w", c.Config.Backup.Dir, err)
	}
	return c.Config.Audit.Check(ctx)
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
