package adoption

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/test/kit/manual"
	"github.com/kmsd/kmsd/test/kit/realcluster"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

func TestMigrationFromAWS(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	runAll(t, map[string]func(*user){"AWS": testAWS, "Interruptions": testInterruptions, "Many": testMany})
}

// runAll shares one node between the tests, each of which has its own Region.
func runAll(t *testing.T, tests map[string]func(*user)) {
	c, regions := realcluster.Start(t, 1), 0
	for name, test := range tests {
		regions++
		region := fmt.Sprint("us-test-", regions)
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(newUser(t, c, region))
		})
	}
}

// A user has a shell with a home directory, and a client with the same settings.
type user struct {
	*testing.T
	cluster *realcluster.Cluster
	shell   manual.Shell
	client  kmsclient.Static
}

type input = kmsclient.Input

func newUser(t *testing.T, c *realcluster.Cluster, region string) *user {
	u := &user{T: t, cluster: c, shell: c.Shell()}
	u.setenv("HOME="+u.shell.Dir, "AWS_REGION="+region, "AWS_DEFAULT_REGION="+region)
	u.client = kmsclient.Static{
		Endpoint: c.Nodes[0].Endpoint, Region: region, UserAgent: "test", Transport: c.AWSConfig(c.Nodes[0]).HTTPClient.(*http.Client).Transport,
		Credentials: aws.Credentials{AccessKeyID: c.AccessKeyID, SecretAccessKey: c.SecretAccessKey},
	}
	return u
}

func (u *user) setenv(variables ...string) { u.shell.Env = append(u.shell.Env, variables...) }

func (u *user) check(err error) {
	u.Helper()
	if err != nil {
		u.Fatal(err)
	}
}

// call returns the response as JSON.
func (u *user) call(action string, in input) string {
	u.Helper()
	var out json.RawMessage
	u.check(u.client.Call(u.Context(), action, in, &out))
	return string(out)
}

func (u *user) command(script string) *exec.Cmd {
	cmd := exec.CommandContext(u.Context(), "bash", "-eo", "pipefail", "-c", strings.NewReplacer(u.shell.Replace...).Replace(script))
	cmd.Dir, cmd.Env = u.shell.Dir, u.shell.Env
	return cmd
}

// run checks a script's exit code, and that its output matches all patterns.
func (u *user) run(code int, script string, patterns ...string) string {
	u.Helper()
	cmd := u.command(script)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != code {
		u.Fatalf("%s: %v, want exit code %d\n%s", script, err, code, out)
	}
	u.match(string(out), patterns...)
	return string(out)
}

func (u *user) match(text string, patterns ...string) {
	u.Helper()
	for _, pattern := range patterns {
		if !regexp.MustCompile(pattern).MatchString(text) {
			u.Errorf("want %s in:\n%.6000s", pattern, text)
		}
	}
}

// follow runs a section's commands. replace has pairs of the page's text and its replacement.
func (u *user) follow(page, heading string, replace ...string) {
	u.Helper()
	shell := u.shell
	shell.Replace = slices.Concat(shell.Replace, replace)
	shell.Run(u, manual.Steps(manual.Section(u, page, heading)))
}

func (u *user) write(name, text string) {
	u.Helper()
	path := filepath.Join(u.shell.Dir, name)
	u.check(errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)))
}
