package kmipserver

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// The states of a connection. It is busy from a request's first byte until the response is written.
const (
	stateIdle = iota
	stateBusy
	stateClosed
)

// headerSize is the size of a TTLV item's tag, type and length, in bytes (KMIP 1.4, section 9.1.1).
const headerSize = 8

// requestStart is the tag Request Message and the type Structure.
var requestStart = []byte{0x42, 0x00, 0x78, 0x01}

// conn is one connection. Other goroutines use only raw, cancel and the atomic fields.
type conn struct {
	server *Server
	raw    net.Conn
	cancel context.CancelFunc
	state  atomic.Int32
	used   atomic.Int64 // when it was last active, in nanoseconds since 1970

	share       *share
	tls         *tls.Conn
	fingerprint [32]byte
	source      awstypes.Source
	// next is the first byte of the next request, if hasNext is set.
	next    [1]byte
	hasNext bool
}

func (c *conn) touch() { c.used.Store(time.Now().UnixNano()) }

// abort closes the connection without waiting for the peer.
func (c *conn) abort() {
	c.state.Store(stateClosed)
	c.cancel()
	_ = c.raw.Close() // it may be closed already
}

func (c *conn) closeIfIdle() {
	if c.state.CompareAndSwap(stateIdle, stateClosed) {
		c.abort()
	}
}

func (c *conn) serve(ctx context.Context) {
	s := c.server
	defer c.abort()
	defer s.handshakes.remove(c)
	defer s.clients.remove(c)
	defer c.survivePanic()
	if s.quiet.Load() || !c.handshake(ctx) {
		return
	}
	for c.serveRequest(ctx) {
	}
	c.linger()
}

// survivePanic confines a bug to its connection, as net/http does. The panic's value is not logged,
// because it could contain part of a message.
func (c *conn) survivePanic() {
	if recover() != nil {
		c.server.cfg.Logger.Error("panic while serving a KMIP connection", "stack", string(debug.Stack()))
	}
}

// serveRequest serves the next request, and reports whether the connection stays open.
func (c *conn) serveRequest(ctx context.Context) bool {
	var header [headerSize]byte
	if c.awaitRequest(time.Time{}) != nil || !c.state.CompareAndSwap(stateIdle, stateBusy) {
		return false
	}
	header[0] = c.next[0]
	c.hasNext = false
	defer c.state.CompareAndSwap(stateBusy, stateIdle)
	c.touch()
	if !c.read(header[1:]) {
		return false
	}
	size := headerSize + int64(binary.BigEndian.Uint32(header[len(requestStart):]))
	switch {
	case !bytes.HasPrefix(header[:], requestStart):
		c.server.metrics.closed(closedMalformed)
		return false
	case size > MaxMessage:
		c.server.metrics.closed(closedTooLarge)
		c.write(c.server.cfg.Backend.TooLarge())
		return false
	}
	return c.answer(ctx, header[:], size) && !c.server.quiet.Load()
}

// awaitRequest waits for the first byte of the next request.
func (c *conn) awaitRequest(deadline time.Time) error {
	if c.hasNext {
		return nil
	}
	_ = c.raw.SetReadDeadline(deadline) // it fails only if the read does
	_, err := io.ReadFull(c.tls, c.next[:])
	c.hasNext = err == nil
	return err
}

// IsGone implements Client.
func (c *conn) IsGone() bool {
	err := c.awaitRequest(time.Now().Add(time.Millisecond))
	return err != nil && !errors.Is(err, os.ErrDeadlineExceeded)
}

// answer reads the rest of a request of size bytes, and responds.
func (c *conn) answer(ctx context.Context, header []byte, size int64) bool {
	if !c.awaitTurn(ctx, c.share.turns) {
		return false
	}
	defer func() { <-c.share.turns }()
	if !c.awaitTurn(ctx, c.share.ownerTurns) {
		return false
	}
	defer func() { <-c.share.ownerTurns }()
	release, ok := c.server.cfg.Backend.Reserve(c.share.owner, size)
	if !ok {
		return c.discard(size-headerSize) && c.write(c.server.cfg.Backend.NoMemory(nil))
	}
	defer release()
	request := make([]byte, size)
	defer clear(request)
	copy(request, header)
	if !c.read(request[headerSize:]) {
		return false
	}
	started := time.Now()
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	response, keep := c.server.cfg.Backend.Handle(ctx, c.fingerprint, c.source, c, request)
	c.server.metrics.duration.Observe(time.Since(started).Seconds())
	return c.respond(request, response) && keep
}

// respond sends and wipes a response. It stays in memory for as long as the client does not read.
func (c *conn) respond(request, response []byte) bool {
	release, ok := c.server.cfg.Backend.Reserve(c.share.owner, int64(len(response)))
	if !ok {
		clear(response)
		return c.write(c.server.cfg.Backend.NoMemory(request))
	}
	defer release()
	defer clear(response)
	return c.write(response)
}

func (c *conn) awaitTurn(ctx context.Context, turns chan<- struct{}) bool {
	select {
	case turns <- struct{}{}:
		return true
	default:
	}
	timer := time.NewTimer(requestTimeout)
	defer timer.Stop()
	select {
	case turns <- struct{}{}:
		return true
	case <-timer.C:
		c.server.metrics.closed(closedTimeout)
	case <-ctx.Done():
	}
	return false
}

func (c *conn) read(p []byte) bool {
	_ = c.raw.SetReadDeadline(time.Now().Add(transferTimeout))
	_, err := io.ReadFull(c.tls, p)
	return c.transferred(err)
}

func (c *conn) discard(n int64) bool {
	_ = c.raw.SetReadDeadline(time.Now().Add(transferTimeout))
	_, err := io.CopyN(io.Discard, c.tls, n)
	return c.transferred(err)
}

func (c *conn) write(p []byte) bool {
	_ = c.raw.SetWriteDeadline(time.Now().Add(transferTimeout))
	_, err := c.tls.Write(p)
	return c.transferred(err)
}

func (c *conn) transferred(err error) bool {
	if errors.Is(err, os.ErrDeadlineExceeded) {
		c.server.metrics.closed(closedTimeout)
	}
	return err == nil
}

// lingerTimeout limits how long a closing connection discards input.
const lingerTimeout = time.Second

// linger lets the peer read the last response or alert. Closing with unread input would reset the
// connection, and the peer's kernel would discard them.
func (c *conn) linger() {
	_ = c.tls.CloseWrite() // it fails if the handshake did
	_ = c.raw.SetReadDeadline(time.Now().Add(lingerTimeout))
	_, _ = io.CopyN(io.Discard, c.raw, 4*MaxMessage)
}
