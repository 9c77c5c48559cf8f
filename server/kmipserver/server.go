// Package kmipserver is the KMIP listener: mutual TLS, message framing, timeouts and connection
// limits. It does not decode messages.
//
// A client is identified by the public key of its certificate. The issuer, the names and the dates in
// that certificate are ignored.
//
// Trust: anyone who reaches the port can cause TLS handshakes. Their number, duration and log lines
// are limited, and they never displace an authenticated connection. No message is read before the
// peer has proved that it has a client's private key. Such a client can take more than its share of
// the connections only while no other needs them.
package kmipserver

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/sys/invalidcred"
)

const (
	// MaxMessage limits a request, including its header, in bytes.
	MaxMessage = 256 << 10
	// defaultConnections is the default of Config.MaxConnections.
	defaultConnections = 1000
	// maxHandshakes limits the connections that are not authenticated yet.
	maxHandshakes = 256
	// maxAccountRequests limits the requests of one account that are read, served or answered at the same
	// time. Its further requests wait, so that it cannot fill the memory or the pipeline's admission pools.
	maxAccountRequests = 32
	// maxClientRequests leaves some of those to the account's other clients.
	maxClientRequests = 24

	handshakeTimeout = 10 * time.Second
	// transferTimeout limits reading the rest of a request, and writing a response.
	transferTimeout = 10 * time.Second
	// requestTimeout limits serving a request, and separately each wait for a turn.
	requestTimeout = 30 * time.Second
	// acceptPause follows a failure to accept, such as a lack of file descriptors.
	acceptPause = 100 * time.Millisecond
	// quietPoll is how often Quiesce checks for remaining connections.
	quietPoll = 10 * time.Millisecond
)

// ErrUnknownClient is wrapped by the error of Backend.Identify for a key that is not accepted.
var ErrUnknownClient = errors.New("the client is not accepted")

// Client is the sender of a request.
type Client interface {
	// IsGone reports whether it has disconnected. Only the goroutine that handles the request may ask.
	IsGone() bool
}

// Backend authenticates clients and serves their requests. It must be safe for concurrent use. A
// fingerprint is the SHA-256 hash of a SubjectPublicKeyInfo.
type Backend interface {
	// Identify returns the client that has a public key. It decides only whether the handshake
	// succeeds: Handle authenticates each request again.
	Identify(ctx context.Context, fingerprint [32]byte) (account, name string, err error)
	// Handle returns the response to one whole message, and whether the connection stays open. It
	// must not keep either slice, because both are wiped.
	Handle(ctx context.Context, fingerprint [32]byte, source awstypes.Source, client Client, request []byte) (response []byte, keep bool)
	// TooLarge returns the response to a request of more than MaxMessage bytes.
	TooLarge() []byte
	// Reserve charges size bytes to the node's memory limit, until release is called.
	Reserve(account string, size int64) (release func(), ok bool)
	// NoMemory returns the response after Reserve has failed. request is nil if it was discarded.
	NoMemory(request []byte) []byte
}

// Config configures a Server. Only MaxConnections and Invalid are optional.
type Config struct {
	Backend Backend
	// Certificate returns the listener's certificate, as tls.Config.GetCertificate does.
	Certificate func(*tls.ClientHelloInfo) (*tls.Certificate, error)
	// MaxConnections limits the authenticated connections.
	MaxConnections int
	Logger         *slog.Logger
	Registerer     prometheus.Registerer
	// Invalid counts the handshakes of unknown clients.
	Invalid *invalidcred.Counter
}

// Server serves KMIP on one listener.
type Server struct {
	cfg      Config
	listener net.Listener
	metrics  *metrics
	refusals refusalLog

	// handshakes holds connections by address, and clients holds them by account and client.
	handshakes, clients *pool
	open                atomic.Int64 // connections whose goroutine runs
	quiet               atomic.Bool  // no new connection or request is accepted
}

// New returns a server that owns l. Call Serve, and finally Shutdown. If l is nil, the server only has
// metrics, and Serve must not be called. Idle clients stay connected, so l must enable TCP keepalive,
// as net.Listen does.
func New(cfg Config, l net.Listener) *Server {
	if cfg.MaxConnections == 0 {
		cfg.MaxConnections = defaultConnections
	}
	s := &Server{cfg: cfg, listener: l, handshakes: newPool(maxHandshakes), clients: newPool(cfg.MaxConnections)}
	s.metrics = newMetrics(cfg.Registerer, s.clients.size)
	s.refusals.log = cfg.Logger
	return s
}

// Serve accepts connections until Shutdown. Their requests are not canceled with ctx.
func (s *Server) Serve(ctx context.Context) {
	ctx = context.WithoutCancel(ctx)
	for {
		raw, err := s.listener.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil:
			s.refusals.warn("the KMIP listener cannot accept a connection", "err", err)
			time.Sleep(acceptPause)
		default:
			s.admit(ctx, raw)
		}
	}
}

// admit starts the goroutine of a new connection.
func (s *Server) admit(ctx context.Context, raw net.Conn) {
	ctx, cancel := context.WithCancel(ctx)
	c := &conn{server: s, raw: raw, cancel: cancel}
	s.open.Add(1)
	if s.handshakes.add(c, networkOf(raw.RemoteAddr()), "") {
		s.metrics.closed(closedDisplaced)
	}
	go func() {
		defer s.open.Add(-1)
		c.serve(ctx)
	}()
}

// Quiesce closes each connection as soon as it has no request in progress, and refuses new ones until
// Resume. It returns when none is left, or with the error of ctx.
func (s *Server) Quiesce(ctx context.Context) error {
	s.quiet.Store(true)
	tick := time.NewTicker(quietPoll)
	defer tick.Stop()
	for {
		s.each((*conn).closeIfIdle)
		if s.open.Load() == 0 {
			return nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Resume undoes Quiesce.
func (s *Server) Resume() { s.quiet.Store(false) }

// Shutdown closes the listener and lets the requests in progress finish. When ctx is done, it closes
// their connections too.
func (s *Server) Shutdown(ctx context.Context) error {
	if s.listener != nil {
		_ = s.listener.Close() // it fails only if it is closed already
	}
	err := s.Quiesce(ctx)
	s.each((*conn).abort)
	return err
}

func (s *Server) each(f func(*conn)) {
	s.handshakes.each(f)
	s.clients.each(f)
}
