//go:build slow

package rotation_test

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/kmsd/kmsd/internal/test/manual"
	"github.com/kmsd/kmsd/internal/test/realcluster"
	"github.com/kmsd/kmsd/internal/test/testhost"
	"github.com/kmsd/kmsd/internal/test/testport"
)

func TestPostgreSQLExample(t *testing.T) {
	dbPort, endpointPort := strconv.Itoa(testport.Row(t, 1)), strconv.Itoa(testport.Row(t, 1))
	bin := startPostgreSQL(t, dbPort)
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

// startPostgreSQL starts a server with the page's role, and returns the directory of its programs.
func startPostgreSQL(t *testing.T, port string) (bin string) {
	versions, _ := filepath.Glob("/usr/lib/postgresql/*/bin/postgres")
	if len(versions) == 0 {
		t.Fatal("PostgreSQL is not installed: run .ci/run rotation")
	}
	bin = filepath.Dir(versions[len(versions)-1])
	dir, user := serverDir(t)
	command := func(name string, args ...string) *exec.Cmd {
		cmd := exec.Command(filepath.Join(bin, name), args...)
		cmd.Dir, cmd.Env, cmd.SysProcAttr = dir, []string{"PGDATA=" + dir}, &syscall.SysProcAttr{Credential: user}
		return cmd
	}
	createRole := command("postgres", "--single", "-F", "postgres")
	createRole.Stdin = strings.NewReader("CREATE ROLE payments LOGIN PASSWORD 'initial-password'\n")
	for _, cmd := range []*exec.Cmd{command("initdb", "--no-sync", "--auth-host=scram-sha-256", "-U", "postgres"), createRole} {
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", cmd, err, out)
		}
	}
	server := command("postgres", "-F", "-h", "127.0.0.1", "-p", port, "-k", "")
	daemon := realcluster.StartDaemon(t, server)
	t.Cleanup(func() { _ = command("pg_ctl", "stop", "-m", "immediate", "-W").Run() }) // frees its shared memory
	realcluster.Until(t, "PostgreSQL is ready", func() bool { return strings.Contains(daemon.Output(), "ready to accept connections") })
	return bin
}

// serverDir returns a data directory and its owner, which is nil for the test's user. PostgreSQL
// refuses to run as root.
func serverDir(t *testing.T) (string, *syscall.Credential) {
	const nobody = 65534
	dir, err := os.MkdirTemp(testhost.TempRoot(), "postgres") // the parent of t.TempDir is closed to other users
	check(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	if os.Geteuid() != 0 {
		return dir, nil
	}
	check(t, os.Chown(dir, nobody, nobody))
	return dir, &syscall.Credential{Uid: nobody, Gid: nobody}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
