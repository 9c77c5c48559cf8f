package kmipserver_test

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"sync/atomic"
	"testing"
	"time"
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

func TestRequestSeesThatItsClientIsGone(t *testing.T) {
	t.Parallel()
	simulate(t, 10, func(t *testing.T, r *rig) {
		c := r.connect(r.client("111111111111", "client"))
		request := message("checking")
		for _, sent := range [][]byte{request, bytes.Repeat(request, 2)} { // the check may read a part of the next request
			got := make([]byte, len(sent))
			_, err := c.Write(sent)
			if _, readErr := io.ReadFull(c, got); err != nil || readErr != nil || !bytes.Equal(got, sent) || r.wasGone.Load() {
				t.Fatalf("a waiting client got %q, %v, %v; gone: %t", got, err, readErr, r.wasGone.Load())
			}
		}
		_, err := c.Write(request)
		if err := errors.Join(err, c.Close()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Second)
		if !r.wasGone.Load() {
			t.Error("a client that has disconnected counts as waiting")
		}
	})
}
