//go:build slow

package kmip_test

import (
	"bufio"
	"crypto/tls"
	"errors"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/ttlv"

	"github.com/kmsd/kmsd/test/kit/manual"
	"github.com/kmsd/kmsd/test/kit/realcluster"
	"github.com/kmsd/kmsd/test/kit/testport"
)

// A balancer is a running HAProxy, with the addresses of its frontends.
type balancer struct {
	*realcluster.Daemon
	api, kmip string
}

// patientChecks keeps a busy machine from failing the health checks.
var patientChecks = []string{"timeout connect 2s", "timeout connect 1m\n    timeout check 1m", "timeout check 1500ms", ""}

// startBalancer runs a shipped configuration on loopback and without DNS, after replacing more pairs of
// texts. haproxy.cfg gets the KMIP page's section.
func (s *site) startBalancer(t *testing.T, name string, more ...string) balancer {
	b := balancer{api: testport.Addr(t), kmip: testport.Addr(t)}
	local := append(slices.Clone(more),
		"bind :443", "bind "+b.api,
		"bind :5696", "bind "+b.kmip,
		"/etc/haproxy/kmsd-ca.pem", s.CAFile,
		"user haproxy", "",
		"group haproxy", "",
		"maxconn 4000", "maxconn 100",
		"parse-resolv-conf", "",
		" resolvers system", "",
		"log global", "log global\n    source "+balancerSource,
	)
	for i, host := range []string{"kms1.example.com", "kms2.example.com", "kms3.example.com"} {
		local = append(local, host+":9400", strings.TrimPrefix(s.Nodes[i].Endpoint, "https://"), host+":5696", s.Nodes[i].KMIP)
	}
	config, last := manual.Read(t, "deploy/haproxy/"+name), b.api
	if name == "haproxy.cfg" {
		config, last = config+manual.Read(t, "deploy/haproxy/kmip.cfg"), b.kmip
	}
	path := writeFile(t, t.TempDir(), name, strings.NewReplacer(local...).Replace(config))
	b.Daemon = realcluster.StartDaemon(t, exec.Command("/usr/sbin/haproxy", "-db", "-f", path))
	realcluster.Until(t, "HAProxy", func() bool { return listens(last) })
	return b
}

// Callers are connected to the first node through both shipped configurations.
type callers struct {
	balancers []balancer
	requests  []*tls.Conn // the node waits for their bodies
	kmip      *tls.Conn
	session   session // on that connection
}

func (s *site) callFirstNode(t *testing.T, name string, more ...string) (c callers) {
	client := s.newClient(t, name, "other")
	pair := filepath.Join(client.dir, "client.pem")
	more = append(slices.Clone(more), "/etc/haproxy/kms.pem", pair, "server kms2", "#", "server kms3", "#")
	c.balancers = []balancer{s.startBalancer(t, "haproxy.cfg", more...), s.startBalancer(t, "requests.cfg", more...)}
	c.kmip = dial(t, c.balancers[0].kmip, tlsConfig(t, filepath.Join(client.dir, "ca.pem"), pair, pair))
	c.session = session{client, t, new(ttlv.NewStream(c.kmip, maxResponse)), kmip.V1_2}
	c.session.createAES()
	for _, b := range c.balancers {
		conn := dial(t, b.api, &tls.Config{InsecureSkipVerify: true}) // requests.cfg shows the client's certificate
		send(t, conn, "POST / HTTP/1.1\r\nHost: kms.example.com\r\nX-Amz-Target: TrentService.ListKeys\r\n"+
			"Content-Type: application/x-amz-json-1.1\r\nContent-Length: 2\r\nExpect: 100-continue\r\n\r\n", http.StatusContinue)
		c.requests = append(c.requests, conn)
	}
	return c
}

func dial(t *testing.T, address string, config *tls.Config) (conn *tls.Conn) {
	realcluster.Until(t, "a connection through HAProxy", func() bool {
		conn, _ = tls.Dial("tcp", address, config)
		return conn != nil
	})
	t.Cleanup(func() { conn.Close() })
	return conn
}

func send(t *testing.T, conn *tls.Conn, text string, want int) {
	t.Helper()
	_, err := io.WriteString(conn, text)
	check(t, err)
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	check(t, err)
	if response.StatusCode != want {
		t.Fatalf("got %s, want %d", response.Status, want)
	}
}

// testLostQuorum checks that a node that responds, but is not ready, keeps its KMIP connections.
func testLostQuorum(t *testing.T, s *site) {
	c := s.callFirstNode(t, "quorum", patientChecks...)
	for _, n := range s.Nodes[1:] {
		s.Signal(n, syscall.SIGSTOP)
	}
	realcluster.Until(t, "HAProxy to notice", func() bool { return strings.Contains(c.balancers[0].Output(), "'kmip' has no server available") })
	s.resume(t, c)
	c.session.createAES()
}

// testStaleNode checks that new connections reach a stale node if no node is current.
func testStaleNode(t *testing.T, s *site) {
	c := s.callFirstNode(t, "stale", patientChecks...)
	id := c.session.createAES()
	check(t, s.Command("kmsd", "config", "set", "stale-reads=1h", "--endpoint", s.Nodes[0].Endpoint).Run())
	for _, n := range s.Nodes[1:] {
		s.Signal(n, syscall.SIGSTOP)
	}
	for _, b := range c.balancers {
		realcluster.Until(t, "HAProxy to fall back", func() bool { return strings.Contains(b.Output(), "kmsd/kms1-stale is UP") })
		send(t, dial(t, b.api, &tls.Config{InsecureSkipVerify: true}), "GET /readyz?stale HTTP/1.1\r\nHost: kms.example.com\r\n\r\n", http.StatusOK)
	}
	pair := filepath.Join(c.session.dir, "client.pem")
	conn := dial(t, c.balancers[0].kmip, tlsConfig(t, filepath.Join(c.session.dir, "ca.pem"), pair, pair))
	c.session.stream = new(ttlv.NewStream(conn, maxResponse))
	c.session.value(id)
	s.resume(t, c)
	check(t, s.Command("kmsd", "config", "set", "stale-reads=off", "--endpoint", s.Nodes[0].Endpoint).Run())
}

// resume continues the suspended nodes, and waits until all accept writes.
func (s *site) resume(t *testing.T, c callers) {
	for _, n := range s.Nodes[1:] {
		s.Signal(n, syscall.SIGCONT)
	}
	for _, n := range s.Nodes {
		realcluster.Until(t, "a write", func() bool {
			return s.Command("kmsd", "kmip", "client", "renew", c.session.name, "--out", c.session.dir, "--endpoint", n.Endpoint).Run() == nil
		})
	}
}

// testHungNode checks that the health checks end a hung node's connections. TestHealthChecksTake5sAtMost
// checks how soon.
func testHungNode(t *testing.T, s *site) {
	c := s.callFirstNode(t, "hung")
	s.Signal(s.Nodes[0], syscall.SIGSTOP)
	stopped := time.Now()
	for i, conn := range append(c.requests, c.kmip) {
		check(t, conn.SetDeadline(stopped.Add(30*time.Second))) // before any of HAProxy's own timeouts
		if _, err := io.ReadAll(conn); errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("connection %d still waits for the hung node", i)
		}
	}
	t.Logf("the clients waited for %v", time.Since(stopped))
	s.Kill(s.Nodes[0])
	s.Restart(s.Nodes[0])
}

// testStoppingNode checks that a node that drains gets no new connections, and keeps those that it has.
func testStoppingNode(t *testing.T, s *site) {
	c := s.callFirstNode(t, "stopping", patientChecks...)
	s.Signal(s.Nodes[0], syscall.SIGTERM)
	for i, b := range c.balancers {
		realcluster.Until(t, "HAProxy to notice", func() bool { return strings.Contains(b.Output(), "'kmsd' has no server available") })
		send(t, c.requests[i], "{}", http.StatusBadRequest) // it is not signed
	}
	realcluster.Until(t, "KMIP to follow", func() bool { return strings.Contains(c.balancers[0].Output(), "'kmip' has no server available") })
	c.session.createAES()
	s.Kill(s.Nodes[0])
	s.Restart(s.Nodes[0])
}

// Without "timeout check", each failed check takes one interval to begin and one to time out.
func TestHealthChecksTake5sAtMost(t *testing.T) {
	for _, name := range []string{"haproxy.cfg", "requests.cfg"} {
		config := manual.Read(t, "deploy/haproxy/"+name)
		found := regexp.MustCompile(` inter (\w+) fall (\d+) `).FindStringSubmatch(config)
		interval, err := time.ParseDuration(found[1])
		check(t, err)
		checks, err := strconv.Atoi(found[2])
		check(t, err)
		if 2*interval*time.Duration(checks) > 5*time.Second || strings.Contains(config, "timeout check") {
			t.Errorf("%s may take more than 5 s to find a hung node", name)
		}
	}
}
