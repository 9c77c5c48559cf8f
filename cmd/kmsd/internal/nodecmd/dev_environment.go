package nodecmd

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/server"
)

// variables returns what a client of the cluster needs, as NAME=VALUE.
func (d *Dev) variables(c *server.DevCluster) []string {
	return []string{
		"AWS_ENDPOINT_URL=" + c.Endpoint(0), "AWS_ACCESS_KEY_ID=" + c.Root.ID, "AWS_SECRET_ACCESS_KEY=" + c.Root.Secret,
		"AWS_REGION=" + d.Region, "AWS_DEFAULT_REGION=" + d.Region,
	}
}

// quotedVariables returns the variables for a shell.
func (d *Dev) quotedVariables(c *server.DevCluster) (quoted []string) {
	for _, variable := range d.variables(c) {
		name, value, _ := strings.Cut(variable, "=")
		quoted = append(quoted, name+"="+safetext.ShellWord(value))
	}
	return quoted
}

// commandEnvironment returns an environment that leads only to the cluster. The empty directory takes
// the place of ~/.aws, and of the data directory with a real node's admin socket.
func (d *Dev) commandEnvironment(c *server.DevCluster, std *cli.Streams, empty string) []string {
	inherited := slices.DeleteFunc(std.Environ(), func(variable string) bool {
		return strings.HasPrefix(variable, "AWS_") || strings.HasPrefix(variable, "KMSD_")
	})
	return slices.Concat(inherited, d.variables(c), bypassProxy(c.Endpoint(0), std.Getenv), []string{
		"AWS_CONFIG_FILE=" + filepath.Join(empty, "config"),
		"AWS_SHARED_CREDENTIALS_FILE=" + filepath.Join(empty, "credentials"),
		"AWS_EC2_METADATA_DISABLED=true",
		"KMSD_ENDPOINT=" + c.Endpoint(0),
		"KMSD_DATA=" + empty,
	})
}

// bypassProxy exempts the endpoint's host from an HTTP proxy, which boto3 would use even for loopback.
func bypassProxy(endpoint string, getenv func(string) string) (variables []string) {
	host := strings.Trim(endpoint[len("http://"):strings.LastIndex(endpoint, ":")], "[]")
	for _, name := range []string{"no_proxy", "NO_PROXY"} {
		if hosts := cmp.Or(getenv(name), getenv("no_proxy"), getenv("NO_PROXY")); hosts != "*" {
			variables = append(variables, name+"="+strings.TrimPrefix(hosts+","+host, ","))
		}
	}
	return variables
}
