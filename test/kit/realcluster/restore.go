package realcluster

import (
	"os/exec"
	"strings"
)

// Restore starts a new cluster of one node from a backup of c. flags are those of kmsd init, such as
// --from-backup. It also returns what that command printed on standard error.
func (c *Cluster) Restore(options Options, flags ...string) (restored *Cluster, remarks string) {
	c.t.Helper()
	restored = &Cluster{t: c.t, home: c.t.TempDir(), Binary: c.Binary, AccessKeyID: c.AccessKeyID, SecretAccessKey: c.SecretAccessKey}
	n := restored.addNode(options)
	var stderr strings.Builder
	cmd := exec.Command(c.Binary, append([]string{"init", "--json"}, flags...)...)
	cmd.Env, cmd.Stderr = n.settings, &stderr
	out, err := cmd.Output()
	if err != nil {
		c.t.Fatalf("%s: %v\n%s", cmd, err, &stderr)
	}
	var created struct{ APICAFile string }
	c.decode(string(out), &created)
	restored.CAFile = created.APICAFile
	restored.Restart(n)
	return restored, stderr.String()
}
