package integration_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/kmsd/kmsd/test/kit/realcluster/launcher"
	"github.com/kmsd/kmsd/test/kit/testport"
)

// A member is one node of a deployment and, while it runs, its process.
type member struct {
	f                       *deployment
	name, id                string
	dir, data, seal, config string   // paths
	cluster, api, metrics   string   // addresses
	peers                   string   // configured peer addresses; may be empty
	program                 string   // the binary for its server and its commands
	env                     []string // of init, join and the server, in addition to the configuration
	wrapper                 []string // like the deployment's, for this member only
	*process                         // the latest run; nil before the first
}

// configuration is a node's configuration file.
const configuration = `data: %q
seal: %q
seal-on-same-disk: true
drain: 300ms
cluster:
  listen: %q
  peers: [%s]
api:
  listen: [%q]
metrics:
  listen: %q
`

// move gives a member that does not run other addresses.
func (m *member) move() {
	t := m.f.t
	t.Helper()
	ports := m.f.ports
	m.cluster, m.api, m.metrics = testport.Addr(ports), testport.Addr(ports), testport.Addr(ports)
	m.configure()
}

// configure writes the configuration file.
func (m *member) configure() {
	t := m.f.t
	t.Helper()
	text := fmt.Sprintf(configuration, m.data, "file:"+m.seal, m.cluster, m.peers, m.api, m.metrics)
	must(t, "writing the configuration", 0, os.WriteFile(m.config, []byte(text), 0o600))
}

// run runs a command with the member's configuration.
func (m *member) run(args ...string) result {
	m.f.t.Helper()
	return runProgram(m.f.t, m.program, append([]string{"KMSD_CONFIG=" + m.config}, m.env...), args...)
}

// admin runs a command against the running member, as its root user.
func (m *member) admin(args ...string) result {
	m.f.t.Helper()
	return runProgram(m.f.t, m.program, []string{
		"KMSD_CONFIG=" + m.config, "AWS_ACCESS_KEY_ID=" + m.f.root.AccessKeyID, "AWS_SECRET_ACCESS_KEY=" + m.f.root.SecretAccessKey,
	}, args...)
}

// local runs a command against the running member's socket, without credentials.
func (m *member) local(args ...string) result {
	m.f.t.Helper()
	return runProgram(m.f.t, m.program, []string{"KMSD_CONFIG=" + m.config}, args...)
}

// launch starts the node. It does not wait for it.
func (m *member) launch() {
	t := m.f.t
	t.Helper()
	m.process = commandOf(m.program, "server", "--config", m.config)
	setenv(m.env...)(m.process)
	if w := slices.Concat(m.f.wrapper, m.wrapper); len(w) > 0 {
		m.Cmd.Path, m.Cmd.Args = w[0], slices.Concat(w, []string{m.program}, m.Cmd.Args[1:])
	}
	if err := m.Start(); err != nil {
		t.Fatal(err)
	}
}

// replace stops the node as an operator does and starts it again, with a build that may be
// another one.
func (m *member) replace(program string) {
	m.f.t.Helper()
	must(m.f.t, "stopping "+m.name, 0, m.Stop())
	m.program = program
	m.launch()
	m.awaitReady()
}

// runs reports whether the process was started and has not exited.
func (m *member) runs() bool { return m.process != nil && m.Running() }

// awaitReady waits until the node serves.
func (m *member) awaitReady() {
	t := m.f.t
	t.Helper()
	probe := m.newProbe()
	defer probe.close()
	err := launcher.Await(context.Background(), waitTimeout, pollInterval, func() error {
		if !probe.isReady() {
			return errors.New("it is not ready")
		}
		return nil
	}, m.process)
	must(t, "waiting for "+m.name, 0, err)
}

// isReady reports whether the node serves.
func (m *member) isReady() bool {
	probe := m.newProbe()
	defer probe.close()
	return probe.isReady()
}

// A probe polls a node's readiness. It reuses its connection, because a TLS handshake costs much
// more than the request.
type probe struct {
	client *http.Client
	url    string
}

func (m *member) newProbe() probe {
	client := &http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{TLSClientConfig: m.f.tls()}}
	return probe{client, "https://" + m.api + "/readyz"}
}

func (p probe) isReady() bool {
	resp, err := p.client.Get(p.url)
	if err != nil {
		return false
	}
	defer resp.Body.Close()
	_, _ = io.Copy(io.Discard, resp.Body) // otherwise the connection is not reused
	return resp.StatusCode == http.StatusOK
}

func (p probe) close() { p.client.CloseIdleConnections() }

// awaitUnready waits until a member's status reports that it is not ready for the given reason.
func (m *member) awaitUnready(why string) {
	m.f.t.Helper()
	poll(m.f.t, pollInterval, m.name+" to say: "+why, func() bool {
		r := m.local("status")
		return r.code == 1 && strings.Contains(r.stdout, why) && !m.isReady()
	})
}

// exitsWith waits for a member to exit with the given code, without being stopped.
func (m *member) exitsWith(want int) {
	m.f.t.Helper()
	code, err := m.Wait(waitTimeout)
	if err != nil || code != want {
		m.f.t.Fatalf("%s exited with code %d, %v; want %d\n%s", m.name, code, err, want, m.Tail())
	}
	if err := m.Raced(); err != nil {
		m.f.t.Error(err)
	}
}

// crash kills the process as kill -9 does. A race detector's findings count.
func (m *member) crash() {
	m.f.t.Helper()
	m.Kill()
	if err := m.Raced(); err != nil {
		m.f.t.Error(err)
	}
}

// freeze suspends the process, and thaw resumes it.
func (m *member) freeze() { m.signal(syscall.SIGSTOP) }
func (m *member) thaw()   { m.signal(syscall.SIGCONT) }

func (m *member) signal(s syscall.Signal) {
	m.f.t.Helper()
	if err := m.Cmd.Process.Signal(s); err != nil {
		m.f.t.Fatal(err)
	}
}

// A status is what "kmsd status --json" prints, as far as tests look at it.
type status struct {
	ClusterID, NodeID, LeaderID, Role string
	Ready                             bool
	Term, AppliedIndex, DigestIndex   uint64
	StateDigest                       string
}

// status returns the status of a member that is ready.
func (m *member) status() status {
	m.f.t.Helper()
	var s status
	m.f.json(m.readyStatus("--json"), &s)
	return s
}

// readyStatus runs "kmsd status" until it succeeds. It fails while the node is not ready, which
// can happen at any time on a busy machine.
func (m *member) readyStatus(flags ...string) (r result) {
	m.f.t.Helper()
	poll(m.f.t, pollInterval, m.name+" to report that it is ready", func() bool {
		r = m.local(append([]string{"status"}, flags...)...)
		return r.code != 1 || !m.runs()
	})
	m.f.ok(r)
	return r
}

// nodeID asks the running member for its ID.
func (m *member) nodeID() string {
	m.f.t.Helper()
	var s status
	m.mustAsk("/v1/status", &s)
	return s.NodeID
}

// mustAsk repeats askSocket until the member responds.
func (m *member) mustAsk(path string, into any) {
	m.f.t.Helper()
	poll(m.f.t, pollInterval, m.name+" to respond to "+path, func() bool { return m.askSocket(path, into) })
}

// askSocket gets an admin API path from the member's socket, without credentials. It starts no
// process, so it suits polling.
func (m *member) askSocket(path string, into any) bool {
	client := &http.Client{Timeout: 2 * time.Second, Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, "unix", filepath.Join(m.data, "admin.sock"))
		},
	}}
	resp, err := client.Get("http://kmsd" + path)
	if err != nil {
		return false
	}
	defer resp.Body.Close()
	return resp.StatusCode == http.StatusOK && json.NewDecoder(resp.Body).Decode(into) == nil
}

// tryStatus returns false for a node that does not respond.
func (m *member) tryStatus() (s status, ok bool) {
	ok = m.askSocket("/v1/status", &s)
	return s, ok
}

// files lists the files in a member's directory that match a pattern.
func (m *member) files(pattern string) []string {
	m.f.t.Helper()
	found, err := filepath.Glob(filepath.Join(m.data, filepath.FromSlash(pattern)))
	must(m.f.t, "looking for files", 0, err)
	return found
}
