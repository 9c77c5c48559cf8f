package realcluster

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/kmsd/kmsd/test/kit/testhost"
)

// StartPostgreSQL starts Debian's server on the loopback interface, after one SQL statement that creates
// a role with a password. It returns the directory of the server's programs.
func StartPostgreSQL(t testing.TB, port, createRole string) (bin string) {
	t.Helper()
	versions, _ := filepath.Glob("/usr/lib/postgresql/*/bin/postgres")
	if len(versions) == 0 {
		t.Fatal("PostgreSQL is not installed: run this test's step with .ci/run")
	}
	bin = filepath.Dir(versions[len(versions)-1])
	dir, user := postgreSQLDir(t)
	command := func(name string, args ...string) *exec.Cmd {
		cmd := exec.Command(filepath.Join(bin, name), args...)
		cmd.Dir = dir
		cmd.Env = []string{"PGDATA=" + dir}
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: user}
		return cmd
	}
	setup := command("postgres", "--single", "-F", "postgres")
	setup.Stdin = strings.NewReader(createRole + "\n")
	for _, cmd := range []*exec.Cmd{command("initdb", "--no-sync", "--auth-host=scram-sha-256", "-U", "postgres"), setup} {
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", cmd, err, out)
		}
	}
	daemon := StartDaemon(t, command("postgres", "-F", "-h", "127.0.0.1", "-p", port, "-k", ""))
	t.Cleanup(func() { _ = command("pg_ctl", "stop", "-m", "immediate", "-W").Run() }) // frees its shared memory
	Until(t, "PostgreSQL is ready", func() bool { return strings.Contains(daemon.Output(), "ready to accept connections") })
	return bin
}

// postgreSQLDir returns a data directory and its owner, which is nil for the test's user. PostgreSQL
// refuses to run as root.
func postgreSQLDir(t testing.TB) (string, *syscall.Credential) {
	const nobody = 65534
	dir, err := os.MkdirTemp(testhost.TempRoot(), "postgres") // the parent of t.TempDir is closed to other users
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	if os.Geteuid() != 0 {
		return dir, nil
	}
	if err := os.Chown(dir, nobody, nobody); err != nil {
		t.Fatal(err)
	}
	return dir, &syscall.Credential{Uid: nobody, Gid: nobody}
}
