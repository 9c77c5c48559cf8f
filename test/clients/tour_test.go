package clients_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/manual"
)

// TestTour runs each page's commands in one shell with the AWS CLI. Every command must print the
// output shown below it, and succeed unless that output is an error.
func TestTour(t *testing.T) {
	t.Parallel()
	for _, page := range []struct{ name, section, region string }{
		{manual.Readme, "Quick start", "eu-west-3"},
		{manual.Run, "", "ap-east-2"},
		{manual.Parameters, "", "ap-southeast-5"},
		{manual.Secrets, "", "ap-southeast-7"},
		{manual.Services, "", "mx-central-1"},
		{manual.Apps, "", "ap-southeast-6"},
		{manual.Team, "", "ap-southeast-4"},
		{manual.Federation, "", "eu-south-2"},
	} {
		t.Run(page.name, func(t *testing.T) {
			t.Parallel()
			text := manual.Read(t, page.name)
			if page.section != "" {
				text = manual.Section(t, page.name, page.section)
			}
			if page.name == manual.Team {
				text += manual.Read(t, manual.Leavers) // it deletes one of that page's users
			}
			if page.name == manual.Secrets {
				text += manual.Read(t, manual.MoreValues) // it shares and replicates that page's secrets
			}
			steps := manual.Steps(text)
			if len(steps) < 3 {
				t.Errorf("the page has %d commands", len(steps))
			}
			for i := range steps {
				steps[i].Command = withLocalIssuer(steps[i].Command)
			}
			dev.tourShell(t, page.region).Run(t, steps)
		})
	}
}

var issuerFlag = regexp.MustCompile(`--issuer \S+`)

// withLocalIssuer keeps kmsd app from making the cluster contact the issuer of an example. The replacement
// is a node's own port, which publishes no keys.
func withLocalIssuer(command string) string {
	if !strings.Contains(command, "kmsd app ") {
		return command
	}
	local := "--issuer " + strings.Replace(dev.endpoints[0], "http://", "https://", 1) + "/example"
	if issuerFlag.MatchString(command) {
		return issuerFlag.ReplaceAllString(command, local)
	}
	return strings.Replace(command, "--github ", local+" --github ", 1)
}

// tourShell returns the root user's shell, with kmsd and the AWS CLI.
func (c *cluster) tourShell(t *testing.T, region string) manual.Shell {
	t.Helper()
	// Version 1 of the CLI would fetch a parameter that is a URL, wherever that leads.
	config := filepath.Join(t.TempDir(), "config")
	if err := os.WriteFile(config, []byte("[default]\ncli_follow_urlparam = false\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	path := strings.Join([]string{preload(t, "aws").dir(), filepath.Dir(binaryPath), os.Getenv("PATH")}, ":")
	return manual.Shell{
		Dir: t.TempDir(),
		Env: c.environment(region, "AWS_PAGER=", "AWS_CONFIG_FILE="+config, "AWS_ENDPOINT_URL="+c.endpoints[0], "PATH="+path),
		// Not every version of the CLI knows AWS_ENDPOINT_URL.
		Prelude: `aws() { command aws --endpoint-url "$AWS_ENDPOINT_URL" "$@"; }`,
		Replace: []string{
			"http://127.0.0.1:9401", c.endpoints[1], "http://127.0.0.1:9402", c.endpoints[2], "go run ./cmd/kmsd", binaryPath,
			"eu-west-1", "il-central-1", // each test has its own Regions
		},
	}
}
