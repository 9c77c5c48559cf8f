package commands

import (
	"fmt"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/version"
)

// versionCmd is "kmsd version".
type versionCmd struct {
	JSON bool `help:"Print JSON."`
}

// Run prints the version.
func (c *versionCmd) Run(std *cli.Streams) error {
	v := version.Current()
	if c.JSON {
		return std.JSON(v)
	}
	line := fmt.Sprintf("kmsd %s %s %s", v.Version, v.Go, v.Platform)
	if v.Revision != "" {
		line += " commit " + v.Revision
	}
	if v.FIPSMode != "off" {
		line += fmt.Sprintf(" fips140=%s (module %s)", v.FIPSMode, v.FIPSModule)
	}
	_, err := fmt.Fprintln(std.Out, line)
	return err
}
