package apitls

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

const (
	// pollEvery is how often a Source checks for changed files or a due renewal.
	pollEvery = 2 * time.Second
	// warnEvery is how often a warning of the expiry is repeated.
	warnEvery = 24 * time.Hour
	// failureLogEvery is how often an unchanged failure is logged again.
	failureLogEvery = time.Hour
	// startupGrace is how long a missing certificate is not logged as an error. The CA is in the
	// cluster's state, which is not available immediately.
	startupGrace = 30 * time.Second
)

// errNoCertificate fails handshakes until there is a certificate.
var errNoCertificate = errors.New("this node has no API certificate yet")

// Config configures both kinds of Source.
type Config struct {
	// Logger logs new certificates, failures and expiry warnings. It is required.
	Logger *slog.Logger
	// Registerer gets the metrics. Nil means a private registry.
	Registerer prometheus.Registerer
	// Now is the wall clock used to check validity periods. The default is time.Now.
	Now func() time.Time
	// Ticks triggers Run's checks. The default is every 2 s.
	Ticks <-chan time.Time
}

// loader supplies certificates. Only one goroutine calls it at a time.
type loader interface {
	// next returns the certificate to use from now on, or nil to keep the current one. With force,
	// it always loads or issues one. After an error, it is called again on every tick.
	next(now time.Time, force bool) (*tls.Certificate, error)
}

// A Source holds the certificate in use. Its methods may be called by any
// goroutine.
type Source struct {
	cfg     Config
	loader  loader
	metrics *metrics
	current atomic.Pointer[chain] // nil until there is one

	mu            sync.Mutex // held while the loader runs
	warned        time.Time  // guarded by mu
	lastFailure   string     // guarded by mu: the failure that was logged last
	failureLogged time.Time  // guarded by mu
	failingSince  time.Time  // guarded by mu: when the failures began; zero if the last attempt succeeded
}

// A chain is a certificate in use.
type chain struct {
	pair   *tls.Certificate
	issuer *x509.Certificate // as in Verdict
}

func newSource(cfg Config, m loader) (*Source, error) {
	if cfg.Logger == nil {
		return nil, errors.New("apitls: Config needs a Logger")
	}
	if cfg.Registerer == nil {
		cfg.Registerer = prometheus.NewRegistry()
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	s := &Source{cfg: cfg, loader: m}
	var err error
	s.metrics, err = newMetrics(cfg.Registerer, s.NotAfter)
	return s, err
}

// TLS returns a new server configuration that presents the current certificate in each handshake.
// It allows TLS 1.3, and TLS 1.2 with forward secrecy and authenticated encryption.
func (s *Source) TLS() *tls.Config {
	return &tls.Config{
		MinVersion:   tls.VersionTLS12,
		CipherSuites: append([]uint16(nil), suites...),
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			if c := s.current.Load(); c != nil {
				return c.pair, nil
			}
			return nil, errNoCertificate
		},
	}
}

// suites are those of TLS 1.2 that Go offers by default, without CBC. TLS 1.3 has
// no others.
var suites = []uint16{
	tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,
	tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
	tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384,
	tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,
	tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256,
	tls.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
}

// NotAfter returns when the current certificate expires, or the zero time if there is none.
func (s *Source) NotAfter() time.Time {
	if c := s.current.Load(); c != nil {
		return c.pair.Leaf.NotAfter
	}
	return time.Time{}
}

// Run keeps the certificate up to date until ctx is done. A failure is retried on the next tick,
// and logged once per hour while it stays the same.
func (s *Source) Run(ctx context.Context) {
	ticks := s.cfg.Ticks
	if ticks == nil {
		t := time.NewTicker(pollEvery)
		defer t.Stop()
		ticks = t.C
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticks:
			s.check()
		}
	}
}

// Reload immediately rereads the files or issues a new certificate. It handles SIGHUP. After an
// error, the current certificate stays in use.
func (s *Source) Reload() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.renew(true)
}

// check renews when it is due.
func (s *Source) check() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.logFailure(s.renew(false))
}

// renew gets a certificate from the loader. The caller holds mu.
func (s *Source) renew(force bool) error {
	now := s.cfg.Now()
	cert, err := s.loader.next(now, force)
	switch {
	case err != nil:
		s.metrics.failed.Inc()
	case cert != nil:
		s.current.Store(&chain{cert, firstIssuerToEnd(cert)})
		s.metrics.renewed.Inc()
		s.cfg.Logger.Info("the API has a new certificate", "subject", cert.Leaf.Subject.String(),
			"serial", cert.Leaf.SerialNumber.Text(16), "not_before", cert.Leaf.NotBefore, "not_after", cert.Leaf.NotAfter)
	}
	s.warn(now)
	return err
}

// logFailure logs a failure, with rate limiting. The caller holds mu.
func (s *Source) logFailure(err error) {
	if err == nil {
		s.lastFailure, s.failingSince = "", time.Time{}
		return
	}
	now := s.cfg.Now()
	if err.Error() == s.lastFailure && now.Sub(s.failureLogged) < failureLogEvery {
		return
	}
	if s.failingSince.IsZero() {
		s.failingSince = now
	}
	if s.current.Load() == nil && now.Sub(s.failingSince) < startupGrace {
		s.cfg.Logger.Debug("the API has no certificate yet", "error", err)
		return
	}
	s.lastFailure, s.failureLogged = err.Error(), now
	s.cfg.Logger.Error("the API's certificate cannot be renewed", "error", err)
}

// valid reports whether a certificate is within its validity period.
func valid(c *x509.Certificate, now time.Time) bool {
	return !now.Before(c.NotBefore) && !now.After(c.NotAfter)
}
