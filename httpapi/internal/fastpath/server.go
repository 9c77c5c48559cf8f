// Package fastpath serves busy HTTP/1.1 connections with less CPU time than net/http. It takes a
// connection from net/http after several successful calls, and hands it back at the first request
// that is not in the one form that AWS's SDKs send. It never rejects a request itself, and does not
// cancel a call whose client disconnects.
//
// Only a client with a valid credential reaches the parser. If the parser read a request differently
// from a proxy in front of it, that client could smuggle requests. It therefore accepts only what it
// parses exactly as net/http does, which FuzzParse checks.
package fastpath

import (
	"context"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

// Threshold is how many consecutive eligible calls must succeed before their connection switches to
// the fast path.
const Threshold = 4

// Config configures a Server. All fields are required.
type Config struct {
	// Handler serves POST requests to /. It must set the status and Content-Length, and must not
	// keep the request after it returns. Setting the Connection header closes the connection.
	Handler http.Handler
	// Eligible reports whether a request with these headers may be served on the fast path.
	Eligible func(http.Header) bool
	// HandBack is the Serve method of the http.Server that the connections were taken from.
	HandBack func(net.Listener) error
	// IdleTimeout bounds the wait for the next request, and WriteTimeout the sending of a response.
	IdleTimeout, WriteTimeout time.Duration
}

// A Server tracks the connections hijacked from net/http, which neither closes them nor waits for
// them. It is safe for concurrent use.
type Server struct {
	cfg     Config
	open    sync.Map     // maps each *conn to the context.CancelFunc of its calls
	count   atomic.Int64 // includes connections that are being hijacked
	stopped atomic.Bool
}

// New returns a Server without connections.
func New(cfg Config) *Server { return &Server{cfg: cfg} }

// A Streak counts the consecutive successful eligible calls on one connection.
type Streak struct{ calls atomic.Int32 }

// AfterResponse must be called by net/http's handler after it has written the response to a POST to
// /. If the connection now qualifies, AfterResponse takes it over, and returns when it has been
// closed or handed back.
func (s *Server) AfterResponse(w http.ResponseWriter, r *http.Request, streak *Streak, succeeded bool) {
	usual := r.Proto == "HTTP/1.1" && r.RequestURI == "/" && r.ContentLength > 0
	closing := r.Close || w.Header()["Connection"] != nil
	if !succeeded || !usual || closing || !s.cfg.Eligible(r.Header) {
		streak.calls.Store(0)
		return
	}
	calls := streak.calls.Add(1)
	if calls < Threshold {
		return
	}
	streak.calls.Store(0)
	s.takeOver(w, r)
}

// takeOver hijacks the connection of r and serves it.
func (s *Server) takeOver(w http.ResponseWriter, r *http.Request) {
	s.count.Add(1)
	defer s.count.Add(-1)
	control := http.NewResponseController(w)
	if err := control.Flush(); err != nil {
		return
	}
	raw, buffers, err := control.Hijack()
	if err != nil {
		return
	}
	c := &conn{raw: raw, cfg: &s.cfg, in: buffers.Reader}
	handedBack := false
	ctx, cancel := context.WithCancel(context.WithoutCancel(r.Context()))
	s.open.Store(c, cancel)
	defer func() {
		cancel()
		s.open.Delete(c)
		if !handedBack {
			_ = raw.Close() // the error is of no use here
		}
	}()
	needsNetHTTP := c.serve(ctx, r, &s.stopped)
	if needsNetHTTP {
		back := &oneConn{c.handBack(), raw.LocalAddr()}
		_ = s.cfg.HandBack(back) // returns after accepting the connection, or immediately after Shutdown
		handedBack = back.conn == nil
	}
}

// Count returns the number of connections on the fast path.
func (s *Server) Count() int64 { return s.count.Load() }

// Stop closes the idle connections. The others close after their current response, or immediately
// if force is set.
func (s *Server) Stop(force bool) {
	s.stopped.Store(true)
	for key, cancel := range s.open.Range {
		c := key.(*conn)
		wasIdle := c.idle.Swap(false)
		if wasIdle || force {
			cancel.(context.CancelFunc)()
			_ = c.raw.Close() // the error is of no use here
		}
	}
}

// Resume undoes Stop for future connections.
func (s *Server) Resume() { s.stopped.Store(false) }
