package integration_test

import (
	"strings"
	"syscall"
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

// intoClosedPipe runs a command against a member's endpoint, as in "kmsd … | mistyped". variables replace the client's.
func (m *member) intoClosedPipe(line string, variables ...string) *process {
	t := m.f.t
	t.Helper()
	r, w := logPipe(t)
	_ = r.Close()
	p := command(strings.Fields(line)...)
	p.Cmd.Stdout = w
	setenv(append(m.clientVariables(), variables...)...)(p)
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	if _, err := p.Wait(commandTimeout); err != nil {
		t.Fatal(err)
	}
	return p
}

func (m *member) clientVariables() []string {
	root := m.f.root
	return []string{
		"KMSD_ENDPOINT=https://" + m.api, "AWS_CA_BUNDLE=" + root.APICAFile, "AWS_REGION=us-east-1",
		"AWS_ACCESS_KEY_ID=" + root.AccessKeyID, "AWS_SECRET_ACCESS_KEY=" + root.SecretAccessKey,
	}
}

func TestClosedPipeEndsOnlyListingsSilently(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	f := startOne(t)
	m := f.members[0]
	f.ok(runCommand(t, m.clientVariables(), "key", "create", "shop"))
	f.ok(runCommand(t, m.clientVariables(), "app", "create", "shop", "--key", "shop"))

	for _, line := range []string{"key list", "app list", "app create other --key shop --dry-run"} {
		if p := m.intoClosedPipe(line); exitSignal(p) != syscall.SIGPIPE || p.Stderr.String() != "" {
			t.Errorf("%s: got signal %v and %q, want SIGPIPE and nothing", line, exitSignal(p), p.Stderr)
		}
	}

	wantText(t, m.intoClosedPipe("app rotate shop").Stderr.String(), "The old access key is unchanged")
	if again := runCommand(t, m.clientVariables(), "app", "rotate", "shop"); again.code != 0 || strings.Contains(again.stderr, "Deleting") {
		t.Errorf("the first run did not clean up: %s", again.stderr)
	}

	p := m.intoClosedPipe("root-credential reset --yes --json --data "+m.data, "KMSD_ENDPOINT=")
	wantText(t, p.Stderr.String(), "old access keys are revoked")
	if code := p.Cmd.ProcessState.ExitCode(); code != 1 {
		t.Errorf("got exit code %d, want 1", code)
	}
}
