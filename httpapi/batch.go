package httpapi

import (
	"net"
	"runtime"
	"time"
)

// maxBatch bounds the bytes that a batchConn holds back.
const maxBatch = 8 << 10

// batchListener wraps the connections of a listener in batchConns.
type batchListener struct{ *listener }

func (l batchListener) Accept() (net.Conn, error) {
	c, err := l.listener.Accept()
	if err != nil {
		return nil, err
	}
	return newBatchConn(c.(*connection)), nil
}

// A batchConn combines small writes once its connection carries HTTP/2. net/http sends the headers
// and the body of each response separately. Here they wait until the other runnable goroutines have
// had their turn, and then share one system call. An error is returned by a later Write.
type batchConn struct {
	*connection
	// lock guards pending and err, and is held while sending. It is a channel because virtual time
	// does not advance while a goroutine waits for a mutex.
	lock    chan struct{}
	pending []byte
	err     error
}

func newBatchConn(c *connection) *batchConn {
	return &batchConn{connection: c, lock: make(chan struct{}, 1)}
}

// Write implements net.Conn.
func (c *batchConn) Write(b []byte) (int, error) {
	if !c.multiplexed.Load() {
		return c.connection.Write(b)
	}
	c.lock <- struct{}{}
	defer func() { <-c.lock }()
	if c.err == nil {
		c.add(b)
	}
	if c.err != nil {
		return 0, c.err
	}
	return len(b), nil
}

// add appends b to the batch, or sends both if b does not fit. c.lock is held.
func (c *batchConn) add(b []byte) {
	if len(c.pending)+len(b) > maxBatch {
		c.sendPending()
		c.send(b)
		return
	}
	if len(c.pending) == 0 {
		go func() {
			runtime.Gosched()
			c.flush()
		}()
	}
	c.pending = append(c.pending, b...)
}

func (c *batchConn) flush() {
	c.lock <- struct{}{}
	defer func() { <-c.lock }()
	c.sendPending()
}

func (c *batchConn) sendPending() {
	c.send(c.pending)
	c.pending = c.pending[:0]
}

// send writes b within writeGrace. It closes the connection if that fails, because there may be no
// later Write to report the error. c.lock is held.
func (c *batchConn) send(b []byte) {
	if len(b) == 0 || c.err != nil {
		return
	}
	_ = c.connection.SetWriteDeadline(time.Now().Add(writeGrace)) // a closed connection is reported by Write
	if _, c.err = c.connection.Write(b); c.err != nil {
		_ = c.connection.Close() // the first error is the cause
	}
}

// SetWriteDeadline implements net.Conn. net/http clears the deadline after a write, and TLS moves it
// into the past after its last one. Both are ignored, because those bytes may still be pending.
func (c *batchConn) SetWriteDeadline(t time.Time) error {
	if c.multiplexed.Load() && !t.After(time.Now()) {
		return nil
	}
	return c.connection.SetWriteDeadline(t)
}

// Close gives the pending bytes flushGrace to be sent, and closes the connection.
func (c *batchConn) Close() error {
	if c.multiplexed.Load() {
		abort := time.AfterFunc(flushGrace, func() { _ = c.connection.Close() }) // reported by the Close below
		defer abort.Stop()
		c.flush()
	}
	return c.connection.Close()
}
