package delivery_test

import (
	"bufio"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"io"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kmsd/kmsd/audit/delivery"
)

// A server is a syslog server that takes what RFC 5425 says, and nothing else.
type server struct {
	t        testing.TB
	listener net.Listener
	ca       string // a file
	served   sync.WaitGroup

	mu       sync.Mutex
	messages []string
	conns    []net.Conn
}

// serverTLS returns the configuration of a server on 127.0.0.1, and a file with its certificate.
func serverTLS(t testing.TB) (cfg *tls.Config, ca string) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "syslog"}, NotAfter: time.Now().Add(time.Hour),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, IsCA: true, BasicConstraintsValid: true,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	ca = filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600); err != nil {
		t.Fatal(err)
	}
	return &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}}, ca
}

// newServer starts a server. A deaf one takes connections and reads no messages.
func newServer(t testing.TB, deaf bool) *server {
	t.Helper()
	cfg, ca := serverTLS(t)
	s := &server{t: t, ca: ca}
	var err error
	if s.listener, err = tls.Listen("tcp", "127.0.0.1:0", cfg); err != nil {
		t.Fatal(err)
	}
	s.served.Go(func() {
		for {
			conn, err := s.listener.Accept()
			if err != nil {
				return
			}
			s.mu.Lock()
			s.conns = append(s.conns, conn)
			s.mu.Unlock()
			s.served.Go(func() {
				if deaf {
					_ = conn.(*tls.Conn).Handshake() // the client notices
					return
				}
				s.read(conn)
			})
		}
	})
	t.Cleanup(func() {
		_ = s.listener.Close()
		s.cut()
		s.served.Wait()
	})
	return s
}

// cut ends all connections as they are.
func (s *server) cut() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, conn := range s.conns {
		_ = conn.(*tls.Conn).NetConn().Close()
	}
	s.conns = nil
}

// read takes messages until the client ends.
func (s *server) read(conn net.Conn) {
	defer conn.Close()
	in := bufio.NewReader(conn)
	for {
		length, err := in.ReadString(' ')
		if err != nil {
			return
		}
		n, err := strconv.Atoi(strings.TrimSuffix(length, " "))
		if err != nil || length[0] == '0' {
			s.t.Errorf("a message begins with %q", length)
			return
		}
		message := make([]byte, n)
		if _, err := io.ReadFull(in, message); err != nil {
			return
		}
		s.mu.Lock()
		s.messages = append(s.messages, string(message))
		s.mu.Unlock()
	}
}

func (s *server) count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.messages)
}

// message is the form of a message of this package (RFC 5424, section 6), up to its text.
var message = regexp.MustCompile(`^<(\d+)>1 (\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ) kms1 kmsd - audit - (\{.*\})$`)

// A clock runs as the test says.
type clock struct {
	mu sync.Mutex
	at time.Time
}

func (c *clock) now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.at
}

func (c *clock) add(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.at = c.at.Add(d)
}

func until(t *testing.T, what string, is func() bool) {
	t.Helper()
	limit := time.Now().Add(time.Minute)
	for tick := time.NewTicker(5 * time.Millisecond); !is(); <-tick.C {
		if time.Now().After(limit) {
			t.Fatalf("%s: not after a minute", what)
		}
	}
}

// TestSyslog sends records to a server that loses its connections.
func TestSyslog(t *testing.T) {
	t.Parallel()
	server, p, c := newServer(t, false), newFixture(t), &clock{at: time.Now()}
	target := delivery.NewSyslog(delivery.SyslogConfig{Address: server.listener.Addr().String(), CA: server.ca, Host: "kms1", Urgent: true, Now: c.now})
	s := p.start(t, target)
	p.write(t, 100)
	until(t, "the first records", func() bool { return server.count() >= 100 })
	server.cut() // nothing was settled: all of it comes again
	p.write(t, 100)
	until(t, "all records", func() bool { return server.count() >= 300 })
	c.add(time.Minute)
	until(t, "a Settle", func() bool {
		text, err := os.ReadFile(filepath.Join(p.dir, "sent"))
		return err == nil && strings.HasPrefix(string(text), `{"seq":200,`) && !strings.Contains(string(text), "until")
	})
	p.write(t, 1)
	stop(s, time.Minute)
	if got := server.count(); got != 301 {
		t.Errorf("the server has %d messages, want 100 of them twice", got)
	}
	var ids []string
	for _, text := range server.messages {
		m := message.FindStringSubmatch(text)
		if m == nil || m[1] != "110" || !strings.Contains(m[3], `"eventTime":"`+m[2]+`"`) {
			t.Fatalf("got the message %s", text)
		}
		ids = append(ids, eventID([]byte(m[3])))
	}
	wantAll(t, ids, 201)
}

// TestDeafServer: a server that accepts bytes but reads nothing confirms no record.
func TestDeafServer(t *testing.T) {
	t.Parallel()
	server, p := newServer(t, true), newFixture(t)
	s := p.start(t, delivery.NewSyslog(delivery.SyslogConfig{Address: server.listener.Addr().String(), CA: server.ca, Now: time.Now}))
	p.write(t, 3)
	stop(s, 500*time.Millisecond)
	if text, err := os.ReadFile(filepath.Join(p.dir, "sent")); err == nil && !strings.HasPrefix(string(text), `{"seq":0,`) {
		t.Errorf("the place is %s", text)
	}
}

// TestWrongServer: nothing is sent to a server that cannot prove its name.
func TestWrongServer(t *testing.T) {
	t.Parallel()
	server := newServer(t, false)
	_, port, _ := net.SplitHostPort(server.listener.Addr().String())
	for name, cfg := range map[string]delivery.SyslogConfig{
		"another authority": {Address: server.listener.Addr().String(), CA: newServer(t, false).ca},
		"another name":      {Address: "localhost:" + port, CA: server.ca},
		"no authority":      {Address: server.listener.Addr().String()},
		"no certificate":    {Address: server.listener.Addr().String(), CA: "syslog_test.go"},
	} {
		if err := delivery.NewSyslog(cfg).Check(t.Context()); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}
