package delivery

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"time"
)

// errServerClosed is returned when the server closes a connection before the node does.
var errServerClosed = errors.New("the syslog server closed the connection: it may refuse this node's certificate, " +
	"or be a proxy without a backend")

// A link is one connection to a syslog server. It is dialed and watched in the background.
type link struct {
	begun  time.Time
	cancel context.CancelFunc

	dialed chan struct{} // closed when conn and opened are set, or the link has ended
	conn   *tls.Conn     // nil if dialing failed
	opened time.Time     // when the handshake was complete

	ended chan struct{} // closed when the connection has ended and err is set
	err   error         // nil if the server closed the connection cleanly

	firstWrite, lastWrite time.Time // owned by the writing goroutine
}

// newLink starts to connect. The caller must close the link.
func newLink(dial func(context.Context) (*tls.Conn, error)) *link {
	ctx, cancel := context.WithCancel(context.Background())
	l := &link{begun: time.Now(), cancel: cancel, dialed: make(chan struct{}), ended: make(chan struct{})}
	go func() {
		l.conn, l.err = dial(ctx)
		l.opened = time.Now()
		close(l.dialed)
		if l.err == nil {
			context.AfterFunc(ctx, func() { _ = l.conn.NetConn().Close() })
			_, l.err = io.Copy(io.Discard, l.conn) // servers send no data
		}
		close(l.ended)
	}()
	return l
}

// connect waits for the handshake.
func (l *link) connect(ctx context.Context) error {
	select {
	case <-l.dialed:
	case <-ctx.Done():
		return fmt.Errorf("connecting to the syslog server: %w", context.Cause(ctx))
	}
	if l.conn == nil {
		return fmt.Errorf("connecting to the syslog server: %w", l.err)
	}
	return l.failure()
}

func (l *link) hasEnded() bool {
	select {
	case <-l.ended:
		return true
	default:
		return false
	}
}

// failure returns nil while the connection is open, and otherwise why it has ended.
func (l *link) failure() error {
	switch {
	case !l.hasEnded():
		return nil
	case l.err == nil:
		return errServerClosed
	}
	return fmt.Errorf("%w: %w", errServerClosed, withoutAddresses(l.err))
}

// withoutAddresses removes the local port from an error, so that a repeated failure is logged once.
func withoutAddresses(err error) error {
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Source != nil {
		return op.Err
	}
	return err
}

// staysOpen waits until the given time, and returns nil if the connection is then still open.
func (l *link) staysOpen(ctx context.Context, until time.Time) error {
	if !time.Now().Before(until) {
		return l.failure()
	}
	timer := time.NewTimer(time.Until(until))
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-l.ended:
	case <-ctx.Done():
		return fmt.Errorf("waiting for the syslog server: %w", context.Cause(ctx))
	}
	return l.failure()
}

// write sends messages.
func (l *link) write(ctx context.Context, messages []byte) error {
	if err := l.connect(ctx); err != nil {
		return err
	}
	if err := l.conn.SetWriteDeadline(time.Now().Add(serverTimeout)); err != nil {
		return fmt.Errorf("sending to the syslog server: %w", withoutAddresses(err))
	}
	stop := context.AfterFunc(ctx, func() { _ = l.conn.SetWriteDeadline(time.Unix(1, 0)) })
	defer stop()
	if _, err := l.conn.Write(messages); err != nil {
		return fmt.Errorf("sending to the syslog server: %w", withoutAddresses(err))
	}
	l.lastWrite = time.Now()
	if l.firstWrite.IsZero() {
		l.firstWrite = l.lastWrite
	}
	return nil
}

// acknowledged waits until the server's TCP stack has acknowledged every byte.
func (l *link) acknowledged(ctx context.Context) error {
	socket, ok := l.conn.NetConn().(*net.TCPConn)
	if !ok { // not TCP, so there is no kernel buffer
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, serverTimeout)
	defer cancel()
	for pause := 50 * time.Microsecond; ; pause = min(2*pause, 5*time.Millisecond) {
		n, err := unacknowledged(socket)
		if err != nil || n == 0 {
			return err
		}
		if err := l.staysOpen(ctx, time.Now().Add(pause)); err != nil {
			return err
		}
	}
}

// finish closes the node's side of the connection and returns how long the server then took to
// close its side. The server's close does not say why it happened, so the server is first given
// time to close on its own initiative, which is a failure.
func (l *link) finish(ctx context.Context) (time.Duration, error) {
	if err := l.connect(ctx); err != nil {
		return 0, err
	}
	for _, until := range []time.Time{l.firstWrite.Add(proxyTime), l.lastWrite.Add(refusalTime)} {
		if err := l.staysOpen(ctx, until); err != nil {
			return 0, err
		}
	}
	if err := l.conn.CloseWrite(); err != nil {
		return 0, fmt.Errorf("closing the connection to the syslog server: %w", withoutAddresses(err))
	}
	closed := time.Now()
	ctx, cancel := context.WithTimeout(ctx, serverTimeout)
	defer cancel()
	select {
	case <-l.ended:
	case <-ctx.Done():
		return 0, fmt.Errorf("the syslog server is not reading from the connection: %w", context.Cause(ctx))
	}
	// Many servers close without TLS's close_notify. With unread data their kernel would have sent a reset.
	if l.err != nil && !errors.Is(l.err, io.ErrUnexpectedEOF) {
		return 0, l.failure()
	}
	return time.Since(closed), nil
}

// close drops the connection and waits for the link's goroutine. A nil link has nothing to close.
func (l *link) close() {
	if l == nil {
		return
	}
	l.cancel()
	<-l.ended
}

// release closes a link on which nothing was written. It sends close_notify, without which rsyslog
// logs an error.
func (l *link) release() {
	if l == nil {
		return
	}
	select {
	case <-l.dialed:
		if l.conn != nil && !l.hasEnded() {
			_ = l.conn.CloseWrite() // nothing depends on it
		}
	default:
	}
	l.close()
}
