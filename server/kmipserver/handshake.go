package kmipserver

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"io"
	"log/slog"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/kmsd/kmsd/internal/apitls"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/sys/invalidcred"
	"github.com/kmsd/kmsd/internal/sys/writeguard"
)

// suites are those of TLS 1.2, all with forward secrecy. CBC is for clients without GCM, such as
// Java 7. Go prefers the others.
var suites = []uint16{
	tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
	tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384, tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,
	tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256, tls.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
	tls.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA, tls.TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA,
	tls.TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA, tls.TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA,
}

// attempt is what is known about a handshake so far.
type attempt struct {
	greeted       bool // a ClientHello has arrived
	account, name string
}

// handshake authenticates the peer and moves the connection to the clients' pool.
func (c *conn) handshake(ctx context.Context) bool {
	s := c.server
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	var a attempt
	c.tls = tls.Server(writeguard.Wrap(c.raw), c.tlsConfig(ctx, &a))
	_ = c.raw.SetDeadline(time.Now().Add(handshakeTimeout)) // it fails only if the handshake does
	if err := c.tls.Handshake(); err != nil {
		c.refused(err, &a)
		c.linger()
		return false
	}
	state := c.tls.ConnectionState()
	c.source = awstypes.Source{IP: ipOf(c.raw.RemoteAddr()).String()}
	c.source.TLSVersion, c.source.TLSCipher = apitls.Describe(&state)
	s.metrics.handshake(handshakeOK)
	s.handshakes.remove(c)
	if s.clients.add(c, a.account, a.name) {
		s.metrics.closed(closedDisplaced)
	}
	return true
}

// tlsConfig names no CAs in its certificate request, because clients would withhold a certificate
// from an earlier CA.
func (c *conn) tlsConfig(ctx context.Context, a *attempt) *tls.Config {
	cfg := &c.server.cfg
	return &tls.Config{
		MinVersion: tls.VersionTLS12, CipherSuites: suites, ClientAuth: tls.RequireAnyClientCert,
		SessionTicketsDisabled: true,
		// libkmip, which Ceph and Percona use, expects a response in one TLS record.
		DynamicRecordSizingDisabled: true,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			a.greeted = true
			return nil, nil
		},
		GetCertificate: cfg.Certificate,
		// This runs before the peer has proved that it has the private key.
		VerifyConnection: func(state tls.ConnectionState) (err error) {
			c.fingerprint = sha256.Sum256(state.PeerCertificates[0].RawSubjectPublicKeyInfo)
			a.account, a.name, err = cfg.Backend.Identify(ctx, c.fingerprint)
			return err
		},
	}
}

// refused counts and logs a failed handshake, unless this node closed the connection or it was a
// load balancer's TCP check.
func (c *conn) refused(err error, a *attempt) {
	result := handshakeFailed
	switch {
	case c.state.Load() == stateClosed, !a.greeted && (errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)):
		return
	case errors.Is(err, ErrUnknownClient):
		result = handshakeUnknown
		c.server.cfg.Invalid.Add(invalidcred.Attempt{Address: c.raw.RemoteAddr().String(), Credential: invalidcred.Certificate})
	case errors.Is(err, awstypes.ErrUnavailable):
		result = handshakeUnavailable
	case errors.Is(err, os.ErrDeadlineExceeded):
		result = handshakeTimedOut
	}
	c.server.metrics.handshake(result)
	text := err.Error() // it can quote the peer's lists of algorithms
	attrs := []any{"peer", c.raw.RemoteAddr().String(), "err", text[:min(len(text), maxLoggedError)]}
	if c.fingerprint != [32]byte{} {
		attrs = append(attrs, "fingerprint", hex.EncodeToString(c.fingerprint[:]))
	}
	c.server.refusals.warn("refused a KMIP connection", attrs...)
}

const (
	maxLoggedError = 300 // bytes
	// At most refusalBurst lines are logged in each refusalPeriod.
	refusalBurst  = 10
	refusalPeriod = time.Minute
)

// refusalLog limits the log lines that unauthenticated peers can cause.
type refusalLog struct {
	log *slog.Logger

	mu         sync.Mutex
	began      time.Time // guarded by mu: the start of the period
	logged     int       // guarded by mu: lines in the period
	suppressed int       // guarded by mu: since the last line
}

func (l *refusalLog) warn(message string, attrs ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.began) >= refusalPeriod {
		l.began, l.logged = time.Now(), 0
	}
	if l.logged == refusalBurst {
		l.suppressed++
		return
	}
	l.log.Warn(message, append(attrs, "suppressed", l.suppressed)...)
	l.logged++
	l.suppressed = 0
}
