package delivery

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/internal/sys/bounded"
	"github.com/kmsd/kmsd/internal/text/textfile"
)

// A SyslogConfig configures a syslog target. All fields except Address and Now are optional.
type SyslogConfig struct {
	Address string // HOST:PORT
	// CA is a PEM file with the CA certificates for verifying the server. The default is the
	// system's roots.
	CA string
	// Cert and Key are PEM files with this node's client certificate and its private key.
	Cert, Key string
	Host      string // this node's name in the messages
	// Urgent is set if API responses wait for the server. Its TCP stack must then have acknowledged
	// the bytes, on a connection that the server has had time to refuse.
	Urgent bool
	Now    func() time.Time
}

const (
	// serverTimeout bounds connecting to the server, each write, and each wait for its response.
	serverTimeout = 10 * time.Second
	// refusalTime is how long a server has to refuse a handshake or a write by closing the connection.
	// rsyslog checks the client's name after the handshake, and so does every server in TLS 1.3.
	refusalTime = time.Second
	// proxyTime is how long a TLS proxy has to find that its backend is down. HAProxy retries for 3 s.
	proxyTime = 4 * time.Second
	// promptClose is how soon the server's close must follow the node's to count as a response without a
	// probe, and maxProbe bounds that probe.
	promptClose = 500 * time.Millisecond
	maxProbe    = 30 * time.Second
)

// A Syslog is a Target that sends to a syslog server (RFC 5424) over TLS (RFC 5425).
//
// The protocol has no acknowledgments. Records are therefore settled by closing their connection,
// after the server has kept it open for a while, and waiting for the server to close it too, which
// shows that it has read everything. If the connection ends in any other way, they are sent again.
type Syslog struct {
	cfg  SyslogConfig
	dial func(ctx context.Context, network, address string) (net.Conn, error)

	link    *link        // carries the records; nil if none was sent since the last Settle
	since   time.Time    // when link got its first record
	standby *link        // with Urgent, the next link, opened early so that responses need not wait for refusalTime
	wrote   bool         // something was written since Resume
	drops   atomic.Int32 // failures after a write, since records were last settled
	buf     []byte
	event   search.Event
}

var (
	_ Target            = (*Syslog)(nil)
	_ backgroundSettler = (*Syslog)(nil)
)

// NewSyslog returns a target that connects when there is something to send. With Urgent it keeps a
// connection ready from Resume until Close.
func NewSyslog(cfg SyslogConfig) *Syslog {
	return &Syslog{cfg: cfg, dial: new(net.Dialer).DialContext}
}

// Resume implements Target.
func (s *Syslog) Resume([]byte) error {
	s.Close()
	if s.wrote {
		s.drops.Add(1)
	}
	s.wrote = false
	s.prepare()
	return nil
}

// tls reads the files for each connection, because certificates are replaced. Sessions are not
// resumed: rsyslog's OpenSSL driver fails such handshakes when it asks for client certificates.
func (s *Syslog) tls() (*tls.Config, error) {
	host, _, err := net.SplitHostPort(s.cfg.Address)
	if err != nil {
		return nil, err
	}
	out := &tls.Config{ServerName: host, MinVersion: tls.VersionTLS12}
	if s.cfg.CA != "" {
		text, err := bounded.ReadFile(s.cfg.CA, bounded.DefaultLimit)
		if err != nil {
			return nil, err
		}
		if err := textfile.CheckEncoding(text); err != nil {
			return nil, fmt.Errorf("%s: %w", s.cfg.CA, err)
		}
		out.RootCAs = x509.NewCertPool()
		if !out.RootCAs.AppendCertsFromPEM(textfile.PEM(text)) {
			return nil, fmt.Errorf("%s has no certificate", s.cfg.CA)
		}
	}
	if s.cfg.Cert != "" {
		certText, certErr := bounded.ReadFile(s.cfg.Cert, bounded.DefaultLimit)
		keyText, keyErr := bounded.ReadFile(s.cfg.Key, bounded.DefaultLimit)
		if err := cmp.Or(textfile.CheckEncoding(certText), textfile.CheckEncoding(keyText)); err != nil {
			return nil, fmt.Errorf("%s or %s: %w", s.cfg.Cert, s.cfg.Key, err)
		}
		cert, err := tls.X509KeyPair(textfile.PEM(certText), textfile.PEM(keyText))
		if err := cmp.Or(certErr, keyErr, err); err != nil {
			return nil, err
		}
		out.Certificates = []tls.Certificate{cert}
	}
	return out, nil
}

// handshake opens a connection.
func (s *Syslog) handshake(ctx context.Context) (*tls.Conn, error) {
	cfg, err := s.tls()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, serverTimeout)
	defer cancel()
	raw, err := s.dial(ctx, "tcp", s.cfg.Address)
	if err != nil {
		return nil, err
	}
	conn := tls.Client(raw, cfg)
	if err := conn.HandshakeContext(ctx); err != nil {
		_ = raw.Close() // nothing was sent
		return nil, withoutAddresses(err)
	}
	return conn, nil
}

// Check connects to the server and fails unless the connection stays open for four seconds. It sends
// no message.
func (s *Syslog) Check(ctx context.Context) error { return s.probe(ctx, proxyTime) }

// probe returns nil if the server keeps a new connection open for the given time.
func (s *Syslog) probe(ctx context.Context, d time.Duration) error {
	l := newLink(s.handshake)
	defer l.release()
	if err := l.connect(ctx); err != nil {
		return err
	}
	return l.staysOpen(ctx, l.opened.Add(d))
}

// prepare opens the standby connection if replies wait for the server, and replaces one that has
// ended, for example by an idle timeout.
func (s *Syslog) prepare() {
	if s.standby != nil && s.standby.hasEnded() && time.Since(s.standby.begun) >= settleEvery {
		s.standby.close()
		s.standby = nil
	}
	if s.standby == nil && s.cfg.Urgent {
		s.standby = newLink(s.handshake)
	}
}

// nextLink returns the standby connection if it is usable, or a new one.
func (s *Syslog) nextLink() *link {
	l := s.standby
	s.standby = nil
	if l != nil && !l.hasEnded() {
		return l
	}
	l.close()
	return newLink(s.handshake)
}

// Send implements Target.
func (s *Syslog) Send(ctx context.Context, lines [][]byte) (bool, error) {
	if s.link == nil {
		s.link, s.since = s.nextLink(), s.cfg.Now()
	}
	s.buf = s.buf[:0]
	for _, line := range lines {
		if err := s.event.Parse(line); err != nil { // the line is sent regardless
			s.event = search.Event{Line: line}
		}
		s.buf = appendMessage(s.buf, s.cfg.Host, &s.event)
	}
	if err := s.link.write(ctx, s.buf); err != nil {
		return false, err
	}
	s.wrote = true
	if !s.cfg.Urgent {
		return true, nil
	}
	if err := s.link.acknowledged(ctx); err != nil {
		return false, err
	}
	probation := refusalTime
	if s.drops.Load() > 1 { // more than a restart of the server explains
		probation = proxyTime
	}
	err := s.link.staysOpen(ctx, s.link.opened.Add(probation))
	return err == nil, err
}

// Due implements Target. Because it is called every second, it also keeps the standby connection open.
func (s *Syslog) Due() bool {
	s.prepare()
	return s.link != nil && (s.link.hasEnded() || s.cfg.Now().Sub(s.since) >= settleEvery)
}

// Settle implements Target. It keeps the connection open until that is four seconds old.
func (s *Syslog) Settle(ctx context.Context) ([]byte, bool, error) {
	err := <-s.beginSettle(ctx)
	return nil, err == nil, err
}

// beginSettle implements backgroundSettler. Later records go to another connection.
func (s *Syslog) beginSettle(ctx context.Context) <-chan error {
	l, result := s.link, make(chan error, 1)
	s.link = nil
	switch {
	case l == nil:
		result <- nil
	case l.hasEnded(): // reported at once, so that no later record overtakes these
		l.close()
		result <- l.failure()
	default:
		go func() {
			err := s.confirm(ctx, l)
			if err == nil {
				s.drops.Store(0)
			}
			result <- err
		}()
	}
	return result
}

// confirm closes a link and returns nil if the server has read all that was sent on it.
func (s *Syslog) confirm(ctx context.Context, l *link) error {
	took, err := l.finish(ctx)
	l.close()
	if err != nil || took <= promptClose {
		return err
	}
	// Either the server is busy, or a proxy has given up on its backend. A proxy would close another
	// connection at the same age.
	return s.probe(ctx, min(time.Since(l.opened), maxProbe)+refusalTime)
}

// Close implements Target.
func (s *Syslog) Close() {
	s.link.close() // what was not settled is sent again
	s.standby.release()
	s.link, s.standby = nil, nil
}
