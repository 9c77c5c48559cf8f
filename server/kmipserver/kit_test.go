package kmipserver_test

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"io"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/server/kmipserver"
	"github.com/kmsd/kmsd/test/kit/memnet"
)

// A rig is a server whose back end echoes requests. One with the body "blocking" waits for release.
type rig struct {
	*kmipserver.Server
	t        *testing.T
	network  *memnet.Network
	addr     string
	registry *prometheus.Registry
	release  chan struct{}
	late     atomic.Bool // see lateListener
	wasGone  atomic.Bool // the client of the last request "checking"

	mu      sync.Mutex
	clients map[[32]byte][2]string // guarded by mu
	memory  int64                  // guarded by mu: reserved bytes
	limit   int64                  // guarded by mu: of memory, or 0
	blocked int                    // guarded by mu
	source  awstypes.Source        // guarded by mu: of the last request
	log     bytes.Buffer           // guarded by mu
}

// simulate runs a test against a server in virtual time.
func simulate(t *testing.T, connections int, test func(*testing.T, *rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t, network: memnet.New(1), registry: prometheus.NewRegistry(), release: make(chan struct{}), clients: map[[32]byte][2]string{}}
		l, err := r.network.Machine(0).Listen(":5696")
		if err != nil {
			t.Fatal(err)
		}
		own := selfSigned(t)
		r.addr, r.Server = l.Addr().String(), kmipserver.New(kmipserver.Config{
			Backend: r, MaxConnections: connections, Logger: slog.New(slog.NewTextHandler(r, nil)), Registerer: r.registry,
			Certificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return &own, nil },
		}, lateListener{l, &r.late})
		go r.Serve(t.Context())
		test(t, r)
		if err := r.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

func (r *rig) Write(p []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.log.Write(p)
}

func (r *rig) Identify(_ context.Context, fingerprint [32]byte) (account, name string, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	id, ok := r.clients[fingerprint]
	if !ok {
		return "", "", kmipserver.ErrUnknownClient
	}
	return id[0], id[1], nil
}

func (r *rig) Handle(_ context.Context, fingerprint [32]byte, source awstypes.Source, client kmipserver.Client, request []byte) ([]byte, bool) {
	body := string(request[8:])
	r.mu.Lock()
	_, keep := r.clients[fingerprint]
	r.source = source
	if body == "blocking" {
		r.blocked++
	}
	r.mu.Unlock()
	switch body {
	case "blocking":
		<-r.release
	case "checking":
		time.Sleep(time.Second)
		r.wasGone.Store(client.IsGone())
	case "panicking":
		panic(body)
	}
	return bytes.Clone(request), keep
}

func (r *rig) TooLarge() []byte { return message("too large") }

func (r *rig) NoMemory([]byte) []byte { return message("no memory") }

func (r *rig) Reserve(_ string, size int64) (func(), bool) {
	return func() { r.charge(-size) }, r.charge(size)
}

func (r *rig) charge(size int64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.limit > 0 && r.memory+size > r.limit {
		return false
	}
	r.memory += size
	return true
}

// selfSigned returns a certificate that has no issuer in common with any other, and has expired.
func selfSigned(t *testing.T) tls.Certificate {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	leaf, _ := x509.ParseCertificate(der)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}
}

// client registers a client and returns its TLS configuration.
func (r *rig) client(account, name string) *tls.Config {
	cert := selfSigned(r.t)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.clients[sha256.Sum256(cert.Leaf.RawSubjectPublicKeyInfo)] = [2]string{account, name}
	return presenting(cert)
}

func presenting(certs ...tls.Certificate) *tls.Config {
	return &tls.Config{InsecureSkipVerify: true, Certificates: certs, CurvePreferences: []tls.CurveID{tls.CurveP256}}
}

// dial opens a connection without TLS from a numbered machine.
func (r *rig) dial(machine int) net.Conn {
	c, err := r.network.Machine(machine).Dial(r.t.Context(), r.addr)
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { c.Close() })
	return c
}

// connect returns a connection that has served one request.
func (r *rig) connect(cfg *tls.Config) *tls.Conn {
	r.t.Helper()
	c := tls.Client(r.dial(1), cfg)
	if !echoes(c) {
		r.t.Fatal("a client is not served")
	}
	return c
}

// message returns a Request Message (KMIP 1.4, section 9.1.3.1: tag 420078) around a body.
func message(body string) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{0x42, 0x00, 0x78, 0x01}, uint32(len(body))), body...)
}

func receives(c net.Conn, body string) bool {
	got := make([]byte, len(message(body)))
	_, err := io.ReadFull(c, got)
	return err == nil && bytes.Equal(got, message(body))
}

func echoes(c net.Conn) bool {
	_, err := c.Write(message("12345678"))
	return err == nil && receives(c, "12345678")
}

// untilClosed returns how long the server takes to end a connection, in whole seconds.
func untilClosed(c net.Conn) time.Duration {
	start := time.Now()
	_, _ = io.Copy(io.Discard, c)
	return time.Since(start).Round(time.Second)
}

// wantCount checks a counter with one label.
func (r *rig) wantCount(name, label string, want float64) {
	r.t.Helper()
	time.Sleep(time.Second)
	families, _ := r.registry.Gather()
	for _, f := range families {
		for _, m := range f.Metric {
			if f.GetName() == name && m.Label[0].GetValue() == label && m.Counter.GetValue() == want {
				return
			}
		}
	}
	r.t.Errorf("%s{%s} is not %v: %v", name, label, want, families)
}

const (
	handshakes = "kmsd_kmip_handshakes_total"
	dropped    = "kmsd_kmip_dropped_connections_total"
)

// logged returns the log.
func (r *rig) logged() string {
	time.Sleep(time.Second)
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.log.String()
}
