package httpapi

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kmsd/kmsd/httpapi/internal/fastpath"
)

const (
	// connectionAllowance is how many bytes of memory the requests in flight on one connection may
	// use even when the node's memory limit is reached. It is enough for two ordinary calls.
	connectionAllowance = 64 << 10
	// freeInput is how many bytes a client may send ahead of a complete request, including the TLS
	// handshake, before they count toward the memory limit. Ordinary clients send no more.
	freeInput = 6 << 10
	// flushGrace is how long a response is given to leave the process after its call has finished.
	flushGrace = time.Second
	// inputCost is how many bytes of memory one byte of incomplete headers can take:
	// net/http keeps a short field like "ab:" in sixty bytes and more.
	inputCost = 20
	// maxInput bounds the input that is counted. Longer headers are refused anyway.
	maxInput = maxHeader + 4<<10
)

// errHeaderMemory closes a connection when there is no memory left for its headers.
var errHeaderMemory = errors.New("httpapi: not enough memory for longer headers")

// connection is a client connection with its resource accounting.
type connection struct {
	net.Conn
	all *connections
	// lastActive is when a request last began or ended, in Unix nanoseconds. Before the first
	// request it is when the connection was accepted.
	lastActive atomic.Int64
	// requests counts the requests in flight, and calls those that the service is running.
	requests, calls atomic.Int32
	// lastCall is when the last call finished, in Unix nanoseconds; 0 before the first.
	lastCall atomic.Int64
	// input counts the bytes that arrived while no request was in flight. inputMemory is the memory
	// reserved for them.
	input, inputMemory atomic.Int64
	refusals           atomic.Int32 // refusals being sent
	streak             fastpath.Streak
	closed             atomic.Bool
	// headerless is set when a load balancer's connection has no PROXY header.
	headerless atomic.Bool
	// multiplexed is set by the first HTTP/2 request.
	multiplexed atomic.Bool

	mu     sync.Mutex
	held   int64  // guarded by mu; bytes reserved by requests
	sender *share // guarded by mu; the client address's share, nil until a request needs it
}

// Read implements net.Conn. Between requests it charges the bytes to the memory limit, because
// headers use memory before any handler sees them.
func (c *connection) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n <= 0 || c.requests.Load() > 0 {
		return n, err
	}
	before := c.input.Add(int64(n)) - int64(n)
	more := min(before+int64(n), maxInput) - max(before, freeInput)
	if more <= 0 {
		return n, err
	}
	if !c.reserveInput(more * inputCost) {
		return 0, errors.Join(errHeaderMemory, c.Close())
	}
	return n, err
}

func (c *connection) reserveInput(n int64) bool {
	if !c.all.memory.take(n) {
		return false
	}
	c.inputMemory.Add(n)
	if c.closed.Load() {
		c.clearInput()
	}
	return true
}

// clearInput resets the count of input between requests and releases its memory.
func (c *connection) clearInput() {
	c.input.Store(0)
	if n := c.inputMemory.Swap(0); n > 0 {
		c.all.memory.give(n)
	}
}

// begin and end mark the start and the end of a request.
func (c *connection) begin(r *http.Request) {
	if r.ProtoMajor == 2 {
		c.multiplexed.Store(true)
	}
	c.lastActive.Store(time.Now().UnixNano())
	c.requests.Add(1)
	c.clearInput()
}

func (c *connection) end() {
	c.lastActive.Store(time.Now().UnixNano())
	remaining := c.requests.Add(-1)
	if remaining == 0 {
		c.clearInput()
	}
}

// call marks the start of a service call. The returned function marks its end.
func (c *connection) call() func() {
	c.calls.Add(1)
	return func() {
		now := time.Now().UnixNano()
		c.lastActive.Store(now)
		c.lastCall.Store(now)
		c.calls.Add(-1)
	}
}

// evictable reports whether this connection may be closed to admit another one at now, in Unix
// nanoseconds. That requires that no call is running and that the last response had time to be
// sent.
func (c *connection) evictable(now int64) bool {
	return c.calls.Load() == 0 && now-c.lastCall.Load() > int64(flushGrace)
}

// take reserves n bytes for a request from addr. It reports false if they exceed the connection's
// allowance and do not fit within both the overall limit and the address's limit. If must is set,
// it reserves them regardless.
func (c *connection) take(n int64, addr string, must bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if more := overAllowance(c.held+n) - overAllowance(c.held); more > 0 {
		if c.sender == nil {
			c.sender = c.all.memory.shareOf(addr)
		}
		switch {
		case must:
			c.sender.add(more)
		case !c.sender.take(more):
			c.releaseShare()
			return false
		}
	}
	c.held += n
	return true
}

// give releases n bytes.
func (c *connection) give(n int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if less := overAllowance(c.held) - overAllowance(c.held-n); less > 0 {
		c.sender.add(-less)
	}
	c.held -= n
	c.releaseShare()
}

// releaseShare releases the sender's share once the connection is closed and its requests hold no
// memory. c.mu is held.
func (c *connection) releaseShare() {
	if c.closed.Load() && c.held == 0 && c.sender != nil {
		c.all.memory.leave(c.sender)
		c.sender = nil
	}
}

// overAllowance returns the part of n bytes that the allowance does not cover.
func overAllowance(n int64) int64 { return max(0, n-connectionAllowance) }

// CloseWrite shuts down the sending side. net/http calls it after a refusal whose body it has not
// read, so that the client sees the end of the response before the connection is reset.
func (c *connection) CloseWrite() error { return closeWrite(c.Conn) }

func closeWrite(c net.Conn) error {
	if half, ok := c.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}

// Close closes the connection and frees its slot. Each request releases its own memory.
func (c *connection) Close() error {
	err := c.Conn.Close()
	c.all.remove(c)
	c.closed.Store(true)
	c.clearInput()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.releaseShare()
	return err
}

// connectionOf finds the connection under the wrappers of the fast path, TLS, the PROXY
// protocol and batching.
func connectionOf(c net.Conn) *connection {
	for {
		switch outer := c.(type) {
		case *connection:
			return outer
		case *batchConn:
			return outer.connection
		case *tls.Conn:
			c = outer.NetConn()
		case *proxiedConn:
			c = outer.Conn
		case *sniffConn:
			c = outer.Conn
		case nil:
			return nil
		default:
			c = fastpath.Unwrap(c)
		}
	}
}

// connectionKey is the context key for a request's connection.
type connectionKey struct{}

func withConnection(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, connectionKey{}, connectionOf(c))
}

// connectionOf returns the connection that r arrived on. A request that did not come through Serve,
// as with Handler, gets a placeholder of its own.
func (s *Server) connectionOf(r *http.Request) *connection {
	if c, _ := r.Context().Value(connectionKey{}).(*connection); c != nil {
		return c
	}
	c := &connection{all: s.connections}
	c.closed.Store(true)
	return c
}
