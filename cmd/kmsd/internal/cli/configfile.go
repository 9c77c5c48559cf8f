package cli

// ConfigFile is embedded by every command that reads the configuration file.
type ConfigFile struct {
	Config string `env:"KMSD_CONFIG" placeholder:"FILE" help:"Read settings from this YAML file. Flags and environment variables take precedence over it."`
}
