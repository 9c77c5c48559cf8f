//go:build slow

package rotation_test

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/manual"
	"github.com/kmsd/kmsd/test/kit/realcluster"
	"github.com/kmsd/kmsd/test/kit/testport"
)

func TestPostgreSQLExample(t *testing.T) {
	dbPort, endpointPort := strconv.Itoa(testport.Row(t, 1)), strconv.Itoa(testport.Row(t, 1))
	bin := realcluster.StartPostgreSQL(t, dbPort, "CREATE ROLE payments LOGIN PASSWORD 'initial-password'")
	c := realcluster.Start(t, 3)
	path := "PATH=" + strings.Join([]string{filepath.Dir(c.Binary), bin, "/usr/bin", "/bin"}, ":")
	shell := c.Shell()
	shell.Env = c.Env(path)
	shell.Replace = []string{
		"rotator.example.com", "localhost", "8443", endpointPort, "db.example.com", "127.0.0.1", "5432", dbPort,
		"https://kms.example.com", c.Nodes[0].Endpoint,
	}
	run := func(heading string) { shell.Run(t, manual.Steps(manual.Section(t, manual.SecretRotation, heading))) }
	for file, example := range map[string]string{
		"rotate.py":      manual.Read(t, "examples/python/rotate.py"),
		"functions.yaml": manual.Block(t, manual.Read(t, manual.SecretRotation), "yaml"),
	} {
		text := strings.NewReplacer(shell.Replace...).Replace(example)
		check(t, os.WriteFile(filepath.Join(shell.Dir, file), []byte(text), 0o600))
	}
	run("Set up an endpoint")

	endpoint := exec.Command("bash", "-c", ". ./rotator.env && exec /usr/bin/python3 rotate.py")
	endpoint.Dir = shell.Dir
	endpoint.Env = c.Env(path, "AWS_ACCESS_KEY_ID=unset") // only the file's access key may work
	realcluster.StartDaemon(t, endpoint)
	realcluster.Until(t, "the endpoint listens", func() bool {
		conn, err := net.Dial("tcp", "127.0.0.1:"+endpointPort)
		return err == nil && conn.Close() == nil
	})
	shell.Run(t, []manual.Step{{Shown: "403", Command: `curl -s --noproxy '*' --cacert tls.pem -o /dev/null -w '%{http_code}' -d '{}' ` +
		`-H "Kmsd-Timestamp: $(date +%s)" -H 'Kmsd-Signature: 00' https://rotator.example.com:8443/postgres` + "\n"}})

	run("Start a rotation")
	awaitRotations(t, c, 1)
	run("Check the result")
	run("Generate a password")
	awaitRotations(t, c, 2)
	followRotations(t, c, shell, dbPort)
	realcluster.WantNoPlaintext(t, filepath.Join(c.Nodes[0].DataDir, "audit"), "initial-password")
}

// awaitRotations waits until the audit log has n successful rotations, and fails at the first failed one.
func awaitRotations(t *testing.T, c *realcluster.Cluster, n int) {
	t.Helper()
	search := []string{"-rhI", "--exclude-dir=nodes", `"eventName":"Rotation`}
	for _, node := range c.Nodes {
		search = append(search, filepath.Join(node.DataDir, "audit"))
	}
	realcluster.Until(t, "the rotation ends", func() bool {
		out, _ := exec.Command("grep", search...).Output()
		if strings.Contains(string(out), "RotationFailed") {
			t.Fatalf("the rotation failed:\n%s", out)
		}
		return strings.Count(string(out), "RotationSucceeded") == n
	})
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
