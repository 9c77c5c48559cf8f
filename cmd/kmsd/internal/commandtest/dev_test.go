package commandtest

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

// TestDevServesOperators runs operators' commands with what "kmsd dev" prints.
func TestDevServesOperators(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t)
		ask := func(args ...string) (int, string) {
			got := c.run(append(args, "--endpoint", c.Endpoint(1))...)
			return got.code, got.out + got.err
		}
		for _, command := range []struct{ args, want string }{
			{"account create --account-id 444455556666", "444455556666"},
			{"account list", "444455556666"},
			{"explain arn:aws:iam::123456789012:root kms:ListKeys", "allowed"},
			{"config get", "throttle"},
			{"members", "leader"},
			{"status", c.Nodes[1].Cluster().Status().NodeID},
		} {
			if code, out := ask(strings.Fields(command.args)...); code != cli.ExitOK || !strings.Contains(out, command.want) {
				t.Errorf("kmsd %s: code %d, %s", command.args, code, out)
			}
		}
		for _, args := range [][]string{{"leave", c.Nodes[1].Cluster().Status().NodeID, "--yes"}, {"remove-peer", c.Nodes[0].Cluster().Status().NodeID, "--yes"}} {
			if code, out := ask(args...); code != cli.ExitRefused || !strings.Contains(out, "cannot leave the cluster or be removed") {
				t.Errorf("kmsd %s: code %d, %s", args, code, out)
			}
		}
		c.useKey(c.Root.ID, "another-secret-key")
		if code, out := ask("account", "list"); code != cli.ExitRefused {
			t.Errorf("with a wrong secret: code %d, %s", code, out)
		}
	})
}
