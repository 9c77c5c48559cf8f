package settings

import (
	"errors"
	"io/fs"
	"os"

	"github.com/alecthomas/kong"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/server/config"
)

// configFlag is the flag that names the configuration file.
const configFlag = "config"

// createsTag marks the flag of a command that creates the file if it is missing.
const createsTag = "creates"

// fallbackTag names the file that a command reads without --config, if it can.
const fallbackTag = "fallback"

// readConfigFile returns the file that --config names. It omits the settings that have an environment
// variable set, which takes precedence.
func readConfigFile(ctx *kong.Context, lookupEnv func(string) (string, bool)) (file config.File, err error) {
	command := ctx.Selected()
	if command == nil {
		return file, nil
	}
	for _, flag := range command.Flags {
		if path := configPath(ctx, flag); path != "" {
			file, err = config.ReadFile(path)
			if flag.Tag.Has(createsTag) && errors.Is(err, fs.ErrNotExist) {
				err = nil
			}
		}
	}
	for _, s := range config.Settings() {
		if _, set := lookupEnv(s.Env); set {
			delete(file.Values, s.Flag)
		}
	}
	return file, err
}

// configPath returns the file that a flag names, or "" unless it is --config.
func configPath(ctx *kong.Context, flag *kong.Flag) string {
	if flag.Name != configFlag {
		return ""
	}
	path, _ := ctx.FlagValue(flag).(string)
	if path != "" {
		return path
	}
	f, err := os.Open(flag.Tag.Get(fallbackTag))
	if err != nil {
		return ""
	}
	defer f.Close()
	return f.Name()
}

// FromFile returns the settings of a configuration file, regardless of flags and variables. If path
// is empty, it returns the defaults. The result is not finalized.
func FromFile(path string) (*config.Config, error) {
	var tree struct {
		Read struct {
			cli.ConfigFile
			Config config.Config `embed:""`
		} `cmd:""`
	}
	sources := FlagSources(func(string) (string, bool) { return "", false })
	parser, err := kong.New(&tree, append(sources, kong.PostBuild(cli.TrimLists))...)
	if err != nil {
		return nil, err
	}
	_, err = parser.Parse([]string{"read", "--" + configFlag, path})
	return &tree.Read.Config, err
}
