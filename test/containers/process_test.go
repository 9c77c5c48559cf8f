//go:build slow

package containers_test

import (
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/realcluster/launcher"
)

const waitTimeout = 5 * time.Minute

// newNamespace creates a network namespace that has only a loopback interface.
func newNamespace(t *testing.T) string {
	name := "kmsd-" + rand.Text()[:8]
	ip(t, "netns add "+name)
	t.Cleanup(func() { ip(t, "netns delete "+name) })
	ip(t, "-n "+name+" link set lo up")
	output(t, exec.Command("ip", "netns", "exec", name, "sh", "-c", "echo 0 >/proc/sys/net/ipv4/ip_unprivileged_port_start"))
	return name
}

func ip(t *testing.T, line string) { output(t, exec.Command("ip", strings.Fields(line)...)) }

// A network is a namespace with a bridge. The test's clients run in it.
type network struct {
	name  string
	hosts int
}

func newNetwork(t *testing.T, address string) *network {
	n := &network{name: newNamespace(t)}
	ip(t, "-n "+n.name+" link add bridge0 up type bridge")
	ip(t, "-n "+n.name+" address add "+address+"/24 dev bridge0")
	return n
}

// attach returns a new namespace that has an address in the network.
func (n *network) attach(t *testing.T, address string) string {
	host := newNamespace(t)
	n.hosts++
	ip(t, fmt.Sprintf("-n %s link add port%d up master bridge0 type veth peer name eth0 netns %s", n.name, n.hosts, host))
	ip(t, "-n "+host+" address add "+address+"/24 dev eth0")
	ip(t, "-n "+host+" link set eth0 up")
	return host
}

// call sends a signed request with curl. It returns the response, or "" if there is none.
func (n *network) call(credential, service, target, body string, args ...string) string {
	if target != "" { // the admin API has none
		args = append(args, "--header", "X-Amz-Target: "+target)
	}
	out, _ := exec.Command("ip", slices.Concat([]string{
		"netns", "exec", n.name, "curl", "--silent", "--noproxy", "*", "--max-time", "30", "--user", credential,
		"--aws-sigv4", "aws:amz:us-east-1:" + service,
		"--header", "Content-Type: application/x-amz-json-1.1", "--data", body,
	}, args)...).Output()
	return string(out)
}

// A service is an image's program with its settings. It runs as a process with the image as its root.
type service struct {
	*image
	namespace string
	env       []string
	mounts    []mount
	readOnly  bool
}

type mount struct{ source, target string }

// newVolume returns an empty directory with the owner and mode of one in an image.
func (i *image) newVolume(t *testing.T, path string) string {
	dir := t.TempDir()
	like := "--reference=" + filepath.Join(i.root, path)
	output(t, exec.Command("chown", like, dir))
	output(t, exec.Command("chmod", like, dir))
	return dir
}

// command prepares a process. Its mounts are private, and end with it.
func (s *service) command(t *testing.T, args ...string) *exec.Cmd {
	mounts := []mount{{"/proc", "/proc"}, {"/dev/null", "/dev/null"}, {"/dev/urandom", "/dev/urandom"}}
	if s.hostUsr {
		mounts = append(mounts, mount{"/usr/bin", "/usr/bin"}, mount{"/usr/sbin", "/usr/sbin"},
			mount{"/usr/lib", "/usr/lib"}, mount{"/usr/lib64", "/usr/lib64"})
	}
	script := fmt.Sprintf("set -e; mount --bind %q %[1]q\n", s.root)
	if s.readOnly {
		script += fmt.Sprintf("mount -o remount,bind,ro %q\n", s.root)
	}
	for _, m := range append(mounts, s.mounts...) {
		if info, err := os.Stat(m.source); err == nil { // not every architecture has /usr/lib64
			script += fmt.Sprintf("mount --bind %q %q\n", m.source, s.mountPoint(t, m.target, info.IsDir()))
		}
	}
	chroot, err := exec.LookPath("chroot")
	check(t, err)
	cmd := exec.Command("ip", slices.Concat([]string{"netns", "exec", s.namespace, "sh", "-c", script + `exec env -i "$@"`, "sh"},
		s.config.Env, s.env, []string{chroot, "--userspec", s.config.User, s.root}, args)...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	return cmd
}

func (s *service) mountPoint(t *testing.T, target string, isDir bool) string {
	path := filepath.Join(s.root, target)
	if _, err := os.Stat(path); err != nil && isDir {
		check(t, os.MkdirAll(path, 0o755))
	} else if err != nil {
		write(t, path, "")
	}
	return path
}

// main prepares the image's own command, with other arguments if there are any.
func (s *service) main(t *testing.T, args ...string) *exec.Cmd {
	if len(args) == 0 {
		args = s.config.Cmd
	}
	return s.command(t, slices.Concat(s.config.Entrypoint, args)...)
}

// A process is a service that runs.
type process struct{ *launcher.Process }

// start runs the service until it is stopped or the test ends.
func (s *service) start(t *testing.T, args ...string) *process {
	p := &process{launcher.New(s.main(t, args...))}
	p.Cmd.Stdout = p.Stderr
	check(t, p.Start())
	t.Cleanup(func() {
		p.kill()
		if t.Failed() {
			t.Logf("%q printed:\n%s", args, p.printed())
		}
	})
	return p
}

// kill ends the process and its children.
func (p *process) kill() {
	if p.Running() {
		_ = syscall.Kill(-p.Cmd.Process.Pid, syscall.SIGKILL) // it may have exited
		<-p.Exited
	}
}

func (p *process) stop() error {
	_ = p.Cmd.Process.Signal(syscall.SIGTERM) // Err reports why it has already exited
	<-p.Exited
	return p.Err
}

func (p *process) printed() string { return p.Stderr.String() }

// healthy runs the image's health check.
func (s *service) healthy(t *testing.T) bool {
	return s.command(t, s.config.Healthcheck.Test[1:]...).Run() == nil
}

func await(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for start := time.Now(); !ok(); time.Sleep(200 * time.Millisecond) {
		if time.Since(start) > waitTimeout {
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}
