// Package settings connects a command's flags and a node's configuration to the environment in which
// the command runs.
//
// Trust: anyone who controls the environment or the configuration file controls the command.
package settings

import (
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/server/config"
)

// Environment returns the part of a command's environment that a node's seals and stores read.
func Environment(std *cli.Streams) *config.Environment {
	return &config.Environment{Stdin: std.In, Getenv: std.Getenv, LoadAWSConfig: std.LoadAWSConfig}
}
