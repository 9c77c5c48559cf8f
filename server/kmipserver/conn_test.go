package kmipserver_test

import (
	"errors"
	"io"
	"net"
	"os"
	"sync/atomic"
	"testing"
)

// A lateListener's connections miss the deadline of one write once late is set, as in a process that was frozen.
type lateListener struct {
	net.Listener
	late *atomic.Bool
}

func (l lateListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return lateConn{c, l.late}, nil
}

type lateConn struct {
	net.Conn
	late *atomic.Bool
}

func (c lateConn) Write(b []byte) (int, error) {
	isLate := c.late.Swap(false)
	if isLate {
		return 0, os.ErrDeadlineExceeded
	}
	return c.Conn.Write(b)
}

func TestLateWriteDoesNotLookLikeCorruption(t *testing.T) {
	t.Parallel()
	simulate(t, 10, func(t *testing.T, r *rig) {
		c := r.connect(r.client("111111111111", "client"))
		r.late.Store(true)
		if _, err := c.Write(message("12345678")); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
			t.Errorf("got %v, want EOF", err)
		}
	})
}
