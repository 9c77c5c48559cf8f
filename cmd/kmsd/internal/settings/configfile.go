package settings

import (
	"github.com/alecthomas/kong"

	"github.com/kmsd/kmsd/internal/node/config"
)

// configFlag is the flag that names the configuration file.
const configFlag = "config"

// readConfigFile returns the values of the file that --config names, by flag. It omits the settings
// that have an environment variable set, which takes precedence.
func readConfigFile(ctx *kong.Context, lookupEnv func(string) (string, bool)) (values map[string]any, err error) {
	command := ctx.Selected()
	if command == nil {
		return nil, nil
	}
	for _, flag := range command.Flags {
		if path, _ := ctx.FlagValue(flag).(string); flag.Name == configFlag && path != "" {
			values, err = config.ReadFile(path)
		}
	}
	for _, s := range config.Settings() {
		if _, set := lookupEnv(s.Env); set {
			delete(values, s.Flag)
		}
	}
	return values, err
}
